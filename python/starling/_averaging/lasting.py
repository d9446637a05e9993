"""Checks that a step starts from the parameters that a mix has left.

An optimizer with master weights that Copies has not found overwrites them, and its peer trains alone. The steps
themselves do not show that, because training on a peer's own data also moves the model back after each mix. So one of
the first mixes gets a small pattern added to a few elements. The next step must keep it, and then it is removed.

All decisions are tensors. No step waits for a device, and the ranks of a process group change their replicas alike.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Any

import torch

from .._checks.watch import sampled
from .._devices.late import Late
from ..link import Refused

log = logging.getLogger("starling")

TENSORS = 8  # that are checked
LOSSES = 3  # lost patterns that prove the fault, unless one was kept
# The mixes after which a step is measured. The later ones are for steps that are at first too small for their type.
MIXES = {first + i for first in (1, 16, 64, 256) for i in range(LOSSES + 1)}
MIN_MOVED = 8  # elements that a step must move, so that a pattern can be told from it
SIZE = 4  # of a pattern, relative to the step before
MAX_NOISE = 0.125  # standard error of the share of a pattern that remains
MAX_LOST = 0.25  # remaining share up to which a pattern is lost

WAY = (
    "if the optimizer has master weights, give it to mesh.state.add; if starling still does not find them, train the "
    "model's own parameters with torch.autocast"
)


class Lasting:
    """The check for one model."""

    def __init__(self, parameters: Mapping[str, Any], late: Late) -> None:
        """parameters holds the averaged ones, by name."""
        large = [(name, p) for name, p in parameters.items() if p.numel() >= MIN_MOVED]
        self._probes = [_Probe(name, p) for name, p in large[:: len(large) // TENSORS + 1]]
        self._late = late
        self._mixes = 0
        self.measuring = False  # the model may have patterns

    def after_mix(self) -> bool:
        """Add the patterns if they are due, and report whether they were."""
        self._mixes += 1
        self.measuring = self._mixes in MIXES
        for probe in self._probes if self.measuring else ():
            probe.begin(self._mixes, with_pattern=self._mixes - 1 in MIXES)
        return self.measuring

    def before_turn(self) -> bool:
        """Remove the patterns, if there are any, and report whether there were."""
        measuring, self.measuring = self.measuring, False
        for probe in self._probes if measuring else ():
            self._late.tensor(probe, probe.end(), probe.judge)
        return measuring

    def check(self, optimized: bool) -> None:
        """Refuse an optimizer that undoes the mixes. optimized says that the steps are known to be an optimizer's.

        A script may also compute parameters anew on purpose, by least squares for example. That gets a warning.
        """
        undone = [probe for probe in self._probes if probe.undone]
        if not undone:
            return
        name, most, self._probes = undone[0].name, 2 * len(undone) > len(self._probes), []
        if most and (optimized or undone[0].parameter.grad is not None):
            raise Refused("model", f'each step overwrites the average of "{name}", so this peer trains alone: {WAY}')
        log.warning('each step overwrites the average of "%s", so each peer keeps its own: %s', name, WAY)


class _Probe:
    """The sampled elements of one parameter."""

    def __init__(self, name: str, parameter: Any) -> None:
        self.name, self.parameter, self.undone = name, parameter, False
        self._mixed: Any = None  # the elements without the pattern
        self._pattern: Any = None
        self._step: Any = None  # their last change
        self._losses: Any = None  # negative once a step has kept a pattern

    def begin(self, mix: int, with_pattern: bool) -> None:
        """Note the elements, and add a pattern to those that the last step has moved."""
        now = sampled(self.parameter)
        self._mixed = now.to(torch.promote_types(now.dtype, torch.float32), copy=True)
        if self._losses is None or self._losses.device != now.device:
            self._losses, self._step = torch.zeros((), dtype=torch.int64, device=now.device), None
        if with_pattern and self._step is not None:
            moved, i = self._step != 0, torch.arange(len(now), dtype=torch.float32, device=now.device)
            size = SIZE * (self._step.square().sum() / moved.sum()).sqrt()
            wanted = moved & (moved.sum() >= MIN_MOVED) & (self._losses >= 0) & size.isfinite()
            signs = (i + mix).square().sin().sign()
            now.copy_(torch.where(wanted, (now + size * signs).to(now.dtype), now))
        self._pattern = (now - self._mixed).nan_to_num(0, 0, 0)

    def end(self) -> Any:
        """Remove the pattern if it is still there, and return the number of patterns that were lost."""
        now = sampled(self.parameter)
        change, pattern = now.to(self._mixed) - self._mixed, self._pattern
        norm = pattern.square().sum()
        share = (change * pattern).sum() / norm  # not a number if there is no pattern
        noise = ((change - share * pattern) * pattern).norm() / norm
        present = ((share - 1).abs() < 0.5) & (noise < 0.5)
        self._step = change - present * pattern
        now.sub_((present * pattern).to(now))
        kept = present & ((self._step != 0).sum() >= MIN_MOVED)  # and there was a step
        lost = (share.abs() < MAX_LOST) & (noise < MAX_NOISE)
        self._losses = (self._losses + lost).masked_fill(kept, -1)
        return self._losses

    def judge(self, losses: Any) -> None:
        """Take the result of end, once it is on the host."""
        self.undone = int(losses) >= LOSSES
