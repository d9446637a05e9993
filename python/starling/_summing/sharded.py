"""The replicas of peers whose ranks divide the parameters or the optimizer's state."""

from __future__ import annotations

from typing import Any

import torch

from .._agent import zero
from .._agent.archive import map_leaves
from .._devices.shards import is_sharded
from . import ranks
from .intake import Intake, cut
from .portable import OfRank, Slot
from .replica import Replica, place_state


class ShardedReplica(Replica):
    """FSDP2. Its state has whole tensors, so any peer can take it."""


class MasterReplica(Replica):
    """DeepSpeed with master weights. Its state has the flat vectors of all ranks, so that any number can take it."""

    def has_scaler(self) -> bool:
        return any(getattr(each, "dynamic_loss_scale", False) for each in self._unwrapped())

    def _trained(self) -> list[Any]:
        return []  # the optimizers have the masters

    def _moments(self) -> list[Any]:
        return []

    def _kind(self, optimizer: Any) -> str:
        return type(optimizer).__name__

    def _optimizer_state(self, optimizer: Any) -> Any:
        state = self._own_state(optimizer)
        if not isinstance(zero.saved_as(optimizer), zero.MasterPartition):
            return state
        states = ranks.gather(_held(state, with_values=False))
        states[ranks.own()] = _held(state, with_values=True)
        return states

    def _own_state(self, optimizer: Any) -> Any:
        return zero.saved_as(optimizer).state_dict()

    def _place_optimizer(self, optimizer: Any, theirs: Any, intake: Intake) -> Any:
        own = zero.saved_as(optimizer)
        if not isinstance(own, zero.MasterPartition):
            return place_state(own, theirs, intake)
        state = dict(_repartition(theirs, own))
        local = place_state(own.whole.optimizer, state.pop("local"), intake)
        return {**intake.place(state, own.state_dict()), "local": local}

    def _load_optimizer(self, optimizer: Any, saved: Any) -> None:
        zero.saved_as(optimizer).load_state_dict(saved)


def _held(state: Any, with_values: bool) -> Any:
    def hold(leaf: Any) -> Any:
        if not isinstance(leaf, torch.Tensor):
            return leaf
        return OfRank(ranks.own(), leaf.dtype, tuple(leaf.shape), leaf if with_values else None)

    return map_leaves(hold, state)


def _repartition(states: list[Any], own: zero.MasterPartition) -> Any:
    """Return this rank's state, given those of the ranks of another peer."""
    if len(states) == ranks.count():
        return states[ranks.own()]

    def own_range(parts: list[Any], group: int) -> Any:
        if not isinstance(parts[0], Slot) or not parts[0].shape:
            return parts[0]
        if not parts[0].dtype.is_floating_point:  # its blocks begin anew at each rank
            raise ValueError(f"it is quantised, and divided among {len(states)} ranks")
        size = own.pairs()[group][1].numel()
        return cut(parts, ranks.own() * size, size)

    first, moments = states[0], [state["local"]["state"] for state in states]
    masters = [own_range(list(parts), i) for i, parts in enumerate(zip(*(state["masters"] for state in states)))]
    local = {
        group: {name: own_range([each[group][name] for each in moments], group) for name in names}
        for group, names in moments[0].items()
    }
    place = {"rank": (ranks.own(), ranks.count()), "masters": masters, "local": {**first["local"], "state": local}}
    return {**first, **place}


def kind_for(parameters: list[Any], optimizers: list[Any]) -> type[Replica]:
    """Return the class for the replica of a model."""
    if any(zero.is_deepspeed(zero.unwrapped(each)) for each in optimizers):
        return MasterReplica
    return ShardedReplica if any(map(is_sharded, parameters)) else Replica
