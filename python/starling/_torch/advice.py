"""Warns of averaged buffers that do not suit averaging."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import nn

from .._devices.transfers import Transfers
from .policies import is_plain
from .pretrained import plain_name

log = logging.getLogger("starling")

OVERWRITES = 8  # consecutive steps that must overwrite a buffer
LAYERS = 4  # of BatchNorm that are watched
WINDOW = 100  # steps
MIN_MIXES = 5  # in a window; fewer would measure how the models differ
MAX_SKEW = 0.15  # standard deviations between the means of this peer's data and of all peers' data


class Overwrites:
    """Finds a queue or a recurrent state: the first steps replace its elements, whereas they move an average."""

    def __init__(self, read: Callable[[int], torch.Tensor], names: Mapping[int, str]) -> None:
        """names holds the buffers to watch, by their indexes for read."""
        self._read, self._names = read, dict(names)
        self._before: dict[int, torch.Tensor] = {}
        self._steps = 0

    def before_turn(self) -> None:
        """Clear the buffers that the step has not overwritten."""
        for i, before in self._before.items():
            now: Any = self._read(i).float()
            change = now - before.to(now.device)  # the script may have moved the model
            if not change.norm() > 0.5 * now[change != 0].norm():
                del self._names[i]
        self._steps, self._before = self._steps + bool(self._before), {}
        while self._steps == OVERWRITES and self._names:
            name = self._names.popitem()[1]
            log.warning(
                'each step overwrites the buffer "%s", as in a queue of samples, but peers average it: '
                'pass policies={"%s": "keep"} on all peers, and start anew with --fresh', name, name,
            )  # fmt: skip

    def after_turn(self) -> None:
        """Remember the buffers."""
        self._before = {i: self._read(i).to(torch.float32, copy=True) for i in self._names}


class BatchNormSkew:
    """Measures how far the batch means of this peer are from the shared running means.

    Each step moves a running mean by the momentum times that distance, and the mixes move it back.
    """

    def __init__(self, module: nn.Module, transfers: Transfers) -> None:
        self._transfers = transfers
        layers: list[Any] = [
            (plain_name(name + ".").rstrip("."), m)
            for name, m in module.named_modules()
            if isinstance(m, nn.modules.batchnorm._BatchNorm) and is_plain(m.running_mean) and m.momentum
        ]
        self._layers = dict(layers[:: len(layers) // LAYERS + 1])
        self._before: dict[str, Any] = {}
        self._shifts: dict[str, Any] = {}  # sums of the mixes' changes
        self._mixes: dict[str, Any] = {}
        self._steps = 0
        self._skewed: set[str] = set()  # in the previous window

    def before_turn(self) -> None:
        """Remember the running means."""
        self._steps += 1
        self._before = {name: m.running_mean.clone() for name, m in self._layers.items() if m.training}

    def after_turn(self, changed: bool) -> None:
        """Add what a mix has changed, and warn once if two windows in a row were skewed."""
        for name, before in self._before.items() if changed else ():
            shift = (self._layers[name].running_mean - before).float()
            self._shifts[name] = _add(shift, self._shifts.get(name))
            self._mixes[name] = _add(shift.any().float(), self._mixes.get(name))
        self._before = {}
        if not self._steps or self._steps % WINDOW:
            return
        if names := list(self._mixes):
            figures = [torch.stack([self._mixes[name], self._skew(name)]) for name in names]
            together = torch.stack([t.to(figures[0].device) for t in figures])
            self._transfers.defer(self, together, lambda host: self._judge(dict(zip(names, host.tolist()))))

    def _judge(self, figures: Mapping[str, list[float]]) -> None:
        """End the window. figures holds the number of mixes and the skew of each layer."""
        skews = {name: skew for name, (mixes, skew) in figures.items() if mixes >= MIN_MIXES}
        if not skews:  # extend the window, as for the rare exchanges of a large model
            return
        skewed = {name for name, skew in skews.items() if skew > MAX_SKEW}
        if lasting := skewed & self._skewed:
            name, self._layers = max(lasting, key=skews.__getitem__), {}
            log.warning(
                'the data of the peers differ too much for BatchNorm: in layer "%s", the mean of the batches here is '
                "%.2f standard deviations from the shared one, so the model is evaluated with other statistics than it "
                "is trained with: use GroupNorm or LayerNorm, or keep pretrained BatchNorm layers in eval mode",
                name, skews[name],
            )  # fmt: skip
        self._skewed, self._shifts, self._mixes, self._steps = skewed, {}, {}, 0

    def _skew(self, name: str) -> Any:
        layer = self._layers[name]
        # Between rare mixes the running mean covers the whole distance, and each mix undoes that once.
        distance = self._shifts[name] / self._mixes[name].clamp(max=layer.momentum * self._steps)
        return (distance.square() / (layer.running_var.to(distance.device) + layer.eps)).mean().sqrt().float()


def _add(now: torch.Tensor, earlier: torch.Tensor | None) -> torch.Tensor:
    """Add an earlier sum, which is on another device if the script has moved the model since."""
    return now if earlier is None else now + earlier.to(now.device)
