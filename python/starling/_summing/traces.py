"""Lets a model run a few further passes without dropout, and undoes what they have changed."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import Any

import torch

from .._layers.absent import address
from .._refusal import refuse
from . import sketch

LIBRARIES = {"torch", "transformers", "accelerate", "peft", "starling", "builtins"}  # their helpers keep no tallies
OF_EVERY_MODULE = set(vars(torch.nn.Module())) - {"_buffers"}
MAX_DEPTH = 4
MAX_ITEMS = 256  # of a container whose items are searched too
MAX_VALUES = 1 << 24  # of all tensors that are copied
DAMAGE = 0.5  # a distance of two gradients that no rounding explains
GRAPH_NODES = 32
# The distance that rounding explains in a trial, as a share of the length of the whole result. Kernels round
# differently for other shapes.
FLOAT32_TOLERANCE = 0.003
HALF_TOLERANCE = 0.1
# Whether a graph has these depends on dropout, and on the number and the layout of the rows.
INCIDENTAL = ("Mul", "NativeDropout", "Clone", "View", "UnsafeView", "Reshape", "Alias", "Slice")


@contextmanager
def without_dropout(model: Any) -> Iterator[None]:
    """Set the rates of dropout and of noise to zero. The model stays in training mode."""
    with ExitStack() as stack:
        for layer in model.modules():
            for owner in layer, vars(layer).get("config"):
                for name, rate in list(getattr(owner, "__dict__", {}).items()):
                    label = type(owner).__name__.lower() if name == "p" else name
                    is_dropout = isinstance(rate, float) and ("drop" in label or "stochastic" in label)
                    if is_dropout or name == "neftune_noise_alpha":
                        stack.callback(setattr, owner, name, rate)
                        setattr(owner, name, 0.0)
        yield


class Snapshot:
    """The attributes of a model's layers and of further objects, with the containers and tensors in them.

    Global variables are not a part of it, because other threads and signal handlers may change them.
    """

    def __init__(self, model: Any, *owners: Any, holders: Iterable[Any] = ()) -> None:
        """It also covers the gradients of the model's parameters, and of the holders."""
        layers = list(model.modules())
        self._packages = {"__main__", *map(_package, (*layers, *owners))} - LIBRARIES
        self._seen = set(map(id, (*layers, *owners)))
        self._room = MAX_VALUES
        self._layers = [(layer, _storage(layer), list(self._of_object(layer, 0))) for layer in layers]
        self._others = [undo for owner in owners for undo in self._of_object(owner, 0)]
        self._gradients = [(p, p.grad) for p in (*model.parameters(), *holders)]

    def restore(self) -> None:
        """Undo all changes. A layer that has converted its weights at its first call must remember that."""
        of_layers = (undo for layer, storage, each in self._layers if storage == _storage(layer) for undo in each)
        for undo in *of_layers, *self._others:
            undo()
        for p, gradient in self._gradients:
            p.grad = gradient

    def _of_object(self, owner: Any, depth: int) -> Iterator[Callable[[], Any]]:
        attributes = dict(vars(owner))
        yield partial(_restore_items, vars(owner), attributes)
        for name, value in attributes.items():
            if name not in OF_EVERY_MODULE and not name.endswith("dataset"):
                yield from self._of_value(value, depth + 1)

    def _of_value(self, value: Any, depth: int) -> Iterator[Callable[[], Any]]:
        if depth > MAX_DEPTH or id(value) in self._seen:
            return
        self._seen.add(id(value))
        if _is_plain_tensor(value) and value.numel() <= self._room // 2:
            self._room -= value.numel()
            yield partial(_restore_values, value.detach(), value.detach().clone())
        elif isinstance(value, (dict, list, deque, set)):
            yield partial(_restore_items, value, dict(value) if isinstance(value, dict) else list(value))
            items = value.values() if isinstance(value, dict) else value
            for item in items if len(items) <= MAX_ITEMS else ():
                yield from self._of_value(item, depth + 1)
        elif _package(value) in self._packages and isinstance(getattr(value, "__dict__", None), dict):
            yield from self._of_object(value, depth)


def _package(value: Any) -> str:
    return type(value).__module__.partition(".")[0]


def _storage(layer: Any) -> list[Any]:
    """Describe the weights of a layer. A quantised one has its scales in attributes, which it may hand to the layer."""
    return [
        (id(p), p.shape, p.dtype, address(p), [id(t) for t in vars(p).values() if isinstance(t, torch.Tensor)])
        for p in layer.parameters(recurse=False)
    ]


def _is_plain_tensor(value: Any) -> bool:
    return type(value) is torch.Tensor and value.layout == torch.strided and not value.is_meta and value.is_contiguous()


def _restore_values(tensor: Any, saved: Any) -> None:
    if not torch.equal(tensor, saved):
        tensor.copy_(saved)


def _restore_items(container: Any, saved: Any) -> None:
    """Write only to a container that has changed, because some are read-only."""
    if isinstance(container, dict):
        for key in container.keys() - saved.keys():
            del container[key]
        for key, item in saved.items():
            if key not in container or container[key] is not item:
                container[key] = item
    elif list(map(id, container)) != list(map(id, saved)):
        container.clear()
        (container.update if isinstance(container, set) else container.extend)(saved)


def is_batch_norm(layer: Any) -> bool:
    """Report whether a layer normalises over the rows of a batch when it trains."""
    return isinstance(layer, torch.nn.modules.batchnorm._BatchNorm)


def tolerance_of(tensors: Iterable[Any], is_autocast: bool) -> float:
    """Return the tolerance of a trial in which some tensors take part. CUDA may compute float32 with fewer bits."""
    is_coarse = is_autocast or any(t.is_cuda or t.is_floating_point() and t.element_size() < 4 for t in tensors)
    return HALF_TOLERANCE if is_coarse else FLOAT32_TOLERANCE


def check_unchanged(first: Any, later: Any, repeat: Callable[[], Any]) -> None:
    """End the script if undoing a pass has damaged its model. The arguments are samples of one piece's gradient.

    Random numbers would make a further pass differ as well. After a damage, that agrees with the later one.
    """
    change = sketch.distance(later, first)
    if change > DAMAGE and sketch.is_usable(later) and sketch.distance(repeat(), later) < min(change, 1) * DAMAGE / 2:
        refuse(
            "the model gives other results since Starling has undone a pass through it, so a layer changes itself at "
            "its first call: call the model once before training"
        )


def shape_of(loss: Any) -> frozenset[str]:
    """Return the kinds of the last operations that have led to a loss. Another loss function usually has others."""
    nodes, seen = [getattr(loss, "grad_fn", None)], set()
    names: list[str] = []
    while nodes and len(names) < GRAPH_NODES:
        node = nodes.pop(0)
        if node is None or node in seen:
            continue
        seen.add(node)
        inputs = [each for each, _ in node.next_functions]
        if type(node).__name__.startswith(INCIDENTAL):
            nodes[:0] = inputs
        else:
            names.append(type(node).__name__)
            nodes += inputs
    return frozenset(names)
