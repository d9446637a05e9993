"""Step numbers that also stand for the numbers that the clock has skipped."""

from __future__ import annotations

from numbers import Integral
from typing import Any

from .._hooks import saving


class Numbering:
    """The numbers of one loop. Modulo 2 they alternate, however many are skipped."""

    def __init__(self) -> None:
        self._gaps = 0

    def next(self, value: int, skipped: int, *, last: bool, stride: int = 1) -> int:
        """Return the next number. The last does not alternate, so that work that is due at the end happens."""
        self._gaps += skipped
        return number(value, skipped, stride, None if last else self._gaps)


def number(value: int, skipped: int, stride: int = 1, gaps: int | None = None) -> int:
    """Return the number of an iteration that follows some skipped ones. gaps counts all that a Numbering skipped."""
    if not skipped and not (gaps or 0) % 2:
        return value
    saving.save_as_int(Passed)
    return Step(value, skipped, stride, gaps)


class Passed(int):
    """An integer that is equal to its own value and to those of the skipped iterations. A copy is a plain integer."""

    skipped: int

    def covers(self, value: int) -> bool:
        """Report whether this or a skipped iteration had a value."""
        raise NotImplementedError

    def __eq__(self, other: object) -> bool:
        whole = _whole(other)
        return int(self) == other if whole is None else self.covers(whole)

    def __ne__(self, other: object) -> bool:
        equal = self == other
        return not equal if isinstance(equal, bool) else int(self) != other

    def __hash__(self) -> int:
        return hash(int(self))

    def __reduce__(self) -> tuple[Any, ...]:
        return int, (int(self),)


class Step(Passed):
    """The number of an iteration, or that number plus a constant."""

    stride: int  # iterations in one optimizer step
    gaps: int | None  # see number

    def __new__(cls, value: int, skipped: int, stride: int, gaps: int | None) -> Step:
        self = super().__new__(cls, value)
        self.skipped, self.stride, self.gaps = skipped, stride, gaps
        return self

    def covers(self, value: int) -> bool:
        return 0 <= int(self) - value <= self.skipped

    def __add__(self, other: Any) -> Any:
        if not isinstance(other, Integral) or isinstance(other, Passed):
            return int(self) + (int(other) if isinstance(other, Passed) else other)
        return Step(int(self) + int(other), self.skipped, self.stride, self.gaps)

    __radd__ = __add__

    def __sub__(self, other: Any) -> Any:
        return self + -int(other) if isinstance(other, Integral) else int(self) - other

    def __mod__(self, other: Any) -> Any:
        period = _whole(other)
        # A period that divides the stride selects a phase of gradient accumulation, which skipping has kept.
        if period is None or period <= 0 or self.stride % period == 0:
            return int(self) % other
        if period == 2 and self.gaps is not None:  # a skip covers both remainders, so an else branch would never run
            return (int(self) - self.gaps) % other
        return Remainder(int(self) % period, self.skipped, period)


class Remainder(Passed):
    """The result of step % period. It is false if it is equal to 0."""

    period: int

    def __new__(cls, value: int, skipped: int, period: int) -> Remainder:
        self = super().__new__(cls, value)
        self.skipped, self.period = skipped, period
        return self

    def covers(self, value: int) -> bool:
        return 0 <= value < self.period and (int(self) - value) % self.period <= self.skipped

    def __bool__(self) -> bool:
        return not self.covers(0)


def _whole(value: object) -> int | None:
    """Return a whole number as an int. Scripts also write intervals as 1e3."""
    if isinstance(value, Integral) or (isinstance(value, float) and value.is_integer()):
        return int(value)
    return None
