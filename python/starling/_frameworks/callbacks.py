"""What the callbacks for Hugging Face and Lightning have in common."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from numbers import Real
from typing import Any

import torch
from torch.utils import data

from .. import session
from .._agent.zero import saved_as
from .._data.sharding import IndexedView, StreamView, views_of
from .._hooks import samplers
from .._torch.buffers import is_unsaved, slots
from ..mesh import Mesh


def join(model: Any, optimizers: Sequence[Any], resumed: int, options: Mapping[str, Any]) -> Mesh:
    """Open a session for a trainer. resumed is the step of its own checkpoint if it has loaded one, and otherwise 0.

    If the peers have shared their batches, the later of that and the agent's checkpoint counts. Otherwise the trainer's
    does, except for the model of a peer with neighbours, which must not undo their progress.
    """
    parts = [saved_as(optimizer) for optimizer in optimizers] if resumed else []
    states = [part.state_dict() for part in parts]
    weights = [tensor.to("cpu", copy=True) for tensor in _trained(model)] if resumed else []
    mesh = session(model, **options)
    mesh.session.optimized = True
    mesh.state.add(**{f"optimizer {i + 1}" if i else "optimizer": each for i, each in enumerate(optimizers)})
    saved = mesh.session.training.saved_position()
    if resumed > (saved or 0):
        for part, state in zip(parts, states):
            part.load_state_dict(state)
        if saved is not None and not mesh.stopped:
            with mesh.session.training.overruled(resumed):
                _write(model, weights)
        else:
            mesh.session.training.counts.return_to(resumed)
            if len(mesh.data.shards) == mesh.data.of and not mesh.stopped:
                _write(model, weights)
    mesh.session.update_copies()  # master weights must have the values that the model has now
    return mesh


def _write(model: Any, weights: list[Any]) -> None:
    for tensor, saved in zip(_trained(model), weights):
        if tensor.shape == saved.shape:  # else the agent has restored a buffer that has grown since
            tensor.copy_(saved)


def is_paused(mesh: Mesh) -> bool:
    """Report whether the user has stopped a run that will continue from the state of the current step."""
    return mesh.session.stopped == "stopped" and mesh.session.clock.length > 0


def _trained(model: Any) -> Iterator[Any]:
    """Yield the tensors that training changes and a trainer's checkpoint holds."""
    buffers = [owner._buffers[key] for _, owner, key in slots(model) if not is_unsaved(owner, key)]
    for tensor in [*(p for p in model.parameters() if p.requires_grad), *buffers]:
        if 0 not in tensor.stride():  # an expanded constant cannot be written
            yield tensor.data.to_local() if hasattr(tensor, "to_local") else tensor.data


def has_finished(mesh: Mesh) -> bool:
    """Report, before the first step, whether a trainer that follows the run's clock is past its last one."""
    clock = mesh.session.clock
    return clock.length > 0 and (mesh.session.training.has_left or clock.nothing_left())


def skip(mesh: Mesh) -> None:
    """Give the agent its turn without counting a step."""
    mesh.push(steps=0)
    mesh.pull()


class Overflows:
    """Finds the steps that a gradient scaler has cancelled, after which it lowers its scale."""

    def __init__(self, scaler: Any, model: Any, mesh: Mesh) -> None:
        """scaler may be None."""
        self._scaler, self._late = scaler if mesh.active else None, mesh.session.late
        self._one = torch.ones((), device=next(model.parameters()).device) if self._scaler else None
        self._scale = self._scaler and self._scaler.scale(self._one)  # get_scale would wait for the device

    def skipped(self, known: bool) -> bool:
        """Report whether the step since the last call was cancelled, which the trainer may already know.

        If only a device knows, the result is False, and the mesh corrects its count later.
        """
        if not self._scaler:
            return known
        before, self._scale = self._scale, self._scaler.scale(self._one)
        return known or self._late.is_skipped(self._scale < before)


def report(mesh: Mesh, figures: Mapping[str, Any]) -> None:
    """Log the scalars among a trainer's figures. The loss is reported with its step instead."""
    scalars: dict[str, Any] = {
        name: value
        for name, value in figures.items()
        if name != "loss" and (isinstance(value, Real) or isinstance(value, torch.Tensor) and value.numel() == 1)
    }
    mesh.log(**scalars)


def separate(loader: Any, mesh: Mesh, epoch: int) -> bool:
    """Seed a loader's samplers for this peer, and report whether it has any that shuffle.

    The order depends only on the script's seed, the peer and the epoch, so that a resuming trainer skips the batches
    that it has trained.
    """
    return bool(mesh.peer) and samplers.reseed(loader, mesh.peer, epoch, mesh.seed, mesh.ranks)


def adopt_shares(loader: Any, skips: bool) -> bool:
    """Prepare the results of starling.shard in a loader, and report whether there are any.

    skips says that the trainer itself skips the batches that it has trained.
    """
    plain = any(isinstance(each, (data.RandomSampler, data.SequentialSampler)) for each in samplers.chain(loader))
    views = list(views_of(loader))
    for view in views:
        if isinstance(view, IndexedView):
            view._share.keep_length(reorder=plain, resume=not skips)
        elif isinstance(view, StreamView) and skips:
            view._share.rewind()
    return bool(views)
