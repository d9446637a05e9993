"""The layouts with which a Hugging Face Trainer can share batches, if it has several processes or uses DeepSpeed."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from ..._hooks.trainer import overriding
from ..._summing import ranks
from ..._summing.holders import Holders, fsdp_layers, holders_of
from .sizes import divides_batch


class Replicated:
    """DistributedDataParallel or FSDP2."""

    def __init__(self, trainer: Any, holders: Holders) -> None:
        self._trainer = trainer
        self.holders = holders

    @contextmanager
    def calling(self, weight: float, is_last: bool) -> Iterator[None]:
        """Surround one call of training_step at all ranks. weight is 0 at a rank that only keeps in step."""
        trainer, factor = self._trainer, weight * ranks.count()  # the holders get a mean over the ranks
        self.holders.begin()
        with ExitStack() as stack:
            stack.enter_context(
                overriding(trainer.accelerator, "backward", lambda run, loss, **options: run(loss * factor, **options))
            )
            self._defer(stack, is_last)
            yield

    def _defer(self, stack: ExitStack, is_last: bool) -> None:
        """Put off what must wait for the end of the task."""
        if not is_last and hasattr(self._trainer.model_wrapped, "no_sync"):
            stack.enter_context(self._trainer.model_wrapped.no_sync())

    def deliver(self) -> None:
        """Give the optimizer the sum."""
        self.holders.deliver()


class Engine(Replicated):
    """DeepSpeed, for which accelerate takes the optimizer's step within the last backward pass."""

    def _defer(self, stack: ExitStack, is_last: bool) -> None:
        accelerator = self._trainer.accelerator
        stack.callback(setattr, accelerator, "sync_gradients", True)
        accelerator.sync_gradients = False

    def deliver(self) -> None:
        engine = self._trainer.model_wrapped
        engine.set_gradient_accumulation_boundary(True)
        super().deliver()
        engine.step()


def layout_of(trainer: Any, parameters: list[Any]) -> Replicated | None:
    """Return the layout of a trainer, or None if one process has all gradients in its parameters."""
    if trainer.is_deepspeed_enabled:
        return Engine(trainer, holders_of(parameters, trainer.model, trainer.model_wrapped))
    holders = holders_of(parameters, trainer.model)
    return Replicated(trainer, holders) if ranks.count() > 1 or holders.tensors is not parameters else None


def obstacle(trainer: Any, version: str) -> str:
    """Return why the layout of a trainer cannot share batches, or an empty string."""
    if ranks.count() == 1 and not trainer.is_deepspeed_enabled:
        return ""
    is_known = trainer.is_deepspeed_enabled or fsdp_layers(trainer.model) or hasattr(trainer.model_wrapped, "no_sync")
    if int(version.partition(".")[0]) < 5:
        return "with several processes or DeepSpeed, that needs transformers 5 or later"
    if not is_known or not divides_batch(trainer):
        return "its processes divide the layers or the sequences, and not the batch"
    return ""
