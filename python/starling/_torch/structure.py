"""Lists the tensors of a module, and notices when a script adds or replaces parameters."""

from __future__ import annotations

import operator
from collections.abc import Callable, Collection, Iterator

from torch import nn

from ..link import Refused
from .pretrained import plain_name


def attributes(module: nn.Module) -> Iterator[tuple[str, nn.Module, str]]:
    """List the names of all tensors, and the submodules and attributes that they are."""
    saved, seen = set(map(plain_name, module.state_dict())), set()
    for prefix, owner in module.named_modules():
        for key, t in [*owner.named_parameters(recurse=False), *owner.named_buffers(recurse=False)]:
            name = plain_name(f"{prefix}.{key}" if prefix else key)
            if name in saved and id(t) not in seen and t.numel() > 0:
                seen.add(id(t))  # tied tensors are one
                yield name, owner, key


class Structure:
    """The layers and parameters of a module."""

    def __init__(self, module: nn.Module, unwrap: Callable[[nn.Module], nn.Module], offloaded: Collection[str]) -> None:
        """unwrap returns the module whose names count. offloaded names parameters that accelerate keeps replacing."""
        self._module, self._unwrap, self._offloaded = module, unwrap, offloaded
        self._layers = list(module.modules())
        self._known = self._parts()

    def check(self) -> None:
        """Refuse a module with a parameter that starling did not get. Other parts may come and go."""
        now = self._parts()
        if len(now) == len(self._known) and all(map(operator.is_, now, self._known)):
            return
        got = set(map(id, self._known))
        for name, owner, key in attributes(self._unwrap(self._module)):
            t = getattr(owner, key)
            # A forward pass also unties offloaded parameters, which gives some of them new names.
            if isinstance(t, nn.Parameter) and id(t) not in got and not t.is_meta and name not in self._offloaded:
                raise Refused(
                    "model",
                    f'"{name}" is another parameter than the one that starling got, and other peers would never learn '
                    "of it: make the optimizer and call starling below the line that replaces or adds it, not above",
                )
        self._layers = list(self._module.modules())
        self._known = self._parts()

    def _parts(self) -> list[object]:
        return [part for m in self._layers for part in (*m._modules.values(), *m._parameters.values())]
