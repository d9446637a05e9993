"""The replicas of peers whose ranks divide the parameters or the optimizer's state."""

from __future__ import annotations

from typing import Any

import torch

from .._agent import zero
from .._agent.archive import map_leaves
from .._devices.shards import gathered, is_sharded, sharded_like
from . import ranks
from .replica import Replica, parameters_of


class ShardedReplica(Replica):
    """FSDP2. Its state has whole tensors, so any peer can take it."""

    def state(self) -> dict[str, Any]:
        return dict(map_leaves(gathered, super().state()))

    def _load_optimizer(self, optimizer: Any, saved: dict[str, Any]) -> None:
        for number, p in enumerate(parameters_of(optimizer)):
            state = saved["state"].get(number, {})
            for name in sorted(state):
                if p.dim() and getattr(state[name], "shape", None) == p.shape:
                    state[name] = sharded_like(p, state[name])
        super()._load_optimizer(optimizer, saved)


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
        saved = zero.saved_as(optimizer)
        state = map_leaves(lambda leaf: leaf.cpu() if isinstance(leaf, torch.Tensor) else leaf, saved.state_dict())
        return ranks.gather(state) if isinstance(saved, zero.MasterPartition) else state

    def _load_optimizer(self, optimizer: Any, saved: Any) -> None:
        own = zero.saved_as(optimizer)
        own.load_state_dict(_repartition(saved, own) if isinstance(own, zero.MasterPartition) else saved)


def _repartition(states: list[Any], own: zero.MasterPartition) -> Any:
    """Return this rank's state, given those of the ranks of another peer."""
    if len(states) == ranks.count():
        return states[ranks.own()]

    def cut(parts: list[Any], group: int) -> Any:
        if not isinstance(parts[0], torch.Tensor) or parts[0].dim() == 0:
            return parts[0]
        if not parts[0].is_floating_point():  # its blocks begin anew at each rank
            raise ValueError(f"it is quantised, and divided among {len(states)} ranks")
        size = own.pairs()[group][1].numel()
        values = torch.cat(parts)[ranks.own() * size :][:size]
        return torch.nn.functional.pad(values, (0, size - len(values)))

    first, moments = states[0], [state["local"]["state"] for state in states]
    masters = [cut(list(parts), group) for group, parts in enumerate(zip(*(state["masters"] for state in states)))]
    local = {
        group: {name: cut([each[group][name] for each in moments], group) for name in names}
        for group, names in moments[0].items()
    }
    place = {"rank": (ranks.own(), ranks.count()), "masters": masters, "local": {**first["local"], "state": local}}
    return {**first, **place}


def kind_for(parameters: list[Any], optimizers: list[Any]) -> type[Replica]:
    """Return the class for the replica of a model."""
    if any(zero.is_deepspeed(zero.unwrapped(each)) for each in optimizers):
        return MasterReplica
    return ShardedReplica if any(map(is_sharded, parameters)) else Replica
