"""Watches one of the script's own calls for what it changes besides its output.

A peer that computes only some rows would leave such a change incomplete, and a trial would repeat it.
"""

from __future__ import annotations

import random
import sys
import weakref
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np
import torch
from torch.autograd.function import BackwardCFunction

from .._hooks import calls
from .._summing.traces import LIBRARIES, OF_EVERY_MODULE, is_batch_norm
from . import graphs, trees
from .site import Site

MAX_DEPTH = 3  # of the containers in an attribute
MAX_ITEMS = 256  # of a container whose items are compared too
ARGUMENTS = "it changes its arguments"
HOOKS = "_forward_hooks", "_forward_pre_hooks", "_backward_hooks", "_backward_pre_hooks"


class Observation(NamedTuple):
    """The result of a watched call."""

    output: Any
    effect: str  # completes "because"; empty if there is none
    returns: int | None  # the argument that it has filled with its results and returned, if any


def obstacle_of(site: Site) -> str:
    """Return why a call cannot be divided whatever it computes, or nothing."""
    hooks = [hook for layer in site.layers for name in HOOKS for hook in getattr(layer, name, {}).values()]
    if not all(map(_is_of_library, hooks)):
        return "the script has a hook on one of its layers"
    for p in site.trained:
        after = getattr(p, "_post_accumulate_grad_hooks", None) or {}
        if p._backward_hooks or not all(map(_is_of_library, after.values())):
            return "the script has a hook on one of its parameters"
    return ""


def _is_of_library(function: Any) -> bool:
    module = getattr(getattr(function, "func", function), "__module__", None) or ""
    return module.partition(".")[0] in LIBRARIES - {"builtins"}


def observe(site: Site, args: tuple[Any, ...], options: dict[str, Any], run: Callable[[], Any]) -> Observation:
    """Run a call with the script's own arguments."""
    state, numbers = _state_of(site), _host_numbers()
    inputs = [leaf for leaf in trees.leaves_of((args, options)) if isinstance(leaf, torch.Tensor)]
    versions = list(map(_version, inputs))
    arguments = [_describe(each, MAX_DEPTH) for each in (*args, *options.values())]
    results = _Results()
    with results, torch.autograd.graph.saved_tensors_hooks(results.pack, _unpack):
        output = run()
    returns = next((i for i, each in enumerate(args) if each is output and isinstance(each, dict)), None)
    pairs = enumerate(zip(arguments, (*args, *options.values())))
    has_changed = any(i != returns and before != _describe(now, MAX_DEPTH) for i, (before, now) in pairs)
    has_changed |= versions != list(map(_version, inputs))
    after = _state_of(site)
    effect = ""
    if has_changed:
        effect = ARGUMENTS
    elif name := next((name for name in {**state, **after} if state.get(name) != after.get(name)), ""):
        effect = f"it changes {name[1]}"
    elif numbers != _host_numbers():
        effect = "it draws random numbers from Python or NumPy"
    elif results.outlive(trees.leaves_of(output), [*inputs, *site.parameters, *site.module.buffers()]):
        effect = "it keeps a tensor that it has computed"
    return Observation(output, effect, returns)


def _unpack(tensor: Any) -> Any:
    return tensor


class _Results(calls.FunctionMode):
    """Refers weakly to each tensor that PyTorch returns."""

    def __init__(self) -> None:
        super().__init__()
        self._results: list[weakref.ref[Any]] = []
        self._is_in_operation = False
        self._has_other_holders = False  # a checkpoint or a function of the script keeps tensors for its backward pass

    def pack(self, tensor: Any) -> Any:
        """Let autograd keep another object than the one that is watched."""
        self._has_other_holders |= not self._is_in_operation
        return tensor.detach()

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        self._is_in_operation = True
        try:
            result = func(*args, **(kwargs or {}))
        finally:
            self._is_in_operation = False
        is_new = isinstance(result, torch.Tensor) and not any(result is each for each in args)
        if is_new and result.dim() and getattr(func, "__name__", "") != "__get__":
            self._results.append(weakref.ref(result))
        return result

    def outlive(self, outputs: list[Any], others: list[Any]) -> bool:
        """Report whether a tensor still exists that is neither an output nor one of some others, nor in their graph."""
        has_objects = not all(isinstance(leaf, torch.Tensor) or trees.is_plain(leaf) for leaf in outputs)
        has_functions = any(isinstance(node, BackwardCFunction) for node in graphs.nodes_of(outputs, others))
        if has_objects or has_functions or self._has_other_holders:
            return False
        tensors = [each for each in (*outputs, *others) if isinstance(each, torch.Tensor)]
        alive = [tensor for reference in self._results if (tensor := reference()) is not None]
        known = {*map(id, tensors), *(id(each._base) for each in (*tensors, *alive))}
        return any(id(tensor) not in known for tensor in alive)


def _host_numbers() -> tuple[Any, ...]:
    _, words, *rest = np.random.get_state()
    return random.getstate(), bytes(np.asarray(words)), rest


def _state_of(site: Site) -> dict[tuple[int, str], Any]:
    """Describe the attributes of the layers, and the global variables beside the layers that the user has written."""
    state = {}
    for layer in site.layers:
        for name, value in _attributes(layer):
            state[id(layer), f"the attribute {name} of {type(layer).__name__}"] = _describe(value, MAX_DEPTH)
    for module in sorted({type(layer).__module__ for layer in site.layers}):
        is_own = module.partition(".")[0] not in LIBRARIES
        for name, value in list(getattr(sys.modules.get(module), "__dict__", {}).items()) if is_own else ():
            if not name.startswith("__"):
                state[0, f"the variable {name} of {module}"] = _describe(value, 1)
    return state


def _attributes(layer: Any) -> Iterator[tuple[str, Any]]:
    """The peers average the statistics of BatchNorm, so those are left out."""
    yield from ((name, value) for name, value in vars(layer).items() if name not in OF_EVERY_MODULE | {"_buffers"})
    yield from layer._parameters.items()
    if not is_batch_norm(layer):
        yield from layer._buffers.items()
        yield from ((f"{name} in place", _sum_of(b)) for name, b in layer._buffers.items() if trees.is_dense(b))


def _sum_of(buffer: Any) -> str:
    """A change through the attribute data leaves the version of a tensor as it is."""
    with suppress(Exception):  # not every type can be summed
        return repr(buffer.detach().sum().item())
    return ""


def _describe(value: Any, depth: int) -> Any:
    if isinstance(value, torch.Tensor):
        return id(value), _version(value)
    if isinstance(value, trees.PLAIN):
        return repr(value)
    if not isinstance(value, (dict, list, tuple, deque, set)):
        return id(value)
    items = value.values() if isinstance(value, dict) else value
    return len(value), [_describe(item, depth - 1) for item in items] if depth and len(value) <= MAX_ITEMS else None


def _version(tensor: Any) -> int:
    """Return 0 if it is unknown, as in inference mode, or for the parameter of a lazy module."""
    with suppress(Exception):
        return int(tensor._version)
    return 0
