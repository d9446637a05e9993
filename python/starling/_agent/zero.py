"""Optimizers that divide their state among ranks or keep master weights: ZeroRedundancyOptimizer and DeepSpeed's."""

from __future__ import annotations

import sys
from typing import Any

WRAPPERS = ("accelerate", "lightning", "lightning_fabric", "pytorch_lightning")  # packages whose wrappers only delegate

# For each class of DeepSpeed that partitions: its attributes with the partitions of the model, and with the masters.
PARTITIONED = {
    "DeepSpeedZeroOptimizer": ("parallel_partitioned_bit16_groups", "single_partition_of_fp32_groups"),
    "BF16_Optimizer": ("bf16_partitioned_groups", "fp32_groups_flat_partition"),
}
SCALER = ("cur_scale", "cur_iter", "last_overflow_iter", "cur_hysteresis")  # the state of its dynamic loss scaler


def unwrapped(optimizer: Any) -> Any:
    """Return the optimizer inside the wrappers of accelerate and Lightning."""
    while _package(optimizer) in WRAPPERS and hasattr(optimizer, "optimizer"):
        optimizer = optimizer.optimizer
    return optimizer


def is_deepspeed(optimizer: Any) -> bool:
    """Report whether it is one of the classes in which DeepSpeed wraps an optimizer to give it master weights."""
    modules = (cls.__module__ for cls in type(optimizer).__mro__)
    return any(module.startswith("deepspeed.runtime.") for module in modules) and hasattr(optimizer, "optimizer")


def saved_as(part: Any) -> Any:
    """Return the object that saves and restores this rank's state of a part."""
    inner = unwrapped(part)
    if is_deepspeed(inner) and type(inner).__name__ in PARTITIONED:
        return MasterPartition(inner)
    return Partition(part) if hasattr(part, "consolidate_state_dict") else part


def _package(value: Any) -> str:
    return type(value).__module__.partition(".")[0]


def _check_rank(saved: tuple[int, int], own: tuple[int, int]) -> None:
    if saved[1] != own[1]:
        raise ValueError(f"it was divided among {saved[1]} ranks")
    if saved != own:
        raise ValueError(f"rank {own[0]} had not called mesh.close() when it was saved")


class Partition:
    """This rank's part of a ZeroRedundancyOptimizer, whose own state_dict needs a collective."""

    def __init__(self, optimizer: Any) -> None:
        self._optimizer = optimizer

    def state_dict(self) -> dict[str, Any]:
        """Return the state of the local optimizer."""
        return {"rank": (self._optimizer.rank, self._optimizer.world_size), "local": self._optimizer.optim.state_dict()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Load it, if it is that of the same parameters."""
        _check_rank(state["rank"], (self._optimizer.rank, self._optimizer.world_size))
        self._optimizer.optim.load_state_dict(state["local"])


class MasterPartition:
    """This rank's part of DeepSpeed's ZeRO 1 or 2.

    DeepSpeed's state_dict holds objects that only code can restore, and its load_state_dict takes all ranks' states.
    """

    def __init__(self, optimizer: Any) -> None:
        self.whole = optimizer
        distributed = sys.modules["torch.distributed"]  # a script may destroy its groups before the last checkpoint
        groups = optimizer.real_dp_process_group
        self._ranks = [(distributed.get_rank(group), distributed.get_world_size(group)) for group in groups]
        parameters = getattr(optimizer, "bit16_groups", None) or optimizer.bf16_groups
        self._order = [[(p.storage_offset(), p.numel()) for p in group] for group in parameters]  # in the flat vectors

    @property
    def param_groups(self) -> Any:
        return self.whole.param_groups

    def pairs(self) -> list[tuple[Any, Any]]:
        """Return this rank's elements of each parameter group as a flat view of the model, with their masters."""
        groups, masters = (getattr(self.whole, name) for name in PARTITIONED[type(self.whole).__name__])
        return [(group[rank].data, master.data) for group, master, (rank, _) in zip(groups, masters, self._ranks)]

    def state_dict(self) -> dict[str, Any]:
        """Return the state of the local optimizer, the loss scale, and the masters if they have more precision."""
        scaler = self._dynamic_scaler()
        return {
            "rank": self._ranks[0],
            "order": self._order,
            "local": self.whole.optimizer.state_dict(),
            "masters": [None if master.dtype == own.dtype else master for own, master in self.pairs()],
            "scaler": {name: scaler[name] for name in SCALER if name in scaler},
        }

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Load it, if it is that of the same elements."""
        _check_rank(state["rank"], self._ranks[0])
        if state["order"] != self._order:
            raise ValueError("DeepSpeed had divided the parameters in another way")
        self.whole.optimizer.load_state_dict(state["local"])
        self.whole._hp_optimizer_states_linked = False  # its views of the moments are those of the replaced tensors
        for (_, master), saved in zip(self.pairs(), state["masters"]):
            if saved is not None:
                master.copy_(saved)
        if scaler := self._dynamic_scaler():
            scaler.update(state["scaler"])

    def _dynamic_scaler(self) -> dict[str, Any]:
        scaler: object = self.whole.loss_scaler if getattr(self.whole, "dynamic_loss_scale", False) else None
        return vars(scaler) if scaler else {}
