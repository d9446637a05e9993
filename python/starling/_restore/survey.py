"""Sorts the objects that a script can reach into those with state that matters for a restart."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import torch

from .._agent import zero
from .._clock import rates
from .._hooks import variables
from .holders import AVERAGER, Accountant, Copy, Holder, Originals, Plateau, Scaler, Shadow

TRAINERS = ("transformers", "lightning", "pytorch_lightning")
CONTAINERS = (torch.nn.ModuleDict, torch.nn.ModuleList)


class Survey:
    """The result of one search. Each object is listed under the expression by which the script reaches it.

    Of two objects with the same expression, that of the inner function is listed.
    """

    def __init__(self, originals: Originals, registered: list[Any], closures: bool = False) -> None:
        self._originals = originals
        self._registered = registered
        self.holders: dict[str, tuple[type[Holder], Any]] = {}
        self.optimizers: dict[str, Any] = {}
        self._schedulers: dict[str, Any] = {}
        self._modules: dict[str, Any] = {}  # with parameters that are neither the model's nor copies
        self._averagers: dict[str, Any] = {}
        self._trainer: Any = None
        variables.search(self._visit, closures)

    def _visit(self, name: str, value: Any) -> bool:
        """Record an object, and report whether to look inside it."""
        cls, stored = type(value), variables.attributes(value)
        if issubclass(cls, torch.Tensor):
            return False
        if AVERAGER.search(f"{cls.__name__} {name.rpartition('.')[2]}") or "shadow_params" in stored:
            self._averagers.setdefault(name, value)
        if issubclass(cls, torch.nn.Module):
            return self._visit_module(name, value)
        if issubclass(cls, torch.optim.Optimizer) or zero.is_deepspeed(value):  # whose masters are no averages
            self.optimizers.setdefault(name, value)
        elif self._originals.is_shadow(stored.get("shadow_params", value)):
            self.holders.setdefault(name, (Shadow, value))
        elif issubclass(cls, torch.optim.lr_scheduler.ReduceLROnPlateau):
            self.holders.setdefault(name, (Plateau, value))
        elif _derives(cls, "IAccountant", "opacus"):
            self.holders.setdefault(name, (Accountant, value))
        elif _derives(cls, "GradScaler", "torch") and value.is_enabled():
            self.holders.setdefault(name, (Scaler, value))
        elif "optimizer" in stored and stored.keys() & {"last_epoch", "_schedulers"} and hasattr(cls, "state_dict"):
            self._schedulers.setdefault(name, value)
        else:
            if self._trainer is None and _derives(cls, "Trainer", *TRAINERS):
                self._trainer = value
            return True
        return False

    def _visit_module(self, name: str, module: Any) -> bool:
        if id(module) in self._originals.modules:
            return True  # its other attributes may be averagers
        if "_parameters" not in variables.attributes(module):  # its constructor is still running, or has failed
            return False
        parameters = dict(module.named_parameters())
        own = list(self._originals.foreign(parameters.items()).values())
        if self._originals.is_copy(own):
            self.holders.setdefault(name, (Copy, module))
            return False
        if len(own) < len(parameters) or not own or isinstance(module, CONTAINERS):
            return True
        self._modules.setdefault(name, module)
        return False

    def holder(self, name: str) -> Holder:
        """Return a new holder of a listed object."""
        kind, value = self.holders[name]
        if not issubclass(kind, Copy):
            return kind(value)
        owner = self._averagers.get(name.rpartition(".")[0], self._averagers.get(name))
        return kind(value, name, self._originals, owner)

    def is_registered(self, value: Any) -> bool:
        """Report whether the script has added an object to the mesh's state, or something that contains it."""
        for part in self._registered:
            inner = part.modules() if isinstance(part, torch.nn.Module) else variables.attributes(part).values()
            if hasattr(part, "last_epoch"):  # a scheduler does not save its optimizer
                inner = ()
            if value is part or any(value is each for each in inner):
                return True
        return False

    def forgotten(self, follows_clock: bool) -> Iterator[tuple[str, str]]:
        """Yield the objects that have taken their first step without their earlier state, each with advice."""
        known = {id(group) for part in self._registered for group in getattr(part, "param_groups", ())}
        trained: set[int] = set()
        for name, optimizer in self.optimizers.items():
            groups = optimizer.param_groups
            trained.update(id(p) for group in groups for p in group["params"])
            if not known & set(map(id, groups)) and not self.is_registered(optimizer) and _is_new(optimizer):
                known.update(map(id, groups))  # a wrapper shares them with the optimizer inside it
                yield f"the optimizer {name}", advice(name)
        for name, module in self._modules.items():
            if trained & set(map(id, module.parameters())) and not self.is_registered(module):
                yield f"the module {name}", advice(name)
        if not follows_clock:
            yield from self._new_schedulers()

    def _new_schedulers(self) -> Iterator[tuple[str, str]]:
        inner = {id(part) for each in self._schedulers.values() for part in getattr(each, "_schedulers", ())}
        new = [
            name
            for name, each in self._schedulers.items()
            if id(each) not in inner and not self.is_registered(each) and rates.count_of(each) <= 1
        ]
        if self._trainer is None:
            for name in new:
                yield f"the scheduler {name}", f"if the loop continues from mesh.steps, {advice(name)}"
        elif new and _steps_of(self._trainer) <= len(self.optimizers):
            yield "the trainer's schedule", "pass resume_from_checkpoint to train, or ckpt_path to fit"


def advice(name: str) -> str:
    """Return the line that registers the object of an expression."""
    keyword = re.sub(r"\W+", "_", name.removeprefix("self.")).strip("_")
    return f"register it when it is created: mesh.state.add({keyword}={name})"


def _derives(cls: type, name: str, *packages: str) -> bool:
    """Check for a base class without importing its package."""
    return any(base.__name__ == name and base.__module__.partition(".")[0] in packages for base in cls.__mro__)


def _is_new(optimizer: Any) -> bool:
    """Report whether an optimizer keeps state, and has taken at most one step."""
    states = [each for each in optimizer.state.values() if isinstance(each, dict)]
    if any(float(each.get("step", 0)) > 1 for each in states):
        return False
    return type(optimizer) is not torch.optim.SGD or any(group["momentum"] for group in optimizer.param_groups)


def _steps_of(trainer: Any) -> int:
    return int(getattr(trainer.state, "global_step", getattr(trainer, "global_step", 0)))
