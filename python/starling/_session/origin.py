"""Tells the user if a host has loaded other initial weights than the first host, whose model the run trains."""

from __future__ import annotations

import logging
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from .._checks.watch import ModuleWatch, Watch, sample
from .generators import SEEDS

log = logging.getLogger("starling")

SAMPLED_TENSORS = 32
# Distances, as shares of the weights' length. A script under --loss joins after a step, with its own dropout.
OF_ROUNDING, OF_ONE_STEP = 0.01, 0.2


class Origin:
    """The change of a script's weights when it joins. Without the seeds of starling run, a change is normal."""

    def __init__(self, watch: Watch) -> None:
        self._watch = watch
        self._distance = 0.0

    @contextmanager
    def joining(self) -> Iterator[None]:
        """Let the caller take the run's weights."""
        before = self._sample() if SEEDS in sys.modules and isinstance(self._watch, ModuleWatch) else []
        yield
        if length := sum(float(each @ each) for each in before):
            gaps = (now - each for now, each in zip(self._sample(), before))
            self._distance = (sum(float(gap @ gap) for gap in gaps) / length) ** 0.5

    def begin_run(self, has_stepped: bool) -> None:
        """Warn, once, if the weights with which the run begins are not the script's."""
        distance, self._distance = self._distance, 0.0
        if distance > (OF_ONE_STEP if has_stepped else OF_ROUNDING):
            log.warning(
                "this host's initial weights differ from the run's by %.0f %%, and were replaced; the run trains those "
                "of its first host, so check that all hosts have the same revision of the model",
                100 * distance,
            )

    def _sample(self) -> list[Any]:
        tensors = self._watch.tensors()
        return [sample(t).cpu().double().nan_to_num() for t in tensors[:: len(tensors) // SAMPLED_TENSORS + 1]]
