"""Decides which calls the peers divide. Each peer decides alone, so no decision here depends on a time or a peer."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Hashable
from functools import partial
from typing import Any

import torch

from .._clock.overhead import overhead
from .._hooks import calls
from .._session import verification
from .._summing.traces import is_batch_norm
from . import effects, trees, trial
from .site import Site
from .timers import Timer

ATTEMPTS = 2  # to observe a call without effects; the first may fill a cache
TRIALS = 8  # that may be inconclusive
FIRST_REPETITION, REPETITION_FACTOR = 64, 4  # of a trial, in steps
TIMED = {16**i for i in range(1, 8)}  # steps besides the first with a call, which may include a warm-up
MISFITS = 3  # calls in a row whose pieces do not fit together
MAX_SIGNATURES = 32  # of one module
# The tensors of a call travel if they have at most SMALL bytes, or a byte for each of the module's weights, which is
# what its gradient needs in 8 bits, or one for ACTIVATIONS that its layers compute.
SMALL = 1 << 18
ACTIVATIONS = 32
LARGE = "its outputs are too large to send"


class Verdict:
    """What is known about the calls with one signature."""

    def __init__(self) -> None:
        self.finding: trial.Finding | None = None  # while they can be divided
        self.why = ""  # they never will be
        self.deferred: set[int] = set()  # the places of the outputs that travel only if the script uses them
        self.grain = 1  # the fewest rows in a piece
        self.returns: int | None = None  # see Observation
        self.forward = Timer()
        self.backward = Timer()
        self._attempts = 0
        self._calls = 0
        self._step = 0  # of the last of those; a call that only some peers make must not change what follows
        self._first_step: int | None = None
        self._misfits = 0
        self._last_misfit = 0  # the call
        self._labels = 0
        self._next_trial = FIRST_REPETITION
        self._last_use = -2  # the call of which the script has last used a deferred output
        self._last_step = -2
        self._streak = 0  # the consecutive steps with such a call

    @property
    def is_open(self) -> bool:
        """Whether the next call must be observed."""
        return self.finding is None and not self.why

    @property
    def is_timed(self) -> bool:
        """Whether the current call stays whole, to show the time of one machine."""
        return (self._step == self._first_step or self._step in TIMED) and not verification.is_wanted()

    def is_regular(self, step: int) -> bool:
        """Count a call without gradients, and report whether the last step had one too, unlike an evaluation."""
        if step != self._last_step:
            self._streak = self._streak + 1 if step == self._last_step + 1 else 1
            self._last_step = step
        return self._streak > 1

    def next_label(self) -> str:
        """Return a new label for the random numbers of a call outside any step."""
        self._labels += 1
        return f"call {self._labels}"

    def reject(self, why: str) -> None:
        """Keep all further calls whole."""
        self.finding = None
        self.why = why

    def note_use(self) -> None:
        """Note that the script has used a deferred output. It may do so now and then, as for a log."""
        if self._last_use == self._calls - 1:
            self.reject(LARGE)
        self._last_use = self._calls

    def note_unfit(self) -> None:
        """Note that the current call has to be made whole after all."""
        self._misfits = self._misfits + 1 if self._last_misfit == self._calls - 1 else 1
        self._last_misfit = self._calls
        if self._misfits >= MISFITS:
            self.reject("it fails on its pieces, or their outputs do not fit together")

    def count(self, site: Site, step: int) -> None:
        """Count a call that is about to be divided, and now and then repeat the trial."""
        if self.finding is None:
            return
        self._calls += 1
        self._step = step
        self._first_step = step if self._first_step is None else self._first_step
        if step - self._first_step >= self._next_trial:
            self._next_trial *= REPETITION_FACTOR
            try:
                trial.conduct(site)
            except trial.Inconclusive:
                pass
            except trial.Failed as failure:
                self.reject(str(failure))

    def observe(self, site: Site, args: tuple[Any, ...], options: dict[str, Any], run: Callable[[], Any]) -> Any:
        """Make a call whole, judge it, and return its output."""
        if why := effects.obstacle_of(site):
            self.reject(why)
            return run()
        self._attempts += 1
        before = site.random_numbers()
        with overhead, calls.eagerly():
            site.keep()
            seen = effects.observe(site, args, options, partial(_as_script, run))
            if seen.effect == effects.ARGUMENTS or seen.effect and self._attempts >= ATTEMPTS:
                self.reject(seen.effect)
            elif not seen.effect:
                self._judge(site, seen, has_drawn=not all(map(torch.equal, before, site.random_numbers())))
        if self.finding is not None:  # as after any later call
            site.set_random_numbers(before)
        return seen.output

    def _judge(self, site: Site, seen: effects.Observation, has_drawn: bool) -> None:
        normalises = any(is_batch_norm(layer) and layer.training for layer in site.layers)
        if not site.learns and (has_drawn or normalises):  # a checkpoint may repeat it whole
            self.reject("it has no gradient, and is in training mode")
            return
        try:
            finding = trial.conduct(site, None if has_drawn or normalises else trees.leaves_of(seen.output))
            self.deferred = _deferred(site, finding, trees.leaves_of(seen.output))
        except trial.Failed as failure:
            if not isinstance(failure, trial.Inconclusive) or self._attempts >= TRIALS:
                self.reject(str(failure))
            return
        self.finding = finding
        self.grain = 2 if normalises else 1
        self.returns = seen.returns


def _as_script(run: Callable[[], Any]) -> Any:
    with overhead.except_for():
        return run()


def _deferred(site: Site, finding: trial.Finding, leaves: list[Any]) -> set[int]:
    """Return the places of the largest outputs, as far as they must stay behind for the others to travel."""
    if len(leaves) != len(trees.leaves_of(finding.template)):
        raise trial.Failed(trial.RELATED)
    weights = sum(p.numel() for p in site.parameters)
    room = max(SMALL, weights, finding.activations * site.rows // ACTIVATIONS)
    room -= sum(site.leaves[i].numel() * _width(site.leaves[i]) for i in site.sources)  # their gradients
    deferred = set()
    for rule in sorted(finding.rules, key=lambda rule: int(leaves[rule.place].numel())):
        room -= leaves[rule.place].numel() * _width(leaves[rule.place])
        if room < 0:
            deferred.add(rule.place)
    useful = [rule for rule in finding.rules if (rule.has_gradient if site.learns else rule.dtype.is_floating_point)]
    if all(rule.place in deferred for rule in useful or finding.rules):
        raise trial.Failed(LARGE)
    return deferred


def _width(tensor: Any) -> int:
    """Return the bytes of a value at any peer, whose precision may differ."""
    return max(int(tensor.element_size()), 4)


def _rejected(why: str) -> Verdict:
    verdict = Verdict()
    verdict.reject(why)
    return verdict


class Verdicts:
    """The verdicts on all modules that still exist."""

    def __init__(self) -> None:
        self._modules: dict[int, tuple[weakref.ref[Any], dict[Hashable, Verdict]]] = {}

    def of(self, site: Site) -> Verdict:
        """Return the verdict on a call."""
        if not site.is_understood:
            return _rejected("one of its arguments is neither a tensor nor a number, nor a container of those")
        if site.rows < 2:
            return _rejected("its first tensor has only one row")
        key = id(site.module)
        if key not in self._modules:
            self._modules[key] = weakref.ref(site.module, lambda _: self._modules.pop(key, None)), {}
        _, known = self._modules[key]
        signature = site.signature()
        if signature not in known and len(known) >= MAX_SIGNATURES:
            return _rejected("its arguments or its layers change all the time")
        if signature not in known:
            known[signature] = Verdict()
        return known[signature]
