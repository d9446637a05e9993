"""Passes the results of evaluated batches between the peers, as notes.

No peer waits. Of each window of batches it computes its own first, and then those whose results have not arrived. A
peer that comes late finds the results of the others, and so catches up with them. Every peer computes the first batch,
which shows whether the script writes its predictions to a file.

A result may hold labels and predictions. It is encrypted with a hash of the data, so only a peer with the same data can
read it.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from typing import Any

import numpy as np

from .._agent import board
from .._checks.watch import is_private
from .._clock.clock import Clock
from .._hooks import writing
from ..mesh import Mesh
from . import sealing

OWN_BATCHES = 8  # in a window
MAX_WINDOW = 8 * OWN_BATCHES
HASHED = 1 << 16  # about that many evenly spaced elements identify a large tensor

Compute = Callable[[Any], tuple[Any, Any]]  # from a batch to its result and its note; the note may be None


class Evaluations:
    """The evaluations during one training loop."""

    def __init__(self, mesh: Mesh) -> None:
        self._mesh = mesh
        self._names: set[str] = set()

    def begin(self, period: Any, dataset: Any = "") -> Division | None:
        """Return the division of the evaluation that all peers have in a period, or None if this peer must do all.

        A second evaluation in a period may be of other weights.
        """
        session, data = self._mesh.session, self._mesh.data
        is_final = session.closed or session.clock.reading.finished
        name = f"evaluation/{Clock.loops}/{'final' if is_final else period}/{dataset}"
        is_repeated = name in self._names
        self._names.add(name)
        if is_repeated or session.stopped or len(data.shards) >= data.of:
            return None
        return Division(name, data.shards, data.of)


def can_divide(mesh: Mesh, policies: Mapping[str, str] | None) -> bool:
    """Report whether the peers evaluate the same model at the same times, and may see each other's results."""
    has_own_layers = {"keep", "copy"} & set((policies or {}).values())
    return mesh.session.decision.applies and not has_own_layers and not is_private(mesh.session.watch)


class Division:
    """One evaluation."""

    def __init__(self, name: str, shards: Iterable[int], of: int) -> None:
        self.window = min(OWN_BATCHES * of, MAX_WINDOW)
        self._name = name
        self._shards = set(shards)
        self._of = of
        self._next = 0  # the index of a batch
        self._seen = hashlib.sha256(name.encode())  # and all batches so far; it never leaves this process
        self.shares = True  # until a result does not fit in a note, or a batch writes a file

    def run(self, batches: list[Any], compute: Compute, decode: Callable[[Any], Any]) -> Iterator[Any]:
        """Yield the results of the next window in order. decode gets the notes of other peers, and may raise."""
        first = self._next
        self._next += len(batches)
        secrets = list(self._secrets(batches)) if self.shares else []

        def result_of(i: int) -> Any:
            is_probe = first + i == 0
            if self.shares and not is_probe and (note := board.read(self._key(secrets[i]))) is not None:
                with suppress(ValueError, TypeError, LookupError, AttributeError, RuntimeError):
                    return decode(json.loads(sealing.unseal(secrets[i], note)))
            with writing.watching(closely=is_probe) as writes:
                result, note = compute(batches[i])
            self.shares = self.shares and note is not None and not writes.seen and self._post(secrets[i], note)
            return result

        def is_own(index: int) -> bool:
            return index == 0 or index % self._of in self._shards

        own = {i: result_of(i) for i in range(len(batches)) if self.shares and is_own(first + i)}
        for i in range(len(batches)):
            yield own.pop(i) if i in own else result_of(i)

    def _secrets(self, batches: list[Any]) -> Iterator[bytes]:
        """Yield the secret of each batch. A single batch may have so few values that a peer could guess them.

        Every window but the last consists of whole groups, so the secrets do not depend on the number of peers.
        """
        for group in groups(batches, OWN_BATCHES):
            self._seen.update(digest(group).encode())
            for i in range(len(group)):
                yield self._seen.digest() + bytes([i])

    def _key(self, secret: bytes) -> str:
        return f"{self._name}/{sealing.name_of(secret)}"

    def _post(self, secret: bytes, note: Any) -> bool:
        """Report whether the note was small enough to send."""
        try:
            text = json.dumps(note)
        except TypeError:
            return False
        if len(text) >= board.MAX_NOTE:
            return False
        board.post(self._key(secret), sealing.seal(secret, text))
        return True


def groups(items: Iterable[Any], size: int) -> Iterator[list[Any]]:
    """Yield consecutive lists of items."""
    rest = (item for item in items)  # calls __iter__ only once
    while group := list(islice(rest, size)):
        yield group


def digest(batch: Any) -> str:
    """Return a hash of a batch, so that peers use a result only for the same data."""
    if isinstance(batch, Mapping):
        batch = sorted(batch.items(), key=lambda item: str(item[0]))
    if hasattr(batch, "detach"):
        with suppress(TypeError, RuntimeError):  # a sparse tensor
            batch = batch.detach().flatten()[:: batch.numel() // HASHED | 1].cpu()
            batch = (batch.float() if batch.is_floating_point() else batch).numpy()
    if isinstance(batch, (list, tuple)):
        content = "".join(map(digest, batch)).encode()
    elif isinstance(batch, (np.ndarray, np.generic)):
        content = batch.ravel()[:: batch.size // HASHED | 1].tobytes()
    elif batch is None or isinstance(batch, (str, int, float)):
        content = repr(batch).encode()
    else:
        content = np.random.default_rng().bytes(16)  # equal to no other peer's
    return hashlib.sha256(content).hexdigest()
