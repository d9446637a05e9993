"""The batch of a step, and the pieces into which the agent divides it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from .instruction import Instruction

MAX_PARTS = 4096  # of a step whose loop chooses their number; each needs a value in the vector


class Layout(NamedTuple):
    """The full batch of a loop's step, and what the loop can do with it."""

    micro_batches: int
    rows: int = 0  # in all of them; 0 if unknown
    splits: bool = False  # it can train some of the rows of a micro-batch
    eager: bool = True  # it must train something in every step
    repeats: bool = True  # it can train the part of a late peer after its own
    calls: bool = False  # the script gets all rows, and the calls of its model are divided

    @property
    def parts(self) -> int:
        """The units in which the agent counts."""
        return self.rows or self.micro_batches

    @property
    def grain(self) -> int:
        """The parts in a micro-batch."""
        return self.parts // self.micro_batches


class Batch(NamedTuple):
    """The batch of one step."""

    layout: Layout
    number: int  # of the step in its loop
    epoch: int
    length: int  # its micro-batches; the last batch of an epoch may be short
    settled: int = 0  # the step from which a joining peer's loop knows its learning rate


class Piece(NamedTuple):
    """Some of the parts of one micro-batch."""

    number: int  # of the micro-batch in its step
    parts: Sequence[int]  # in rising order
    of: int
    trims: bool = False  # it should drop the padding that its rows do not need

    @property
    def share(self) -> float:
        """The factor on a loss that is a mean over its rows."""
        return len(self.parts) / self.of

    @property
    def is_whole(self) -> bool:
        """Whether it is the micro-batch as the script would train it."""
        return self.share == 1 and not self.trims


def pieces_of(batch: Batch, first: int, count: int) -> list[Piece]:
    """Return the pieces in a range of parts, as far as the batch has them."""
    grain = batch.layout.grain
    cuts = ((i, range(max(first - i * grain, 0), min(first + count - i * grain, grain))) for i in range(batch.length))
    return [Piece(i, parts, grain) for i, parts in cuts if parts]


def task_of(batch: Batch, answer: Instruction) -> list[Piece]:
    """Return the pieces that an instruction asks for."""
    if answer.calls is None:
        return pieces_of(batch, answer.task.start, len(answer.task))
    grain, trims = batch.layout.grain, answer.trims
    pieces = (Piece(rows[0] // grain, sorted(row % grain for row in rows), grain, trims) for rows in answer.calls)
    return [piece for piece in pieces if piece.number < batch.length]
