"""Puts an errand into the graph of autograd, and stands in for the outputs of layers that have yet to be computed."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch

from .._calls import trees
from ..link import Refused
from . import layers
from .calls import Gradients
from .errands import Errand

_TORCH: Any = torch  # the stubs of old versions lack what this module needs


class Receipt:
    """The node that receives the gradients of a stage's parameters.

    Autograd runs the latest ready node first. One that is made before the first layer therefore waits for its
    gradients only after all layers, and they travel meanwhile.
    """

    def __init__(self, own: list[layers.Layer]) -> None:
        self.pending: list[Callable[[], Gradients]] = []
        self.token = _Receive.apply(self.pending, *layers.trained_in(own))


class _Receive(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, pending: list[Callable[[], Gradients]], *_: torch.Tensor) -> torch.Tensor:  # type: ignore[override]
        ctx.pending = pending
        return torch.zeros((), device="cpu")

    @staticmethod
    def backward(ctx: Any, _: torch.Tensor) -> tuple[Any, ...]:  # type: ignore[override]
        return None, *ctx.pending[-1]()


class _Send(torch.autograd.Function):
    @staticmethod
    def forward(ctx: Any, errand: Errand, pending: list[Any], x: torch.Tensor, _: torch.Tensor) -> Any:  # type: ignore[override]
        ctx.errand = errand
        ctx.pending = pending
        ctx.save_for_backward(x)
        return errand.output()

    @staticmethod
    def backward(ctx: Any, dy: torch.Tensor) -> tuple[Any, ...]:  # type: ignore[override]
        (x,) = ctx.saved_tensors
        if torch.is_grad_enabled():
            dx, *gradients = _differentiable(ctx.errand, x, dy)
            ctx.pending[:] = [lambda: gradients]
        else:
            dx = ctx.errand.input_gradient(dy)
            ctx.pending[:] = [ctx.errand.gradients]
        return None, None, dx, torch.zeros((), device="cpu")


def _differentiable(errand: Errand, x: torch.Tensor, dy: torch.Tensor) -> Any:
    """Compute gradients that have a graph, which no neighbour can."""
    y = x = x if x.requires_grad else x.detach().requires_grad_()
    for place in range(len(errand.call.layers)):
        y = errand.call.run(place, y)
    inputs = [x, *layers.trained_in(errand.call.layers)]
    return torch.autograd.grad(y, inputs, dy, create_graph=True, allow_unused=True)


def output_of(errand: Errand, receipt: Receipt, x: torch.Tensor) -> Any:
    """Return the output of an errand, with its graph."""
    return _Send.apply(errand, receipt.pending, x, receipt.token)


class Promise(torch.Tensor):
    """The output of a layer inside a stage. This peer computes it if the model does more than pass it on."""

    keep: Callable[[], torch.Tensor]
    _like: torch.Tensor

    @classmethod
    def of(cls, like: torch.Tensor, keep: Callable[[], torch.Tensor]) -> Promise:
        """Return a promise of what a function returns."""
        values = like.new_full((), torch.nan).expand(like.shape)
        promise: Promise = torch.Tensor._make_subclass(cls, values, True)  # type: ignore[assignment]
        with _TORCH._C.DisableTorchFunctionSubclass():
            promise.register_hook(_refuse)
        promise.keep = keep
        promise._like = like
        return promise

    @classmethod
    def __torch_function__(cls, function: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if function in _DESCRIBING:
            return function(args[0]._like, *args[1:], **kwargs or {})
        both = args, kwargs or {}
        args, kwargs = trees.rebuild(both, map(kept, trees.leaves_of(both)))
        return function(*args, **kwargs)


def kept(value: Any) -> Any:
    """Return the tensor of a promise, and anything else as it is."""
    return value.keep() if type(value) is Promise else value


_DESCRIBING = [_TORCH.Tensor.size, *(getattr(torch.Tensor, name).__get__ for name in ("shape", "dtype", "device"))]


def _refuse(_: torch.Tensor) -> None:
    """An autograd.Function is the only code that sees a promise itself."""
    raise Refused("model", "the model has an autograd.Function between two layers: set train.pool=never")
