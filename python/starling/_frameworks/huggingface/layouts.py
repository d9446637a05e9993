"""The ways in which a Hugging Face Trainer holds its gradients, if it has several processes or uses DeepSpeed.

Each layout puts the sum over its ranks into grad of its holders, at all ranks. The peers sum those, and the layout then
passes the result to its optimizer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from typing import Any

import torch

from ..._hooks.trainer import overriding
from ..._summing import ranks
from .sizes import divides_batch

MAX_ON_DEVICE = 1 << 27  # values of a whole gradient; ranks divide a larger one because their devices lack the room


class Replicated:
    """DistributedDataParallel, which averages the gradients in the parameters' own grad."""

    def __init__(self, trainer: Any, parameters: list[Any]) -> None:
        self._trainer = trainer
        self._parameters = parameters
        self.holders = parameters

    @contextmanager
    def calling(self, weight: float, is_last: bool) -> Iterator[None]:
        """Surround one call of training_step at all ranks. weight is 0 at a rank that only keeps in step."""
        trainer, factor = self._trainer, weight * ranks.count()
        with (
            overriding(trainer.accelerator, "backward", lambda run, loss, **options: run(loss * factor, **options)),
            nullcontext() if is_last else self._without_reduction(),
        ):
            yield

    def _without_reduction(self) -> Any:
        return self._trainer.model_wrapped.no_sync()

    def collect(self) -> None:
        """Complete the holders' gradients after the last call of a task."""

    def deliver(self) -> None:
        """Give the optimizer the holders' gradients."""


class Sharded(Replicated):
    """FSDP2, whose ranks each have a part of the averaged gradient."""

    def __init__(self, trainer: Any, parameters: list[Any]) -> None:
        super().__init__(trainer, parameters)
        self.holders = _holders_for(parameters)

    def _without_reduction(self) -> Any:
        return nullcontext()  # every rank would keep a whole gradient

    def collect(self) -> None:
        for p, holder in zip(self._parameters, self.holders):
            holder.grad = None if p.grad is None else ranks.whole(p.grad).to(holder)
            p.grad = None

    def deliver(self) -> None:
        for p, holder in zip(self._parameters, self.holders):
            p.grad = None if holder.grad is None else ranks.sharded_like(p, holder.grad.to(p.dtype))
            holder.grad = None


class Engine(Replicated):
    """DeepSpeed, which divides or offloads each gradient as it arrives, and steps within the last backward pass.

    The engine gets zeros while the peer trains its task. One further backward pass, which runs no model, then gives it
    the peers' sum. It therefore clips and checks that as it would its own.
    """

    def __init__(self, trainer: Any, parameters: list[Any]) -> None:
        super().__init__(trainer, parameters)
        self.holders = _holders_for(parameters)
        self._factor: Any = 1.0  # on the gradients of the current backward pass

    @contextmanager
    def calling(self, weight: float, is_last: bool) -> Iterator[None]:
        accelerator = self._trainer.accelerator
        with ExitStack() as stack:
            for p, holder in zip(self._parameters, self.holders):
                if p.requires_grad:
                    stack.enter_context(p.register_hook(partial(self._take, holder)))
            stack.enter_context(overriding(accelerator, "backward", partial(self._backward, weight)))
            stack.callback(setattr, accelerator, "sync_gradients", True)
            accelerator.sync_gradients = False
            yield

    def _backward(self, weight: float, backward: Callable[..., None], loss: Any, **options: Any) -> None:
        loss.register_hook(lambda scale: setattr(self, "_factor", weight / scale.float()))  # the loss scale of float16
        backward(loss, **options)

    def _take(self, holder: Any, gradient: Any) -> Any:
        own = (gradient.to_dense().float() * self._factor).to(holder.device)
        holder.grad = own.contiguous() if holder.grad is None else holder.grad.add_(own)
        return torch.zeros_like(gradient)

    def collect(self) -> None:
        ranks.add_gradients(self.holders, 1)

    def deliver(self) -> None:
        engine = self._trainer.model_wrapped
        pairs = [(p, holder) for p, holder in zip(self._parameters, self.holders) if p.requires_grad]
        used = [(p, holder) for p, holder in pairs if holder.grad is not None] or pairs
        with overriding(engine.module, "forward", lambda _: sum(_Given.apply(p, holder) for p, holder in used)):
            loss = engine()
        self._trainer.accelerator.backward(loss, scale_wrt_gas=False)


class _Given(torch.autograd.Function):
    """A term whose gradient is that of a holder."""

    @staticmethod
    def forward(ctx: Any, *args: Any, **kwargs: Any) -> Any:
        ctx.p, ctx.holder = args
        return torch.zeros((), dtype=torch.float32, device=ctx.p.device)

    @staticmethod
    def backward(ctx: Any, *scale: Any) -> Any:
        p, gradient = ctx.p, ctx.holder.grad
        ctx.holder.grad = None
        return torch.zeros_like(p) if gradient is None else (gradient.to(p.device) * scale[0]).to(p.dtype), None


def _holders_for(parameters: list[Any]) -> list[Any]:
    """Return tensors that have the parameters' shapes, and take no memory."""
    fits = sum(p.numel() for p in parameters) <= MAX_ON_DEVICE
    return [
        torch.zeros((), dtype=torch.float32, device=p.device if fits else "cpu").expand(p.shape) for p in parameters
    ]


def layout_of(trainer: Any, parameters: list[Any]) -> Replicated | None:
    """Return the layout of a trainer, or None if one process has all gradients in its parameters."""
    if trainer.is_deepspeed_enabled:
        return Engine(trainer, parameters)
    if any(map(ranks.is_sharded, parameters)):
        return Sharded(trainer, parameters)
    return Replicated(trainer, parameters) if ranks.count() > 1 else None


def obstacle(trainer: Any, version: str) -> str:
    """Return why the layout of a trainer cannot share batches, or an empty string."""
    if ranks.count() == 1 and not trainer.is_deepspeed_enabled:
        return ""
    is_fsdp = any(hasattr(layer, "reshard") for layer in trainer.model.modules())
    is_known = trainer.is_deepspeed_enabled or is_fsdp or hasattr(trainer.model_wrapped, "no_sync")
    if int(version.partition(".")[0]) < 5:
        return "with several processes or DeepSpeed, that needs transformers 5 or later"
    if not is_known or not divides_batch(trainer):
        return "its processes divide the layers or the sequences, and not the batch"
    return ""
