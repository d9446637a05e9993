"""The access to a model's tensors while a step runs."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .spans import Span, pairs


class Access:
    """Reads the tensors of a model during a step. This base class is for those on the host."""

    def __init__(self, tensor_of: Callable[[Span], Any], place_of: Callable[[Span, Any], Any]) -> None:
        """tensor_of returns the tensor of a span, and place_of its part of a slot."""
        self._tensor_of = tensor_of
        self._place_of = place_of

    def begin(self, stop: Callable[[], None]) -> None:
        """Prepare for reads. After a call of stop, none is in progress or follows."""

    def read(self, spans: Sequence[Span], slot: Any) -> None:
        """Copy spans to the slot. Only the reader's thread calls this."""
        for view, place in self._copies(spans, slot):
            place[...] = view

    def finish_step(self) -> None:
        """Wait for the work that the script has queued."""

    def add(self, spans: Sequence[Span], records: Any) -> None:
        """Answer an add message, given its part of the slot."""
        raise NotImplementedError("only a model on a device gets add messages")

    def _copies(self, spans: Sequence[Span], slot: Any) -> Iterator[tuple[Any, Any]]:
        for span in spans:
            yield from pairs(self._tensor_of(span), span, self._place_of(span, slot))
