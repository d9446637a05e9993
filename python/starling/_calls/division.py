"""Says which peer computes which rows of a call, and collects their pieces."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, Protocol

from .._summing import fingerprint
from .._summing.instruction import Cut
from .joints import Part, Unfit
from .outputs import Piece
from .site import Site

Kind = tuple[Any, Any]  # the type and the device of a tensor


class Peers(Protocol):
    """The way to the other peers' pieces."""

    def exchange(self, name: str, own: Piece | None, peers: list[int]) -> list[Piece | None]:
        """See Outputs.exchange."""

    def note_inputs(self, arrived: int, fitting: int) -> None:
        """Take note of the pieces of an exchange, and of how many were for this peer's inputs."""


class Share(NamedTuple):
    """The rows of a call that one peer computes."""

    rows: range
    peer: int | None  # None if each peer does
    is_own: bool


class Division:
    """The shares of one call. They cover its rows once, whatever the cuts are."""

    def __init__(self, peers: Peers, site: Site, cuts: Sequence[Cut], parts: int, grain: int) -> None:
        """The cuts divide the parts of a step. Without any, this peer computes all rows. A share has at least grain."""
        self._peers = peers
        self._rows = site.rows
        self._parts = parts
        self._grain = grain
        self.is_divided = bool(cuts)
        self.is_common = self.is_divided  # all peers have seen the same bits of each piece
        self.inputs = fingerprint.of_call(site.leaves)
        self.shares: list[Share] = []
        end = 0
        for cut in cuts:
            if (rows := self._rows_of(cut.parts)) and rows.start == end:
                self.shares.append(Share(rows, cut.peer, cut.is_own))
                end = rows.stop
        if end < site.rows:
            self.shares.append(Share(range(end, site.rows), None, is_own=not cuts))

    def _rows_of(self, parts: range) -> range:
        def first_row(part: int) -> int:
            grains = part * (self._rows // self._grain) // self._parts
            return self._rows if part == self._parts else grains * self._grain

        return range(first_row(parts.start), first_row(parts.stop))

    def pieces_of(self, parts: range | None) -> list[range]:
        """Return the rows of a task, or with None all, cut where the shares end."""
        rows = range(self._rows) if parts is None else self._rows_of(parts)
        overlaps = (range(max(rows.start, each.rows.start), min(rows.stop, each.rows.stop)) for each in self.shares)
        return list(filter(None, overlaps))

    def gather(self, name: str, compute: Callable[[Share], list[Part]], kinds: list[Kind]) -> list[Sequence[Part]]:
        """Return the parts of each of some tensors, or raise Unfit. This peer computes those that do not arrive."""

        def attempt(share: Share) -> Piece:
            try:
                return Piece(share.rows, self.inputs, compute(share))
            except Exception:  # noqa: BLE001 (the whole call raises it again, unless the rows were the cause)
                return Piece(share.rows, self.inputs, None)

        pieces = {share.rows: attempt(share) for share in self.shares if share.is_own}
        if self.is_divided:
            pieces.update(self._exchange(name, next(iter(pieces.values()), None), kinds))
        self.is_common &= len(pieces) == len(self.shares)
        results = [(pieces.get(share.rows) or attempt(share)).parts for share in self.shares]
        if None in results:
            raise Unfit
        return list(zip(*filter(None, results)))

    def _exchange(self, name: str, own: Piece | None, kinds: list[Kind]) -> dict[range, Piece]:
        others = {share.peer: share.rows for share in self.shares if not share.is_own and share.peer is not None}
        answers = zip(others.values(), self._peers.exchange(name, own, list(others)))
        arrived = {rows: piece for rows, piece in answers if piece is not None}
        fitting = {rows: piece for rows, piece in arrived.items() if fingerprint.are_same(piece.inputs, self.inputs)}
        self._peers.note_inputs(len(arrived), len(fitting))
        return {
            rows: piece._replace(parts=piece.parts and list(map(_moved, piece.parts, kinds)))
            for rows, piece in fitting.items()
            if piece.rows == rows and _is_usable(piece, len(kinds))
        }


def _is_usable(piece: Piece, count: int) -> bool:
    """A value that is not a number may come from a broken peer, so this one computes it again."""
    parts = [part for part in piece.parts or () if part.value is not None and part.denominators[:1] != [0]]
    is_complete = piece.parts is None or len(piece.parts) == count
    return is_complete and not any(part.value.isnan().any() for part in parts)


def _moved(part: Part, kind: Kind) -> Part:
    dtype, device = kind
    return part if part.value is None else part._replace(value=part.value.to(device, dtype))
