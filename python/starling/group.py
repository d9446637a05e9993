"""Several processes that train one model together, as under torchrun: to the mesh they are one peer."""

from __future__ import annotations

from typing import Any

import torch.distributed

from .link import Link
from .mesh import Mesh
from .model import Model
from .spans import Span, pairs, spans_of, views
from .stream import CHUNK, Stream

distributed: Any = torch.distributed  # which has no types of its own


class Group(Mesh):
    """The first process talks to the agent, and the others learn from it what came of a turn."""

    def __init__(self, model: Model, parameters: str = "", socket: str = "") -> None:
        """Make the mesh of this process of the default group of torch.distributed."""
        super().__init__(model, parameters, socket)
        self.rank, self.ranks = distributed.get_rank(), distributed.get_world_size()
        self._restored = Stream.of()
        self._changes: list[Span] | None = None  # since the last broadcast; None: the whole model

    def open(self) -> Mesh:
        """Attach the group."""
        if self.rank == 0:
            super().open()
        else:
            self._socket = ""
        self._share(changed=True)
        return self

    def pull(self) -> bool:
        """Take over what the first process got."""
        return self._share(changed=super().pull())

    def _listen(self, link: Link) -> bool:
        try:
            return super()._listen(link)
        except BaseException:
            self._changes = None  # the agent may have written spans that it did not report
            raise

    def _answered(self, body: dict[str, Any], blob: bytes) -> bool:
        changed = super()._answered(body, blob)
        if changed and self._changes is not None:
            self._changes = self._changes + spans_of(body) if self._in_place else None
        return changed

    def _restore(self, state: Stream) -> Stream:
        self._restored = super()._restore(state)
        return self._restored

    def _share(self, changed: bool) -> bool:
        fields = ("steps", "rounds", "seed", "data", "stopped")
        told = (changed, self._changes, len(self._restored), [getattr(self, field) for field in fields])
        changed, spans, restored, values = _broadcast(told)
        if restored:
            self._share_state(restored)
        for field, value in zip(fields, values):
            setattr(self, field, value)
        if spans is None:
            spans = [Span(i, 0, self._model.read(i).numel()) for i in range(len(self._model.tensors))]
        for span in spans:
            self._share_span(span)
        self._changes = []
        return changed or bool(spans)

    def _share_span(self, span: Span) -> None:
        tensor = self._model.read(span.tensor)
        if tensor.is_contiguous():
            distributed.broadcast(tensor.view(-1)[span.start : span.stop], src=0)
            return
        # Strides may differ between processes, so elements travel in row-major order.
        flat = torch.cat([view.reshape(-1) for view in views(tensor, span.start, span.stop)])
        distributed.broadcast(flat, src=0)
        for view, values in pairs(tensor, span, flat):
            view.copy_(values)

    def _share_state(self, size: int) -> None:
        source, self._restored = self._restored, Stream.of()
        state = Stream(size, (_broadcast(source.read(min(CHUNK, len(source)))) for _ in range(0, size, CHUNK)))
        if self.rank > 0:
            super()._restore(state)
        state.drain()


def _broadcast(value: Any) -> Any:
    """Return the value of the first process."""
    values = [value]
    distributed.broadcast_object_list(values, src=0)
    return values[0]
