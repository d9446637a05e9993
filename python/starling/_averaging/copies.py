"""Makes the parameter copies of an optimizer follow mixes.

Lookahead, schedule-free optimizers and those with master weights compute the next parameters from a copy, which would
undo averaging. They have no common interface, so copies are recognised by their values. Module masters has
those of DeepSpeed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import torch

from .._agent import zero
from .._checks.watch import local, sample
from .._clock import kinds
from .._devices.host import fetch
from .._devices.paged import is_paged
from ..link import Refused
from .masters import Masters

Path = tuple[str, ...]  # attributes and keys from the optimizer to a tensor, without those that select the parameter
Pairs = list[tuple[Any, Any]]  # parameters and their candidate copies

START = "p0"  # Prodigy's copy of the first weights. It derives its rate from their distance, so they must not move.
MAX_DEPTH = 7
MAX_DISTANCE = 0.7  # between a copy and its parameter, relative to the spread of the parameter's values
SEARCH_STEPS = 16  # optimizers create copies lazily: search in each of these first steps, then at powers of two


class Copies:
    """Adds each change that the agent makes to a parameter to the copies of that parameter."""

    def __init__(self, parameters: list[Any]) -> None:
        self._parameters = {id(p): p for p in parameters}
        self._initial = {id(p): sample(p) for p in parameters}  # before the agent replaces them
        self._optimizers: dict[str, Any] = {}
        self._unrelated: set[str] = set()  # optimizers that train neither the parameters nor copies of them
        self._paths: set[Path] = set()
        self._before: dict[int, Any] = {}
        self._turns = 0
        self.masters = Masters(parameters)

    def add(self, name: str, optimizer: Any) -> None:
        """Search an optimizer from now on, unless it is one of PyTorch's on the model's own parameters."""
        optimizer = zero.unwrapped(optimizer)
        if zero.is_deepspeed(optimizer):
            return self.masters.add(name, optimizer)
        if "ftrl" in type(optimizer).__name__.lower():
            why = "FTRL computes the parameters from its own sums, which would undo averaging: use Adagrad"
            raise Refused("model", why)
        foreign = any(id(p) not in self._parameters and p.requires_grad for p in _trained(optimizer))
        if foreign or not _is_pytorchs(optimizer):
            self._optimizers[name] = optimizer
            self._unrelated.discard(name)
            self.refresh()

    def refresh(self) -> None:
        """Update copies that still hold the script's initial values, which joining has replaced."""
        families = list(self._candidates().values())
        samples = _on_host([[(self._initial[id(p)], sample(copy)) for p, copy in pairs] for pairs in families])
        stale: Pairs = []
        for pairs, initial in zip(families, samples):
            if all(a.to(b).equal(b) for a, b in initial) and any(a.unique().numel() > 1 for a, _ in initial):
                stale += pairs
        for (_, copy), value in zip(stale, _beside([(local(p), copy) for p, copy in stale])):
            local(copy).copy_(value.reshape(local(copy).shape))

    def before_turn(self) -> None:
        """Remember the parameters that have copies."""
        self._turns += 1
        if self._turns <= SEARCH_STEPS or self._turns & (self._turns - 1) == 0:
            self.masters.check()
            self._search()
        self._before = {id(p): local(p).clone() for p, _ in self._copies()}

    @property
    def pending(self) -> bool:
        """Whether before_turn has found copies, which must follow the agent's changes."""
        return bool(self._before)

    def follow(self) -> None:
        """Apply what has changed since before_turn or the last call."""
        self.masters.follow()
        if not self._turns:
            self.refresh()
        if not self._before:
            return
        pairs = self._copies()
        values = _beside([(value, copy) for p, copy in pairs for value in (local(p), self._before[id(p)])])
        shares = self._shares()
        for (_, copy), now, before in zip(pairs, values[::2], values[1::2]):
            to = local(copy)
            to.add_((now.to(to) - before.to(to)).reshape(to.shape), alpha=1 / shares.get(to.data_ptr(), 1))
        for key, before in self._before.items():
            before.copy_(local(self._parameters[key]))

    def _shares(self) -> dict[int, float]:
        """Return kinds.share_in_weights for the copies of Schedule-Free optimizers, by their addresses."""
        shares = {}
        for optimizer in map(kinds.unwrapped, self._optimizers.values()):
            for group in optimizer.param_groups:
                if (share := kinds.share_in_weights(optimizer, group)) != 1:
                    states = (optimizer.state.get(p, {}) for p in group["params"])
                    shares.update({local(state["z"]).data_ptr(): share for state in states if "z" in state})
        return shares

    def forget(self) -> None:
        """Drop the pending changes, because the optimizer's state is being restored."""
        self._before = {}

    def _search(self) -> None:
        found = self._candidates()
        new = {path: found[path] for path in found if path not in self._paths and path[-1] != START}
        samples = [[(sample(local(p).flatten()), sample(local(c).flatten())) for p, c in each] for each in new.values()]
        self._paths |= {path for path, each in zip(new, _on_host(samples)) if _close(each)}

    def _copies(self) -> Pairs:
        found = self._candidates() if self._paths else {}
        # A wrapper may reach the same copy by several paths.
        return list({local(c).data_ptr(): (p, c) for path in self._paths for p, c in found.get(path, ())}.values())

    def _candidates(self) -> dict[Path, Pairs]:
        found = {}
        for name, optimizer in self._optimizers.items():
            families = defaultdict(list)
            for path, owner, tensor in self._walk(optimizer, (name,), None):
                families[path].append((owner, tensor))
            own = [p for p in _trained(optimizer) if id(p) in self._parameters]
            for path, family in families.items():
                pairs = _match(family, own) or _match(family, list(self._parameters.values()))
                found[path] = [(p, c) for p, c in pairs if local(c).data_ptr() != local(p).data_ptr()]
            unmatched = not own and not any(found[path] for path in families)
            if unmatched and name not in self._unrelated and _mirrors(optimizer, self._initial):
                raise Refused(
                    "model",
                    f"the {name} trains copies of the parameters in an order that starling cannot follow, which would "
                    "undo averaging: create them in the order of model.parameters(), or use torch.autocast",
                )
            if unmatched:
                self._unrelated.add(name)
        return found

    def _walk(self, value: Any, path: Path, owner: Any) -> Iterator[tuple[Path, Any, Any]]:
        """Yield the floating-point tensors below value, each with the parameter under which it is stored, if any."""
        if isinstance(value, torch.Tensor):
            has_values = value.is_floating_point() and not value.is_sparse and not value.is_meta
            if has_values and not is_paged(value) and id(value) not in self._parameters:  # only moments are paged
                yield path, owner, value
        elif len(path) > MAX_DEPTH:
            return
        elif isinstance(value, dict):
            by_name = owner is None and all(isinstance(item, torch.Tensor) for item in value.values())
            for key, item in value.items():
                step = key if isinstance(key, str) and not by_name else ""
                parameter = self._parameters.get(key if isinstance(key, int) else id(key), owner)
                yield from self._walk(item, (*path, step), parameter)
        elif isinstance(value, (list, tuple)):
            for item in value:
                yield from self._walk(item, (*path, ""), owner)
        elif hasattr(value, "param_groups"):
            yield from self._walk(vars(value), path, owner)


def _is_pytorchs(optimizer: Any) -> bool:
    inner = getattr(optimizer, "optim", optimizer) if hasattr(optimizer, "consolidate_state_dict") else optimizer
    return type(inner).__module__.startswith("torch.optim.")


def _on_host(families: list[Pairs]) -> list[Pairs]:
    """Copy pairs of tensors to the host with one wait."""
    tensors = iter(fetch([t for pairs in families for pair in pairs for t in pair]))
    return [[(next(tensors), next(tensors)) for _ in pairs] for pairs in families]


def _beside(pairs: Pairs) -> list[Any]:
    """Return the first tensor of each pair, on the host if the second is there. It waits at most once."""
    offloaded = iter(fetch([value for value, copy in pairs if local(copy).device.type == "cpu"]))
    return [next(offloaded) if local(copy).device.type == "cpu" else value for value, copy in pairs]


def _trained(optimizer: Any) -> list[Any]:
    return [p for group in optimizer.param_groups for p in group["params"]]


def _match(family: Pairs, parameters: list[Any]) -> Pairs:
    """Pair tensors with parameters: by key, as one flat vector, or by order."""
    tensors, sizes = [t for _, t in family], [p.numel() for p in parameters]
    if len(tensors) == 1 and tensors[0].shape == (sum(sizes),):
        return list(zip(parameters, tensors[0].data.split(sizes)))
    if family[0][0] is not None:
        return [(p, t) for p, t in family if p is not None and local(p).numel() == local(t).numel()]
    return list(zip(parameters, tensors)) if [t.numel() for t in tensors] == sizes else []


def _mirrors(optimizer: Any, initial: dict[int, Any]) -> bool:
    """Report whether an optimizer's parameters were copied from the model's initial ones."""
    samples: list[Any] = fetch([*initial.values(), *map(sample, _trained(optimizer))])
    known = {tuple(x.tolist()) for x in samples[: len(initial)] if x.unique().numel() > 1}
    return any(tuple(x.tolist()) in known for x in samples[len(initial) :])


def _close(samples: Pairs) -> bool:
    """Report whether tensors resemble their parameters. Constant ones, such as new biases, have no weight."""
    distance = spread = 0.0
    for of_parameter, of_copy in samples:
        a, b = of_parameter.float(), of_copy.float()
        distance += float((a - b).square().sum())
        spread += float((a - a.mean()).square().sum())
    return distance < MAX_DISTANCE**2 * spread
