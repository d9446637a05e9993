"""Judges the tensors that two peers have recorded. Each check raises Failed with the first fault that it finds.

The model has one part for each peer, and only that peer trains it. A tensor's change therefore has one source, and the
same steps on the CPU predict it.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any

import numpy as np

from .plan import PEERS, Records, Run, Values

# These bounds are shares of a change that training has made.
ROUNDING = {"float32": 0.02, "16-bit": 0.15}  # a GPU may multiply float32 values with 10 bits of precision
NOISE = 0.3  # what trickle may add by quantising
LEAST = 0.05  # what must arrive under trickle, whose mean shifts if an exchange times out
LEFT = 0.75  # of the distance between the peers, after the few exchanges that end a script under trickle


class SkippedError(Exception):
    """This version of PyTorch lacks what a check tests."""


class Failed(Exception):
    """A fault that a check has found."""


def training(run: Run, records: Records) -> None:
    """Before the first mix, each peer has what the same steps give on the CPU."""
    for peer in PEERS:
        got, want, start = records(peer, "trained"), records(peer, "reference"), records(peer, "start")
        for name, change in _changes(records):
            error = _norm(_linear(got, name) - _linear(want, name)) / _norm(change)
            if not error <= ROUNDING[run.kind]:
                raise Failed(f"{name} of peer {peer} differs from the CPU's by {error:.0%} of its change")
        _equal(records(peer, "joined"), start, f"of peer {peer} changed when it joined")


def mixing(run: Run, records: Records) -> None:
    """Each peer has its share of both changes and little else, also after further steps."""
    noise = NOISE if run.recipe == "trickle" else ROUNDING[run.kind]
    low, high = (LEAST, math.inf) if run.recipe == "trickle" else (0.5 - noise, 0.5 + noise)
    for when, record in ("after mixing", "mixed"), ("after further steps", "later"):
        for peer in PEERS:
            fits = list(_fits(records, peer, record))
            for name, share, _ in fits:
                if not low <= share <= high:
                    raise Failed(f"peer {peer} has {share:.0%} of what was learnt in {name} {when}")
            if not _norm([rest for _, _, rest in fits]) <= noise * _learnt(records):
                raise Failed(f"the model of peer {peer} is no average of the CPU's results {when}")
        if not _apart(records, record) <= noise * _learnt(records):
            raise Failed(f"the peers differ {when}")


def resuming(run: Run, records: Records) -> None:
    """A new process with a new agent has the model, optimizer state and step of the old one, on the device."""
    for peer in PEERS:
        _equal(records(peer, "resumed"), records(peer, "moved"), f"of peer {peer} was not restored")
        _equal(records(peer, "resumed-state"), records(peer, "moved-state"), f"of peer {peer} was not restored")


def ending(run: Run, records: Records) -> None:
    """The peers end with one model, after model.cpu() and at the end of the clock, and export it."""
    a, b = PEERS
    before, after = (_apart(records, at) for at in ("unmixed", "moved"))
    if not after <= (LEFT * before if run.recipe == "trickle" else 0):
        raise Failed(f"{after / before:.0%} of the peers' distance remains after model.cpu() and the final average")
    for record in "moved", "ended":
        for peer in PEERS:
            _equal(records(peer, f"{record}-export"), records(peer, record), f"differs in the export of peer {peer}")
    _equal(records(a, "ended"), records(b, "ended"), "differs between the peers at the end of the run")


def sharing(_run: Run, records: Records) -> None:
    """An unedited loop ends with the CPU's weights, and the device codes gradients as the CPU does."""
    for peer in PEERS:
        start, want, got = (records(peer, name) for name in ("start", "reference", "trained"))
        error = _norm([_norm(got[name] - want[name]) for name in want])
        if not error <= ROUNDING["float32"] * _norm([_norm(want[name] - start[name]) for name in want]):
            raise Failed(f"the shared steps of peer {peer} differ from the CPU's whole ones")
        for bits, share in records(peer, "codes").items():
            if not share <= ROUNDING["float32"]:
                raise Failed(f"a gradient in {bits} bits differs from the CPU's by {share:.0%}")
    if not all(records(peer, "rows")["may"] for peer in PEERS):
        raise SkippedError
    if not any(records(peer, "rows")["divided"] for peer in PEERS):
        raise Failed("each peer has trained all rows")


def reading(_run: Run, records: Records) -> None:
    """An adapter learns the same whether the frozen layers are resident or read when they are needed."""
    for peer in PEERS:
        if not (errors := records(peer, "errors")):
            raise SkippedError
        for kind, share in errors.items():
            if not share <= ROUNDING["float32"]:
                raise Failed(f"an adapter on layers in {kind} differs by {share:.0%} if they are read")


def settled(records: Records, record: str) -> bool:
    """Report whether the peers have mixed enough, with a wide margin to the bounds of the check."""
    shares = (share for peer in PEERS for _, share, _ in _fits(records, peer, record))
    return all(share >= 4 * LEAST for share in shares) and bool(_apart(records, record) <= NOISE / 3 * _learnt(records))


CHECKS = {check.__name__: check for check in (training, mixing, resuming, ending)}


def _changes(records: Records) -> Iterator[tuple[str, Any]]:
    """Yield each averaged tensor's name, and its change on the CPU."""
    for peer in PEERS:
        start, trained = records(peer, "start"), records(peer, "reference")
        for name in start:
            if name.startswith(f"{peer}."):
                yield name, _linear(trained, name) - _linear(start, name)


def _learnt(records: Records) -> Any:
    """Return the size of all changes."""
    return _norm([_norm(change) for _, change in _changes(records)])


def _fits(records: Records, peer: str, record: str) -> Iterator[tuple[str, float, float]]:
    """Yield each tensor's name, the share of its change that a peer has, and the size of its other movement."""
    for name, change in _changes(records):
        moved = _linear(records(peer, record), name) - _linear(records(peer, "start"), name)
        share = float(np.vdot(moved, change) / np.vdot(change, change))
        yield name, share, _norm(moved - share * change)


def _linear(values: Values, name: str) -> Any:
    """Return a tensor in the form in which peers average it."""
    return np.sqrt(np.abs(values[name])) if name.endswith("running_var") else values[name]


def _norm(array: Any) -> Any:
    return np.linalg.norm(array)


def _apart(records: Records, record: str) -> Any:
    """Return the distance between the peers' models."""
    a, b = (records(peer, record) for peer in PEERS)
    return _norm([_norm(a[name] - b[name]) for name in a])


def _equal(got: Values, want: Values, otherwise: str) -> None:
    for name, value in want.items():
        if name not in got or not np.array_equal(got[name], value):
            raise Failed(f"{name} {otherwise}")
