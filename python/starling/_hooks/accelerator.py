"""Sets the counter by which Accelerator.accumulate decides when the optimizer steps."""

from __future__ import annotations

import sys
from typing import Any

from . import heap
from .hook import Hook

COUNTER = Hook("set accelerate's count of micro-batches", "this peer does not share its batches")


class Counter:
    """The count of micro-batches in one Accelerator."""

    def __init__(self, accelerator: Any, loader: Any) -> None:
        self._accelerator = accelerator
        self._loader = loader
        self._set = int(accelerator.step)
        self.size = int(accelerator.gradient_accumulation_steps)

    def set(self, ends_step: bool, ends_epoch: bool) -> None:
        """Describe the next micro-batch."""
        self._set = self._accelerator.step = self.size - 1 if ends_step else 0
        self._loader.end_of_dataloader = ends_epoch

    @property
    def used(self) -> bool:
        """Whether the script has called accumulate once since, for a micro-batch that ends no epoch."""
        return bool(self._accelerator.step == self._set + 1)


def counter_of(loader: Any) -> Counter | None:
    """Return the counter of the Accelerator that has prepared a loader, if it accumulates within each epoch."""
    module = sys.modules.get("accelerate")
    if module is None or not hasattr(loader, "gradient_state"):
        return None
    with COUNTER.guard():
        for accelerator in heap.training_objects(module.Accelerator):
            if any(each is loader for each in accelerator._dataloaders):
                accumulates = accelerator.gradient_accumulation_steps > 1 and loader.gradient_state.sync_with_dataloader
                return Counter(accelerator, loader) if accumulates else None
    return None
