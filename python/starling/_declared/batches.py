"""Decides which batches of a script's loaders are divided, and to which of them a backward pass belongs.

A batch is divided only if the script is expected to train on it. If that proves wrong at the start of a pass, a later
batch has the rows that were left out, so an evaluation sees all.
"""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

import torch

from .._clock.overhead import overhead
from .._hooks.fetching import Draw, Guess
from .._session import verification
from .._session.generators import global_states
from .order import Order
from .passes import MAX_AHEAD, UNCUT, Pass, Portion, Start, whole
from .skips import Skips
from .steps import Steps


class Batches:
    """The loaders of one process."""

    def __init__(self, prepare: Callable[[], Steps | None]) -> None:
        """prepare is called before each batch that may be for training, and returns the steps once there are any."""
        self.order = Order()
        self.skips = Skips()
        self.current: Pass | None = None  # of the last backward pass
        self.is_ambiguous = False  # several loaders were being read before that
        self._prepare = prepare
        self._thread: int | None = None  # that trains; only it may touch the model
        self._ahead: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()  # by loader for training
        self._evaluated: weakref.WeakSet[Any] = weakref.WeakSet()  # those of them that it also reads without training
        self._asked: list[Pass] = []  # for a batch, since the last backward pass
        self._steps: Steps | None = None  # at the last batch that may have been for training
        self._asked_at = 0  # see time_since_asked
        self._cut = UNCUT  # of the last batch for training
        self._first_divided: Callable[[], Any] | None = None  # returns a tensor of that batch while it exists

    @property
    def has_trained(self) -> bool:
        """Whether an optimizer step has followed a batch."""
        return bool(self._ahead)

    def next(self, this: Pass, draw: Callable[[bool], Draw]) -> Any:
        """Return what an iterator yields next."""
        may_train = torch.is_grad_enabled()
        this.thread = threading.get_ident()
        joined = self._prepare() if may_train and self._thread in (None, this.thread) else None
        steps = joined if joined and self._is_expected_to_train(this, joined) else None
        if may_train:
            self._steps = joined
            if this not in self._asked:
                self._asked.append(this)
        self._asked_at = overhead.script_time()
        try:
            drawn = draw(self.order.is_repeatable and not verification.compares())
        except StopIteration:
            return self._end(this, steps)
        if this.loader.num_workers:
            self._asked_at = overhead.script_time()
        portion = whole(drawn.size)
        if steps and drawn.size and drawn.has_samples:
            with overhead:
                self.order.note(drawn)
                own = steps.portion(drawn.size, self._ahead[this.loader] > 0)
            self._cut = own.cut
            portion = own if self.skips.admits(own) else portion
            if drawn.collated and portion.rows not in drawn.collated:  # a slow step would change the portions again
                steps.discard_time()
        elif may_train and not joined and not this.portions:
            this.start = Start(this.loader, global_states(), drawn.size, drawn.indexes or [])
        this.portions.append(portion)
        this.collate = drawn.collate
        if this.withheld and not steps:
            return drawn.collate([*this.take_withheld(), *drawn.read(portion.rows)])
        if not this.trains and portion.is_divided:
            this.withheld.append(partial(drawn.read, [row for row in range(drawn.size) if row not in portion.rows]))
        batch = drawn.batch(portion.rows)
        if steps and portion.is_common:
            steps.note_whole(batch, self.order.fields)
        if portion.is_divided and self._first_divided is None:
            tensor = _first_tensor(batch)
            self._first_divided = (lambda: None) if tensor is None else weakref.ref(tensor)
        return batch

    def holds(self) -> dict[str, Any]:
        """Return fields for the offer. A batch that is divided for a later step never gets its other rows."""
        keeps = self._first_divided is None or self._first_divided() is not None  # as itertools.cycle does
        return {"times_whole": True, "ahead": max(self._ahead.values(), default=0), "keeps": keeps}

    def guess(self, this: Pass) -> Guess | None:
        """Return what a worker should collate of a later batch. A wrong guess costs only time.

        None keeps that batch whole, so all peers must agree on it: it may depend only on what their scripts have done.
        """
        is_evaluation = not this.trains and len(this.portions) > self._ahead.get(this.loader, MAX_AHEAD)
        if is_evaluation and this.loader not in self._ahead:
            return None
        if verification.compares():  # it looks for random numbers in this process
            return _collate_nothing
        if self._steps is None or is_evaluation:
            return UNCUT.collate
        trains = this.trains or torch.is_grad_enabled() and self._steps.is_in_training_mode()
        return (self._cut if trains else UNCUT).collate

    def differentiate(self) -> Portion:
        """Return the portion to which a backward pass belongs."""
        asked, self._asked = [each for each in self._asked if each.portions], []
        if asked:
            self.is_ambiguous = sum(each.is_running for each in asked) > 1
            self.current = max(reversed(asked), key=lambda each: (each.is_running, each.trains))
        if self.current is None:
            return whole(0)
        portion = self.current.differentiate(self._ahead.get(self.current.loader))
        if not self.has_trained:  # a loop may read all batches of a step at once
            self.skips.allow(1)
        self.skips.differentiate(portion, self.current.ahead)
        return portion

    @property
    def is_fresh(self) -> bool:
        """Whether the script has asked for a batch since the last backward pass."""
        return bool(self._asked)

    def confirm(self) -> bool:
        """Note that an optimizer has stepped, and report whether its thread has read the batch.

        A backward pass alone may belong to an evaluation, as of robustness.
        """
        if self.current is None or self.is_ambiguous:
            return True
        self._thread = threading.get_ident()
        self._ahead.setdefault(self.current.loader, self.current.ahead)
        return self.current.thread == self._thread

    def time_since_asked(self) -> int:
        """Return the script's time for the latest batch so far, without that of workers, who read all rows anyway."""
        return overhead.script_time() - self._asked_at if self._asked_at else 0

    def _is_expected_to_train(self, this: Pass, steps: Steps) -> bool:
        if this.loader not in self._ahead:
            return False
        if this.trains:
            return True
        if len(this.portions) > self._ahead[this.loader]:  # the first batch has had no backward pass
            self._evaluated.add(this.loader)
        return this.loader not in self._evaluated and steps.is_in_training_mode()

    def _end(self, this: Pass, steps: Steps | None) -> Any:
        """Return the rows that a pass still owes, or end it."""
        if this.withheld and not steps:
            return this.collate(this.take_withheld())
        was_running, this.has_ended = not this.has_ended, True
        if steps and was_running and self._ahead[this.loader]:  # its last batch is yet to be trained
            steps.begin()
        elif steps:
            steps.end_pass()
        raise StopIteration


def _collate_nothing(*_: Any) -> dict[range, Any]:
    return {}


def _first_tensor(batch: Any) -> Any:
    if isinstance(batch, Mapping):
        batch = list(batch.values())
    if isinstance(batch, (list, tuple)):
        return next((tensor for tensor in map(_first_tensor, batch) if tensor is not None), None)
    return batch if isinstance(batch, torch.Tensor) else None


class Reader:
    """Passes the calls of one iterator on."""

    def __init__(self, batches: Batches, loader: Any) -> None:
        self._batches = batches
        self._pass = Pass(loader)

    def restart(self) -> None:
        self.leave()
        self._pass = Pass(self._pass.loader)

    def leave(self) -> None:
        self._pass.is_left = True

    def drawing(self) -> AbstractContextManager[None]:
        return self._batches.order.drawing()

    def guess(self) -> Guess | None:
        return self._batches.guess(self._pass)

    def next(self, draw: Callable[[bool], Draw]) -> Any:
        return self._batches.next(self._pass, draw)
