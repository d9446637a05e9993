"""Stands in for the outputs of a divided call that the script seldom uses, until it does."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import torch

from . import trees

# These need no values.
PROPERTIES = "shape", "dtype", "device", "ndim", "requires_grad", "layout", "is_cuda", "is_sparse", "grad_fn"
DESCRIPTIONS = {
    *(getattr(torch.Tensor, name).__get__ for name in PROPERTIES),
    *(getattr(torch.Tensor, name) for name in ("size", "dim", "numel", "__len__", "is_floating_point")),
}


class Deferred(torch.Tensor):
    """A tensor whose values are fetched by the first operation that needs them."""

    _fetch: Callable[[], Any] | None
    _tensor: Any

    @staticmethod
    def of(placeholder: Any, fetch: Callable[[], Any]) -> Deferred:
        """The placeholder has the shape of the values, and gets their gradient."""
        deferred: Deferred = placeholder.as_subclass(Deferred)
        deferred._fetch = fetch
        deferred._tensor = placeholder
        return deferred

    def resolve(self) -> Any:
        """Return an ordinary tensor with the values."""
        if self._fetch is not None:
            with torch.no_grad():
                values = self._fetch()
            with torch.enable_grad():
                self._tensor = _Filled.apply(self._tensor, [values])
            self._fetch = None
        return self._tensor

    @classmethod
    def __torch_function__(cls, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if func in DESCRIPTIONS:
            return func(args[0]._tensor, *args[1:], **(kwargs or {}))
        args, kwargs = resolved((tuple(args), kwargs or {}))
        return func(*args, **kwargs)

    def __reduce_ex__(self, protocol: Any) -> Any:
        return self.resolve().__reduce_ex__(protocol)


def resolved(value: Any) -> Any:
    """Return a copy of some containers without deferred tensors."""
    leaves = trees.leaves_of(value)
    return trees.rebuild(value, (leaf.resolve() if isinstance(leaf, Deferred) else leaf for leaf in leaves))


class _Filled(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, *args: Any, **_: Any) -> Any:
        """It gets a placeholder, and a list with the values."""
        return args[1].pop()

    @staticmethod
    def backward(ctx: Any, *gradients: Any) -> Any:
        return gradients[0], None


def placeholder(shape: tuple[int, ...], dtype: Any, device: Any) -> Any:
    """Return a tensor without memory. Code that bypasses Deferred gets no plausible number from it."""
    return torch.full((), torch.nan if dtype.is_floating_point else 0, dtype=dtype, device=device).expand(shape)


class DeferredObject:
    """An object that is computed when the script first uses it."""

    def __init__(self, compute: Callable[[], Any]) -> None:
        self._compute = compute
        self._object: Any = None

    def _resolve(self) -> Any:
        if self._object is None:
            self._object = self._compute()
        return self._object

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):  # libraries look for special methods in all outputs
            raise AttributeError(name)
        return getattr(self._resolve(), name)

    def __getitem__(self, key: Any) -> Any:
        return self._resolve()[key]

    def __iter__(self) -> Iterator[Any]:
        return iter(self._resolve())

    def __len__(self) -> int:
        return len(self._resolve())
