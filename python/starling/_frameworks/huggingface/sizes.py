"""Gives the steps of all peers' Trainers the same rows, whatever their devices and their memory."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, ClassVar

from ..._agent import board
from ..._hooks.trainer import restartable
from ..._refusal import refuse
from ..._summing import ranks
from ...mesh import Mesh

MAX_ROWS = 1 << 20  # in the note of another peer

_trainings = itertools.count()


def generates(args: Any) -> bool:
    """Report whether a trainer generates groups of completions, whose size depends on its batch."""
    return any(hasattr(args, name) for name in ("steps_per_generation", "num_generations"))


def divides_batch(trainer: Any) -> bool:
    """Report whether each process of a trainer has other samples, as far as its configuration tells."""
    return bool(getattr(getattr(trainer.accelerator, "parallelism_config", None), "non_data_parallel_size", 1) == 1)


def step_rows(trainer: Any) -> int:
    """Return the rows of a step on all devices of this peer."""
    return int(trainer._train_batch_size * trainer.args.gradient_accumulation_steps * ranks.count())


class _ResizedError(Exception):
    """The batch has changed after the Trainer has computed its steps and its schedule."""


class Agreement:
    """Makes one training take the batch of the speaker, if that has another number of devices.

    Peers can talk only once they have joined. The Trainer then begins again, as it does for auto_find_batch_size.
    """

    is_alike: ClassVar[bool] = False  # the speaker has as many devices, so a later training need not wait for it

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._key = f"devices/{next(_trainings)}"
        self._is_due = False  # the Trainer can begin again, and has not yet

    @contextmanager
    def training(self) -> Iterator[None]:
        """Surround the call of train."""
        trainer = self._trainer
        with restartable(trainer, self._loop) as is_patched:
            self._is_due = is_patched and board.exists() and not generates(trainer.args) and divides_batch(trainer)
            yield

    def after_joining(self) -> None:
        """Leave the Trainer's loop if the batch must change."""
        is_due, self._is_due = self._is_due, False
        if is_due and not Agreement.is_alike and _take_batch_of_speaker(self._trainer, self._key):
            raise _ResizedError

    def _loop(self, original: Callable[..., Any], batch_size: Any = None, **options: Any) -> Any:
        trainer = self._trainer
        with suppress(_ResizedError):
            return original(batch_size, **options)
        _restore_seeds()
        if trainer.is_deepspeed_enabled:  # its engine has the schedule
            trainer.model_wrapped = trainer.model
            _configure_deepspeed(trainer)
        return original(trainer._train_batch_size, **options)


def _configure_deepspeed(trainer: Any) -> None:
    args, config = trainer.args, trainer.accelerator.state.deepspeed_plugin.deepspeed_config
    config["train_micro_batch_size_per_gpu"] = args.per_device_train_batch_size
    config["gradient_accumulation_steps"] = args.gradient_accumulation_steps
    config["train_batch_size"] = step_rows(trainer)


def _take_batch_of_speaker(trainer: Any, key: str) -> bool:
    """Report whether that has changed the batch."""
    own, devices = step_rows(trainer), ranks.count() * max(trainer.args.n_gpu, 1)
    note: Any = ranks.from_first(partial(board.agree, key, [devices, own]))
    is_valid = isinstance(note, list) and len(note) == 2 and all(type(n) is int and 0 < n < MAX_ROWS for n in note)
    Agreement.is_alike = not is_valid or note[0] == devices
    rows: int = own if Agreement.is_alike else note[1]
    if rows % devices:
        refuse(
            f"the run's batch has {rows} rows, as on its first host, and the {devices} devices of this one cannot "
            "divide that: choose another batch size, or start one process for each GPU with --peers gpus"
        )
    if ranks.own() == 0 and is_valid and rows == note[1]:
        print(f"starling: the run's batch has {rows} rows, as on its first host", file=sys.stderr)
    if rows != own:
        _divide(trainer, rows)
    return rows != own


def keeping_rows(trainer: Any) -> Callable[..., Any]:
    """Return a wrapper of get_train_dataloader. When auto_find_batch_size shrinks a micro-batch, a step gets more."""
    rows = step_rows(trainer)

    def create(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        if step_rows(trainer) != rows:
            _restore_seeds()
            _divide(trainer, rows)
        return original(*args, **options)

    return create


def _restore_seeds() -> None:
    """Prepare for a new loader, whose sampler takes its seed from the global generator."""
    if Mesh.current is not None:
        Mesh.current.session.generators.restore()


def _divide(trainer: Any, rows: int) -> None:
    """Give a step some rows, in the largest equal micro-batches that do not exceed the current ones."""
    args = trainer.args
    gpus = max(args.n_gpu, 1)  # of one process
    per_device = rows // (ranks.count() * gpus)
    size = next(size for size in range(max(trainer._train_batch_size // gpus, 1), 0, -1) if per_device % size == 0)
    args.per_device_train_batch_size = size
    args.gradient_accumulation_steps = per_device // size
    trainer._train_batch_size = size * gpus
