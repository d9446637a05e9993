"""The buffers that the agent cannot hold as declared tensors: non-persistent, resized and added ones."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import torch
from torch import nn

from .._agent import safetensors
from .._agent.archive import bytes_of
from .._agent.stream import Stream
from ..model import DTYPE_NAMES, DTYPES, Tensor
from . import base
from .policies import IGNORE, Rules, is_plain, is_queue, is_statistic
from .pretrained import plain_name
from .sketches import Sketches

log = logging.getLogger("starling")

HIDDEN = "(hidden) "  # prefixes a name in the file if exports must leave it out
SKETCH = "(sketch) "  # follows that prefix if the values only summarise the tensor
_DERIVED = re.compile(r"inv_freq|_ids$|_cached$|bias$|mask")  # by Hugging Face's models, from their configuration
_LARGE = 1 << 18  # elements


class Buffers:
    """Saves those buffers for checkpoints and joining peers, and decides which buffers must stay private.

    A non-persistent buffer or a queue is part of the model only while training leaves it alone. Otherwise it holds a
    cache or recent samples.
    """

    def __init__(self, module: nn.Module, rules: Rules, declared: Sequence[Tensor], others: set[str]) -> None:
        """others names the tensors that are hashed or ignored."""
        self._module, self._rules, self._others = module, rules, others
        self._shapes = {t.name: tuple(t.shape) for t in declared}
        self._initial = {name for name, _, _ in self._slots()}
        self.queues = {name for name, owner, key in self._slots() if is_queue(key, owner) and not self._given(name)}
        self._constant = {  # by name: the hash after the last turn
            name: _hash(t)
            for name, owner, key in self._slots()
            if _is_portable(t := owner._buffers[key]) and (name in self.queues or is_unsaved(owner, key))
        }
        self._untouched = dict(self._constant)
        self._steps = 0
        self._sketches = Sketches(module, self._is_handled)

    def __bool__(self) -> bool:
        return bool(self._initial or self._sketches)

    def before_turn(self) -> None:
        """Drop the constants that a step has changed. To save time it looks only at steps 1, 2, 4 and so on."""
        if self._constant and self._steps & (self._steps + 1) == 0:
            now = self._hashes()
            self._constant = {name: before for name, before in self._constant.items() if now.get(name) == before}
        self._steps += 1
        self._sketches.step()

    def after_turn(self) -> None:
        """Prepare for before_turn."""
        if self._constant and self._steps & (self._steps + 1) == 0:
            self._constant = self._hashes()

    def withheld(self) -> set[str]:
        """Return the names of the declared tensors that a joining peer must not get."""
        known = self._constant if self._steps else self._untouched  # a checkpoint may have filled a queue
        now = self._hashes() if self.queues else {}
        return {name for name in self.queues if name not in now or now[name] != known[name]}

    def save(self) -> Stream:
        """Return a safetensors file."""
        found = {HIDDEN + SKETCH + name: sketch for name, sketch in self._sketches.fixed.items()}
        for name, owner, key in self._slots():
            t = owner._buffers[key]
            if not _is_portable(t) or self._shapes.get(name) == tuple(t.shape):
                continue
            if name in self._constant:
                found[HIDDEN + name] = t
            elif not is_unsaved(owner, key) and not is_queue(key, owner):
                found[name if name in self._initial else HIDDEN + name] = t
        tensors = sorted(found.items(), key=lambda item: -safetensors.width(_type(item[1])))
        header = safetensors.header((name, t.shape, _type(t)) for name, t in tensors)
        return Stream.of(header, *(bytes_of(t.detach()) for _, t in tensors))

    def load(self, file: bytes, donor: str, only: Mapping[str, str] | None) -> dict[str, str]:
        """Take the buffers that fit from a file of save, and return the previous hashes of those that it changed.

        If only is given, change just the buffers that have those hashes.
        """
        slots, previous = {name: (owner, key) for name, owner, key in self._slots()}, {}
        for (name, shape, dtype), data in safetensors.read(file):
            name = name.removeprefix(HIDDEN)
            if not (name in slots or name.startswith(SKETCH)) or dtype not in DTYPE_NAMES or not data:
                continue
            value = torch.frombuffer(bytearray(data), dtype=getattr(torch, DTYPE_NAMES[dtype])).view(shape)
            if name not in slots:
                self._sketches.expect(name.removeprefix(SKETCH), value.double(), donor or "the checkpoint")
                continue
            owner, key = slots[name]
            t = owner._buffers[key]
            if not self._fits(name, t, value, fixed=is_unsaved(owner, key)):
                continue
            before = _hash(t)
            if name in self._constant and before == _hash(value) or only is not None and only.get(name) != before:
                continue
            previous[name] = before
            if t.shape == value.shape and 0 not in t.stride() and not t.is_inference():
                t.data.copy_(value)
            else:
                owner._buffers[key] = value.to(t, copy=True)
        if differing := [name for name in previous if name in self._constant and only is None]:
            log.warning(
                'the non-persistent buffer "%s"%s now has the values of %s, with which the model was trained; to keep '
                'those of the script, give it the policy keep',
                differing[0], f" (and {len(differing) - 1} more)" * (len(differing) > 1), donor or "the checkpoint",
            )  # fmt: skip
        return previous

    def _fits(self, name: str, t: torch.Tensor, value: torch.Tensor, fixed: bool) -> bool:
        """Report whether value can replace t. A buffer never shrinks, because its module may remember its length."""
        if not is_plain(t) or t.dtype != value.dtype and not (t.is_floating_point() and value.is_floating_point()):
            return False
        if fixed or name in self.queues:
            return name in self._constant and t.shape == value.shape
        return value.numel() >= t.numel() and (t.numel() <= 1 or t.dim() == value.dim())

    def _is_handled(self, name: str) -> bool:
        """Report whether a tensor needs no sketch."""
        known = name in self._shapes or name in self._others or name in self._constant or name in self.queues
        return known or self._given(name) in ("keep", IGNORE)

    def _hashes(self) -> dict[str, str]:
        now = {name: owner._buffers[key] for name, owner, key in self._slots() if name in self._constant}
        return {name: _hash(t) for name, t in now.items() if _is_portable(t)}

    def _given(self, name: str) -> str:
        return self._rules.given(name, torch.zeros(()))

    def _slots(self) -> Iterator[tuple[str, Any, str]]:
        """List the buffers that may need saving, with their modules and keys."""
        for name, owner, key in slots(self._module):
            elsewhere = name in self._others or is_statistic(key) or _is_derived(owner, key)
            if not elsewhere and self._given(name) not in ("keep", IGNORE):
                yield name, owner, key


def slots(module: nn.Module) -> Iterator[tuple[str, Any, str]]:
    """List all buffers of a module, including empty and non-persistent ones. A tied buffer appears once."""
    seen = set()
    for prefix, owner in module.named_modules():
        for key, t in owner._buffers.items():
            if t is not None and id(t) not in seen:
                seen.add(id(t))
                yield plain_name(f"{prefix}.{key}" if prefix else key), owner, key


def is_unsaved(owner: nn.Module, key: str) -> bool:
    """Report whether a buffer is non-persistent."""
    return key in getattr(owner, "_non_persistent_buffers_set", ())


def _is_derived(owner: nn.Module, key: str) -> bool:
    """Report whether from_pretrained computes a buffer, so that all peers have the same."""
    t: Any = owner._buffers[key]
    library = type(owner).__module__.startswith(("transformers", "diffusers."))
    return library and is_unsaved(owner, key) and bool(_DERIVED.search(key) or t.numel() > _LARGE)


def _type(t: torch.Tensor) -> str:
    return DTYPES.get(str(t.dtype).removeprefix("torch."), "")


def _is_portable(t: Any) -> bool:
    return is_plain(t) and t.numel() > 0 and bool(_type(t))


def _hash(t: torch.Tensor) -> str:
    return base.digest(base.chunks(t))
