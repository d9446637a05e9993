"""Lists the layers that peers can compute for each other, and notices when the script changes one."""

from __future__ import annotations

import inspect
import zlib
from collections.abc import Sequence
from typing import Any

import torch
from torch import nn

from .._layers import residency
from .._layers.stack import Block
from .._summing import sketch
from .._summing.audit import PROCESS

_HOOKS = "_forward_pre_hooks", "_forward_hooks", "_backward_pre_hooks", "_backward_hooks"
_CONTAINERS = dict, list, set
_PROBED = 256  # values of each parameter


class State:
    """The attributes of a layer's modules and of their configuration, such as which adapter is active."""

    def __init__(self, layer: nn.Module) -> None:
        modules = list(layer.modules())
        configurations = {id(each): each for module in modules if (each := vars(module).get("config")) is not None}
        self._attributes = [getattr(owner, "__dict__", {}) for owner in (*modules, *configurations.values())]
        self._saved = [{name: _copied(value) for name, value in each.items()} for each in self._attributes]
        self._parameters = list(layer.parameters())
        self._buffers = list(layer.buffers())
        self._marks = self._marks_now()
        self.trained = [p for p in self._parameters if p.requires_grad]
        self.has_hooks = any(vars(module).get(name) for module in modules for name in _HOOKS)
        self.digest = zlib.crc32(repr((PROCESS, _plain(self._saved), self._marks)).encode())  # within this process

    def is_current(self) -> bool:
        """Report whether the layer is still in this state."""
        try:
            return self._attributes == self._saved and self._marks_now() == self._marks
        except (RuntimeError, ValueError):  # an attribute is another tensor or array
            return False

    def _marks_now(self) -> list[int]:
        return [*(p.requires_grad for p in self._parameters), *(t._version for t in self._buffers)]


def _copied(value: Any) -> Any:
    return next((kind(value) for kind in _CONTAINERS if isinstance(value, kind)), value)


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return [(name, _plain(item)) for name, item in value.items()]
    if isinstance(value, (list, tuple, set)):
        return list(map(_plain, value))
    return value if isinstance(value, (int, float, str)) else None


class Layer:
    """One layer. Its usual state is that before the script's passes of a step."""

    def __init__(self, index: int, block: Block) -> None:
        self.index = index
        self.block = block
        self.module: Any = block.module()
        self.usual = State(self.module)
        # What follows the tensor in its output, or None if that is bare. It counts only if the layer is pure.
        self.rest: tuple[None, ...] | None = None
        self.is_pure = False  # a call has changed nothing, and has returned one tensor like its input

    def settle(self) -> None:
        """Take the current state as the usual one."""
        if not self.usual.is_current():
            self.usual = State(self.module)

    def is_usual(self) -> bool:
        """Report whether another peer's copy can stand for this one. A hook would run at the wrong peer."""
        has_global_hooks = any(getattr(nn.modules.module, "_global" + name) for name in _HOOKS)
        return not has_global_hooks and not self.usual.has_hooks and self.usual.is_current()

    def note(self, x: torch.Tensor, output: Any) -> None:
        """Judge a call that has begun in the usual state."""
        y, *rest = output if type(output) is tuple and output else [output]
        is_alike = type(y) is torch.Tensor and (y.shape, y.dtype, y.device) == (x.shape, x.dtype, x.device)
        self.is_pure = is_alike and all(each is None for each in rest) and self.usual.is_current()
        self.rest = tuple(rest) if self.is_pure and y is not output else None

    def output_of(self, y: torch.Tensor) -> Any:
        """Return a tensor as the layer would."""
        return y if self.rest is None else (y, *self.rest)


class Layers:
    """The members of one list of a model, and the code that calls them."""

    def __init__(self, blocks: list[Block], owner: nn.Module, device: torch.device) -> None:
        self.all = [Layer(index, block) for index, block in enumerate(blocks)]
        self.by_module = {id(layer.module): layer for layer in self.all}
        self.caller = getattr(inspect.unwrap(type(owner).forward), "__code__", None)
        self.device = device


def find(module: nn.Module) -> Layers | None:
    """Return the largest list in a module that has absent layers, and nothing but layers."""
    lists = []
    for stack in residency.within(module):
        blocks = {id(block.module()): block for block in stack.blocks if block.movable}
        for owner in module.modules():
            for members in (child for child in owner.children() if isinstance(child, nn.ModuleList)):
                own = [blocks[id(member)] for member in members if id(member) in blocks]
                if len(own) == len(members) and any(block.is_absent for block in own):
                    lists.append((own, owner, stack.device))
    return Layers(*max(lists, key=lambda each: sum(block.size for block in each[0]))) if lists else None


def trained_in(layers: Sequence[Layer]) -> list[torch.Tensor]:
    """Return the trained parameters of some layers."""
    return [p for layer in layers for p in layer.usual.trained]


def probe(layers: Sequence[Layer]) -> list[float]:
    """Return a few numbers that depend on the values of those parameters."""
    trained = [p.detach().flatten()[:: p.numel() // _PROBED | 1] for p in trained_in(layers)]
    return trained and sketch.of(sketch.sample(trained, trained)) or []
