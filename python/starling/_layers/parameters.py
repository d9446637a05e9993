"""Makes parameters absent or resident. They keep their identity, and the classes and the scales of bitsandbytes."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import torch
from torch import nn

from .._devices.transfers import size_in_bytes
from . import absent, store
from .absent import Absent
from .copies import HOST, Recipe
from .window import Layer

_TORCH: Any = torch  # the stubs of old versions lack what this module needs
SCALE_BLOCK = 64  # weights of 4 bits that have one scale


def is_supported(p: torch.Tensor) -> bool:
    """Report whether a parameter can be absent."""
    return _kind_of(p) is nn.Parameter or is_packed(p)


def is_packed(p: object) -> bool:
    """Report whether bitsandbytes quantises a parameter."""
    kind = type(p).__name__
    return kind == "Params4bit" or kind == "Int8Params" and not vars(p)["has_fp16_weights"]


def size(p: Any) -> int:
    """Return the bytes of a parameter. On the meta device, return those that it will have once it is quantised."""
    kind = type(p).__name__
    if (state := getattr(p, "quant_state", None)) is not None:
        return int(p.nbytes + state.absmax.nbytes)
    if p.is_meta and kind == "Params4bit":
        return int(p.numel() // 2 + p.numel() // SCALE_BLOCK * (1 if p.compress_statistics else 4))
    return int(p.numel()) if p.is_meta and kind == "Int8Params" else size_in_bytes(p)


def like(p: torch.Tensor, values: torch.Tensor) -> Any:
    """Return a parameter with the class and the attributes of p. It is absent if the values are."""
    kind = _kind_of(p)
    if isinstance(values, Absent):
        new: Any = absent.as_class(values, _absent_class(kind))
    else:
        new = torch.Tensor._make_subclass(kind, values.data)
    vars(new).update(absent.attributes(p))
    if getattr(new, "CB", None) is not None:  # 8 bits, until the first call
        new.CB = new.data
    return new.requires_grad_(p.requires_grad)


def plain(values: torch.Tensor) -> Any:
    """Return a parameter that is not quantised. It is absent if the values are."""
    return like(nn.Parameter(torch.empty(0, device=HOST), requires_grad=values.is_floating_point()), values)


def convert(owner: nn.Module, p: torch.Tensor, change: Callable[[torch.Tensor], torch.Tensor]) -> bool:
    """Pass the large tensors of a parameter through a function. Report false if a graph still uses the parameter."""
    new = like(p, change(p.data))
    try:
        _TORCH.utils.swap_tensors(p, new)
    except RuntimeError:
        return False
    if (state := getattr(p, "quant_state", None)) is not None:
        state.absmax = change(state.absmax)
    if getattr(getattr(owner, "state", None), "CB", None) is not None:  # 8 bits, after the first call
        owner.state.CB = p.data  # type: ignore[union-attr]
    return True


def spilled(layer: Layer | None, t: torch.Tensor) -> Absent:
    """Return an absent tensor whose values are in a new file."""
    return absent.of(Recipe(store.spill(t), t.device), layer)


def held(layer: Layer, t: torch.Tensor) -> Absent:
    """Return an absent tensor whose values are in the memory of the host."""
    return absent.of(Recipe(store.Held(t), t.device), layer)


def _kind_of(p: torch.Tensor) -> Any:
    return getattr(type(p), "kind", type(p))


class _Parameter(Absent):
    """The base of the classes of absent parameters."""

    kind: Any  # the class of the resident parameter

    def __new__(cls, *args: Any, **options: Any) -> Any:
        """Libraries replace a parameter p by type(p)(values)."""
        return cls.kind(*map(absent.resident, args), **options)

    def to(self, *args: Any, **options: Any) -> Any:
        if self.kind is nn.Parameter:
            return super().to(*args, **options)
        moved = like(self, self.data.to(*args, **options))  # bitsandbytes cannot wrap an absent tensor
        if getattr(moved, "quant_state", None) is not None:
            moved.quant_state.to(moved.device)
        if getattr(moved, "SCB", None) is not None:
            moved.SCB = moved.SCB.to(moved.device)
        return moved

    def _like(self, values: Absent) -> Any:
        return like(self, values)

    def _ordinary(self, values: torch.Tensor) -> Any:
        return like(self, values)


@functools.cache
def _absent_class(kind: type) -> Any:
    """Return a subclass with the same name, by which peft and accelerate recognise quantised weights."""
    watch_replacements(_keep_absent)
    return type(kind.__name__, (_Parameter, kind), {"kind": kind})


@functools.cache
def watch_replacements(hook: Callable[[nn.Module, str, torch.Tensor], None]) -> None:
    """Call a function before any module gets a parameter."""
    _TORCH.nn.modules.module.register_module_parameter_registration_hook(hook)


def _keep_absent(owner: nn.Module, name: str, p: torch.Tensor) -> None:
    """Keep a frozen weight absent when it is replaced, as peft does with each quantised one that it merges."""
    old = owner._parameters.get(name)
    if isinstance(old, Absent) and not (isinstance(p, Absent) or p.requires_grad or p.is_meta) and is_supported(p):
        convert(owner, p, functools.partial(spilled, absent.layer_of(old)))
