"""One module's part in the pool: its offers to the agent, its resident layers, and its figures."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from contextlib import ExitStack
from statistics import fmean, median_low
from typing import Any

import torch
from torch import nn

from .._layers.room import Room
from .._layers.turns import turns
from .._layers.window import window
from .._summing import codes
from .._summing.batch import Layout
from .._summing.pooling import NoPool
from .._summing.traces import age_of
from ..link import Refused
from . import layers
from .errands import Tally, Terms
from .messages import Connection
from .routing import Hop, Route, Work
from .stage import Stage
from .trials import Verdicts

log = logging.getLogger("starling")
_TORCH: Any = torch  # the stubs of old versions lack what this module needs

WINDOW = 32  # pieces from which a peer takes the size and the pace of a call
JUDGED = 5  # pieces whose times it compares


class Finder:
    """Finds the layers of a module. It costs nothing as long as the process has read none."""

    def __init__(self, module: nn.Module) -> None:
        self.found = NoPool()
        self._module = module
        self._read = 0  # window.bytes when it has last looked

    def __call__(self) -> NoPool:
        """Return the module's part in the pool."""
        if not isinstance(self.found, Pool) and self._read != window.bytes:
            self._read = window.bytes
            self.found = Pool(own) if (own := layers.find(self._module)) else self.found
        return self.found


class Pool(NoPool):
    """The part of a peer that has absent layers."""

    def __init__(self, own: layers.Layers) -> None:
        self._layers = own
        self._stage = Stage(own)
        self._room = Room([layer.block for layer in own.all], own.device)
        self._link: Connection | None = None
        self._route = Route()
        self._terms = Terms("", 0, codes.EXACT)
        self._layout = Layout(1, 1)
        self._step = ExitStack()  # ends what belongs to the open step
        self._age = 0
        self._verdicts = Verdicts()
        self._tally = Tally()
        self._sizes: deque[int] = deque(maxlen=WINDOW)
        self._paces: deque[float] = deque(maxlen=WINDOW)
        self._alone: deque[int] = deque(maxlen=JUDGED)  # nanoseconds of pieces without errands
        self._pooled: deque[int] = deque(maxlen=JUDGED)  # and of the others
        self._has_had_help = False  # in the open step
        self._declines = False
        self._complaints: set[str] = set()
        self._began = time.perf_counter_ns()
        self._lent_before = turns.lent
        self._computed = 0  # nanoseconds of its own passes
        self._work_began = 0  # by _computing_time

    def begin_step(self, agent: str, step: int, layout: Layout) -> None:
        self.end_step()
        self._terms = self._terms._replace(agent=agent, step=step)
        self._layout = layout
        self._tally.late.clear()
        self._has_had_help = False
        if (age := age_of(step)) != self._age:
            self._age = age
            self._verdicts = Verdicts()
            self._declines = False
            self._pooled.clear()
        self._stage.begin_step(step)
        self._step.callback(self._stage.end_step)
        self._follow(self._offer())
        turns.script = threading.get_ident()
        self._step.callback(setattr, turns, "script", None)
        # A device has one thread for all backward passes, in which two peers would wait for each other.
        if self._route.hops:
            self._step.enter_context(_TORCH.autograd.set_multithreading_enabled(False))

    def is_asking(self) -> bool:
        return bool(self._route.hops)

    def begin_work(self, bits: int) -> None:
        if self._stage.step is None:
            return
        self._terms = self._terms._replace(bits=max(bits, codes.LEVELS))
        for layer in self._layers.all:
            if self._route.hops or not layer.is_pure:
                layer.settle()
        while self._tally.changed:
            self._verdicts.forget(self._tally.changed.pop())
        self._work_began = self._computing_time()
        Work.current = Work(self._layers, self._route, self._terms, self._verdicts, self._tally)
        self._step.callback(Work.current.close)

    def end_work(self, nanoseconds: int) -> None:
        work, Work.current = Work.current, None
        if work is None or not work.size:
            return
        self._computed += self._computing_time() - self._work_began
        self._measure(work, nanoseconds)
        self._offer()  # all peers then have it when they begin the next step
        self._judge(work, nanoseconds / 1e9)
        work.close()

    def lone_time(self) -> int:
        return median_low(self._alone) * self._layout.micro_batches if self._has_had_help and self._alone else 0

    def end_step(self) -> None:
        self._step.close()

    def figures(self) -> dict[str, float]:
        """Return the figures whose names internal/layers has too, once the peer has had a route."""
        served = turns.lent - self._lent_before
        if not (self._route.hops or self._tally.calls or served):
            return {}
        elapsed = time.perf_counter_ns() - self._began
        return {
            "pool/first_layer": self._route.own.start,
            "pool/layers": len(self._route.own),
            "pool/asking_ratio": self._tally.waited / elapsed,
            "pool/serving_ratio": served / elapsed,
            "pool/computing_ratio": self._computed / elapsed,
            "pool/calls": self._tally.calls,
            "pool/backups": self._tally.backups,
        }

    def _computing_time(self) -> int:
        return turns.own_time() - self._tally.waited

    def _follow(self, route: Route) -> None:
        self._route = route
        try:
            self._room.keep(route.own)
        except Refused as error:  # a layer that leaves the device may need a file
            self._declines = True
            self._complain("this peer computes no layers for its neighbours", str(error))
        for index in route.own:
            self._layers.all[index].settle()

    def _measure(self, work: Work, nanoseconds: int) -> None:
        self._sizes.append(work.size)
        if work.pace:
            self._paces.append(work.pace)
        (self._pooled if work.has_errands else self._alone).append(nanoseconds)
        if len(self._pooled) == JUDGED and self._alone:
            self._declines |= median_low(self._pooled) > median_low(self._alone)
        self._has_had_help |= work.has_errands

    def _judge(self, work: Work, seconds: float) -> None:
        """Complete the trials. A holder may first have to finish a pass that takes as long as this peer's."""
        deadline = time.monotonic() + seconds + self._route.patience
        for trial in work.trials:
            trial.ask()
        for trial in work.trials:
            for attempt, problem in trial.outcomes(deadline):
                if self._verdicts.note(attempt, trial.call, problem):
                    span = f"layers {trial.call.layers[0].index} to {trial.call.layers[-1].index}"
                    self._complain(f"this peer reads {span} itself, because their holder has failed a trial", problem)

    def _complain(self, effect: str, cause: str) -> None:
        if effect not in self._complaints:
            self._complaints.add(effect)
            log.warning("%s: %s", effect, "".join(filter(str.isprintable, cause)))

    def _offer(self) -> Route:
        """Tell the agent what this peer has measured, and return its route. Without an agent there is none."""
        own, size = self._layers.all, fmean(self._sizes or [0])
        trained = fmean(sum(p.numel() for p in layer.usual.trained) for layer in own)
        offer = {
            "step": self._terms.step,
            "layers": len(own),
            "room": self._room.count(),
            "forward": median_low(self._paces or [0]) * size,
            "read": window.reading / max(window.bytes, 1) * self._room.largest / 1e9,
            "activation": size,
            "gradient": trained * self._terms.bits / 8 if self._sizes else 0,
            "calls": self._layout.parts if self._layout.splits else self._layout.micro_batches,
            "declines": self._declines,
        }
        try:
            return _route_of(self._ask(offer), size)
        except OSError:
            return Route()

    def _ask(self, offer: dict[str, Any]) -> dict[str, Any]:
        is_new = self._link is None or self._link.hung_up()
        if is_new:
            if self._link is not None:
                self._link.close()
            self._link = Connection.open(self._terms.agent)
        link: Any = self._link
        link.send("offer", offer=offer)
        body, _ = link.read_head()
        if is_new:
            self._stage.listen(self._terms.agent, link)
        return dict(body)


def _route_of(body: dict[str, Any], size: float) -> Route:
    def span(fields: dict[str, int]) -> range:
        return range(fields["first"], fields["first"] + fields["count"])

    hops = tuple(Hop(span(hop), hop["holders"]) for hop in body.get("hops", ()))
    return Route(span(body), hops, body["patience"], size)
