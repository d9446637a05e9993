"""Where the peers find and leave the gradients of a process group, which may have only one rank.

The ranks call all methods together.
"""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial
from typing import Any

import torch

from .._devices.shards import gathered, is_sharded, sharded_like
from .._hooks.trainer import overriding
from . import ranks

MAX_ON_DEVICE = 1 << 27  # values of a whole gradient; ranks divide a larger one because their devices lack the room
FSDP_SWITCHES = ("set_requires_gradient_sync", "set_requires_all_reduce", "set_is_last_backward")


class Holders:
    """The tensors in whose grad the peers sum. With DistributedDataParallel, those are the parameters.

    Call begin before the backward passes of a task, collect after them, and deliver when the step has its sum.
    """

    def __init__(self, parameters: list[Any]) -> None:
        self.parameters = parameters
        self.tensors = parameters

    def begin(self) -> None:
        """Prepare for a backward pass. Further calls before collect have no effect."""

    def collect(self) -> None:
        """Give the tensors of all ranks the mean of the ranks' gradients."""
        ranks.average_gradients(self.tensors)

    def deliver(self) -> None:
        """Give the optimizer the gradients of the tensors."""


class _Separate(Holders):
    """Tensors that have the parameters' shapes, and no memory but that of their gradients."""

    def __init__(self, parameters: list[Any]) -> None:
        super().__init__(parameters)
        fits = sum(p.numel() for p in parameters) <= MAX_ON_DEVICE
        devices = [p.device if fits else "cpu" for p in parameters]
        zeros = (torch.zeros((), dtype=torch.float32, device=device) for device in devices)
        self.tensors = [zero.expand(p.shape) for zero, p in zip(zeros, parameters)]
        self._patches: ExitStack | None = None

    def begin(self) -> None:
        if self._patches is None:
            self._patches = ExitStack()
            self._patch(self._patches)

    def _patch(self, patches: ExitStack) -> None:
        raise NotImplementedError

    def _release(self) -> None:
        patches, self._patches = self._patches, None
        if patches is not None:
            patches.close()


class ShardHolders(_Separate):
    """FSDP2, whose ranks each have a part of the averaged gradient."""

    def __init__(self, parameters: list[Any], model: Any) -> None:
        super().__init__(parameters)
        self._layers = fsdp_layers(model)

    def _patch(self, patches: ExitStack) -> None:
        """Reduce after each backward pass. A script may put that off until a micro-batch that another peer trains."""
        for layer in self._layers:
            for name in FSDP_SWITCHES:
                getattr(layer, name)(True)
        for layer in self._layers:
            for name in FSDP_SWITCHES:
                patches.enter_context(overriding(layer, name, lambda *_, **__: None))

    def collect(self) -> None:
        self._release()
        for p, holder in zip(self.parameters, self.tensors):
            holder.grad = None if p.grad is None else gathered(p.grad).to(holder)
            p.grad = None

    def deliver(self) -> None:
        self._release()
        for p, holder in zip(self.parameters, self.tensors):
            p.grad = None if holder.grad is None else sharded_like(p, holder.grad.to(p.dtype))
            holder.grad = None


class EngineHolders(_Separate):
    """DeepSpeed, which divides or offloads each gradient as it arrives.

    The engine gets zeros while the peer trains its task. One further backward pass, which runs no model, then gives it
    the peers' sum, with the loss scale of float16 still in it. It therefore clips and checks that as it would its own.
    """

    def __init__(self, parameters: list[Any], engine: Any) -> None:
        super().__init__(parameters)
        self._engine = engine

    def _trained(self) -> list[tuple[Any, Any]]:
        return [(p, holder) for p, holder in zip(self.parameters, self.tensors) if p.requires_grad]

    def _patch(self, patches: ExitStack) -> None:
        for p, holder in self._trained():
            patches.enter_context(p.register_hook(partial(_divert, holder)))

    def collect(self) -> None:
        self._release()
        super().collect()

    def deliver(self) -> None:
        """The engine must be at the end of an accumulation, and its step must follow."""
        self._release()
        engine = self._engine
        used = [(p, holder) for p, holder in self._trained() if holder.grad is not None] or self._trained()
        with overriding(engine.module, "forward", lambda _: sum(_Given.apply(p, holder) for p, holder in used)):
            loss = engine()
        engine.backward(loss)


def _divert(holder: Any, gradient: Any) -> Any:
    own = gradient.to_dense().to(holder.device, torch.float32, copy=True)
    holder.grad = own.contiguous() if holder.grad is None else holder.grad.add_(own)
    return torch.zeros_like(gradient)


class _Given(torch.autograd.Function):
    """A term whose gradient is that of a holder."""

    @staticmethod
    def forward(ctx: Any, *args: Any, **kwargs: Any) -> Any:
        ctx.p, ctx.holder = args
        return torch.zeros((), dtype=torch.float32, device=ctx.p.device)

    @staticmethod
    def backward(ctx: Any, *_: Any) -> Any:
        p, gradient = ctx.p, ctx.holder.grad
        ctx.holder.grad = None
        return torch.zeros_like(p) if gradient is None else gradient.to(p.device, p.dtype), None


def fsdp_layers(model: Any) -> list[Any]:
    """Return the modules to which FSDP2 was applied."""
    return [layer for layer in model.modules() if hasattr(layer, FSDP_SWITCHES[0])]


def is_only_fsdp(model: Any) -> bool:
    """Report whether FSDP2 has sharded a model, and tensor parallelism has not."""
    layouts = {tuple(each.is_replicate() for each in p.placements) for p in model.parameters() if is_sharded(p)}
    return bool(fsdp_layers(model)) and layouts <= {(False,), (True, False)}


def holders_of(parameters: list[Any], model: Any, engine: Any = None) -> Holders:
    """Return the holders for some parameters of a model, which may have an engine of DeepSpeed."""
    if engine is not None:
        return EngineHolders(parameters, engine)
    return ShardHolders(parameters, model) if any(map(is_sharded, parameters)) else Holders(parameters)
