"""Tries whether the gradients of a micro-batch's parts add up to that of the whole."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from typing import Any, NamedTuple

import torch

from ..._hooks.trainer import overriding
from ..._loops.sharing import fresh
from ..._summing import sketch
from ..._summing.traces import (
    FLOAT32_TOLERANCE,
    HALF_TOLERANCE,
    Snapshot,
    check_unchanged,
    is_batch_norm,
    without_dropout,
)
from .micro_batch import MicroBatch, Weighting

Train = Callable[[Any, float], Any]  # runs training_step on inputs that have a share of their micro-batch's rows


class Outcome(NamedTuple):
    """The result of a trial."""

    obstacle: str = ""
    weighting: Weighting = Weighting.ROWS
    trims: bool = False  # padding may be dropped


def silenced(trainer: Any) -> AbstractContextManager[Any]:
    """Keep a pass that does not count out of the trainer's log."""
    return overriding(trainer, "log", lambda *_, **__: None)


class Trial:
    """One trial. It changes the random generators, and checks that it has not changed the model's results."""

    def __init__(self, trainer: Any, holders: list[Any], train: Train, batch: MicroBatch) -> None:
        self._trainer = trainer
        self._train = train
        self._batch = batch
        self._parameters = [p for p in holders if p.requires_grad or not isinstance(p, torch.nn.Parameter)]
        has_tf32 = trainer.args.device.type == "cuda"  # convolutions use it by default
        self._tolerance = HALF_TOLERANCE if has_tf32 else FLOAT32_TOLERANCE
        self._obstacle = ""

    def run(self, earlier: Outcome) -> Outcome | None:
        """Return None if the whole has no usable gradient, as after an overflow."""
        with self._observing():
            whole = self._whole()
        if self._obstacle:
            return Outcome(self._obstacle)
        if not sketch.is_usable(whole):
            return None
        outcome = self._compare(whole, earlier)
        if outcome.obstacle and earlier.trims and "padding" in self._batch.traits:
            outcome = self._compare(whole, earlier._replace(trims=False))
        if outcome.obstacle:  # or else the parts have just given the result of the first pass
            check_unchanged(whole, self._whole(), self._whole)
        return outcome

    def _whole(self) -> Any:
        return self._gradient(fresh(self._batch.inputs), 1.0)

    def _compare(self, whole: Any, earlier: Outcome) -> Outcome:
        batch, parts = self._batch, []
        for rows in batch.trial_parts:
            share = len(rows) / batch.size
            try:
                parts.append((rows, self._gradient(batch.select(rows, earlier.trims), share) / share))
            except Exception as error:  # noqa: BLE001 (the script was not written for such inputs)
                return Outcome(f"a part of a micro-batch raises {type(error).__name__}")

        def distance(weighting: Weighting) -> float:
            total = sum(weight * gradient for rows, gradient in parts if (weight := batch.weight(rows, weighting)))
            return sketch.distance(total, whole)

        best = min((earlier.weighting, *Weighting), key=distance)
        if distance(best) > self._tolerance:
            return Outcome(f"the gradients of a micro-batch's parts miss that of the whole by {distance(best):.1%}")
        return earlier._replace(weighting=best)

    def _gradient(self, inputs: Any, share: float) -> Any:
        """Return a sample of the gradient on the host."""
        trainer = self._trainer
        snapshot = Snapshot(trainer.model, trainer, trainer.state, holders=self._parameters)
        try:
            for p in self._parameters:
                p.grad = None
            with without_dropout(trainer.model), silenced(trainer):
                self._train(inputs, share)
            return sketch.gradients(self._parameters)
        finally:
            snapshot.restore()

    @contextmanager
    def _observing(self) -> Iterator[None]:
        with ExitStack() as stack:
            for layer in self._trainer.model.modules():
                with suppress(RuntimeError):  # TorchScript takes no hooks
                    stack.enter_context(layer.register_forward_hook(self._observe))
            yield

    def _observe(self, layer: Any, _: Any, output: Any) -> None:
        """Note the precision of a layer, and dependencies between rows that may be smaller than its rounding."""
        fields = output if isinstance(output, Mapping) else {}
        if getattr(output, "dtype", None) in (torch.float16, torch.bfloat16):
            self._tolerance = HALF_TOLERANCE
        if is_batch_norm(layer) and layer.training:
            self._obstacle = "its model normalises over the rows of a micro-batch"
        if any(str(name).endswith(("aux_loss", "router_logits")) and fields[name] is not None for name in fields):
            self._obstacle = "its loss balances experts over the rows of a micro-batch"
