"""One call of a module by the script: its arguments, and all else that is needed to repeat some of its rows."""

from __future__ import annotations

import copy
import zlib
from collections.abc import Callable, Hashable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

import torch

from .._session.generators import seed_device
from . import trees

_TORCH: Any = torch  # the stubs of old versions lack some functions of autocast


class Site:
    """The rows are the first dimension of its first tensor. Any tensor or column of that length may have them."""

    def __init__(self, run: Callable[..., Any], module: Any, args: tuple[Any, ...], options: dict[str, Any]) -> None:
        """run calls a module without dividing it or its layers."""
        self._run = run
        self.module = module
        self.layers: list[Any] = list(module.modules())
        self.parameters = list(
            {id(p): p for m in self.layers for p in m._parameters.values() if p is not None}.values()
        )
        self.leaves: list[Any] = []
        self._template: Any = args, options
        self._containers = trees.flatten(self._template, self.leaves) if self.parameters else None
        self._places = [i for i, leaf in enumerate(self.leaves) if isinstance(leaf, torch.Tensor)]
        self.is_understood = all(trees.is_dense(leaf) or trees.is_plain(leaf) for leaf in self.leaves)
        self.rows: int = next((len(t) for t in self.tensors if t.dim()), 0) if self.is_understood else 0
        self.has_rows = [_length(leaf) == self.rows for leaf in self.leaves] if self.rows else []
        has_grad = torch.is_grad_enabled()
        self.trained = [p for p in self.parameters if has_grad and p.requires_grad]
        self.sources = [i for i in self._places if has_grad and self.leaves[i].requires_grad]  # among the leaves
        self.learns = bool(self.trained or self.sources)
        self._attributes: list[dict[str, Any]] = []  # of the layers; see keep
        self._autocast: Any = None

    @property
    def tensors(self) -> list[Any]:
        """The tensors among the arguments."""
        return [self.leaves[i] for i in self._places]

    @property
    def device(self) -> Any:
        """The device of its first parameter."""
        return self.parameters[0].device

    @property
    def is_autocast(self) -> bool:
        """Whether it runs in a mixed precision."""
        return _autocast_of(self.device) is not None

    def signature(self) -> Hashable:
        """Return what must be equal in two calls for a trial of one to hold for the other."""
        leaves = tuple(map(_kind_of, self.leaves))
        modes = tuple((m.training, len(m._forward_hooks), len(m._forward_pre_hooks)) for m in self.layers)
        trained = tuple((id(p), bool(p._backward_hooks)) for p in self.trained)
        return self._containers, leaves, tuple(self.has_rows), modes, trained, _autocast_of(self.device)

    def keep(self) -> None:
        """Copy what the script may change before the call is repeated."""
        self._template = trees.emptied(self._template)
        self.leaves = [leaf.clone() if isinstance(leaf, torch.Tensor) else copy.copy(leaf) for leaf in self.leaves]
        self._attributes = [vars(layer).copy() for layer in self.layers]
        self._autocast = _autocast_of(self.device)

    def with_tensors(self, tensors: Sequence[Any]) -> Site:
        """Return a copy with other values in the places of its tensors."""
        site = copy.copy(self)
        site.leaves = list(self.leaves)
        for i, tensor in zip(self._places, tensors):
            site.leaves[i] = tensor
        return site

    def cut(self, rows: range, detaches: bool = True) -> list[Any]:
        """Return the leaves for some rows. Unless detaches is false, the sources among them begin a new graph."""
        leaves = [leaf[rows.start : rows.stop] if cuts else leaf for leaf, cuts in zip(self.leaves, self.has_rows)]
        for i in self._places if detaches else ():
            leaves[i] = leaves[i].detach().requires_grad_(i in self.sources)
        return leaves

    def run(self, leaves: list[Any]) -> Any:
        """Call the module with a result of cut."""
        args, options = trees.rebuild(self._template, iter(leaves))
        return self._run(self.module, *args, **options)

    @contextmanager
    def restored(self) -> Iterator[None]:
        """Give the layers their attributes, and PyTorch its modes, as they were at keep."""
        with ExitStack() as stack:
            for layer, attributes in zip(self.layers, self._attributes):
                stack.callback(vars(layer).update, vars(layer).copy())
                vars(layer).update(attributes)
            trained = set(map(id, self.trained))
            for p in self.parameters if self.learns else ():
                stack.callback(p.requires_grad_, p.requires_grad)
                p.requires_grad_(id(p) in trained)
            stack.enter_context(torch.set_grad_enabled(self.learns))
            if self._autocast is not None or _autocast_of(self.device) is not None:
                is_on = self._autocast is not None
                stack.enter_context(_TORCH.autocast(self.device.type, self._autocast, is_on, cache_enabled=False))
            yield

    @contextmanager
    def own_random_numbers(self, label: str | None) -> Iterator[None]:
        """Seed PyTorch by a label, if there is one, and afterwards give the script its own random numbers back."""
        states = self.random_numbers()
        try:
            if label is not None:
                seed = zlib.crc32(f"{torch.initial_seed()} {label}".encode())
                torch.default_generator.manual_seed(seed)
                if self._backend():
                    seed_device(self.device, seed)
            yield
        finally:
            self.set_random_numbers(states)

    def random_numbers(self) -> list[Any]:
        """Return the states of PyTorch's generators on the host and on the module's device."""
        backend = self._backend()
        return [torch.get_rng_state(), *([backend.get_rng_state(self.device)] if backend else [])]

    def set_random_numbers(self, states: list[Any]) -> None:
        """Restore a result of random_numbers."""
        torch.set_rng_state(states[0])
        if backend := self._backend():
            backend.set_rng_state(states[1], self.device)

    def _backend(self) -> Any:
        backend = getattr(torch, self.device.type, None)
        return backend if self.device.type != "cpu" and hasattr(backend, "get_rng_state") else None


def _length(leaf: Any) -> int | None:
    return len(leaf) if trees.is_column(leaf) or isinstance(leaf, torch.Tensor) and leaf.dim() else None


def _kind_of(leaf: Any) -> Any:
    if isinstance(leaf, torch.Tensor):
        return leaf.dim(), leaf.dtype, leaf.requires_grad
    return leaf if leaf is None or isinstance(leaf, (bool, str)) else type(leaf)


def _autocast_of(device: Any) -> Any:
    """Return the type to which a device casts, or None."""
    if hasattr(torch, "get_autocast_dtype"):  # since version 2.4
        is_on = _TORCH.amp.is_autocast_available(device.type) and _TORCH.is_autocast_enabled(device.type)
        return torch.get_autocast_dtype(device.type) if is_on else None
    if device.type == "cpu":
        return torch.get_autocast_cpu_dtype() if torch.is_autocast_cpu_enabled() else None
    return torch.get_autocast_gpu_dtype() if torch.is_autocast_enabled() else None
