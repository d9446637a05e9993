"""Saved state streams without a second copy, and reading it runs no code."""

from __future__ import annotations

import pathlib
import pickle
import socket
import threading
import tracemalloc
from typing import Any

import numpy as np
import pytest
import torch
from starling import archive
from starling.link import Link
from starling.pytorch import Module
from starling.state import State
from starling.stream import CHUNK, Stream
from test_plain import Trap

MODEL = Module(torch.nn.Linear(2, 2))


class Part:
    """A value that is registered with a State of its own."""

    def __init__(self, value: Any = None) -> None:
        self.value, self.state = value, State(MODEL)
        self.state.add(part=self)

    def state_dict(self) -> dict[str, Any]:
        return {"nested": [(self.value,)]}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        [(self.value,)] = state["nested"]


def restored(blob: bytes) -> Any:
    part = Part()
    part.state.restore(blob)
    return part.value


def test_arrays_keep_their_type_shape_and_values() -> None:
    base = torch.arange(3 * 87383).reshape(3, -1) % 251
    arrays = [base.to(dtype) for dtype in (torch.float32, torch.bfloat16, torch.bool, torch.complex64)]
    arrays += [base.numpy().astype(dtype) for dtype in ("f4", ">i2", "?")]
    for array in [*arrays, *(a.T for a in arrays), torch.nn.Parameter(arrays[0])]:
        got, again = restored(Part([array, array]).state.save())
        assert got is again
        assert (got.dtype, got.shape) == (array.dtype, array.shape)
        assert (got == array).all()


def test_the_released_format_is_read() -> None:
    value = torch.arange(5000.0)
    assert torch.equal(restored(pickle.dumps({"part (Part)": MODEL.dump(Part(value).state_dict())})), value)


def test_a_part_that_is_not_registered_yet_is_saved_again() -> None:
    state, blob = State(MODEL), Part(torch.arange(5000.0)).state.save()
    state.restore(blob)
    assert state.save() == blob


def test_tensors_are_sent_from_their_own_memory() -> None:
    value = torch.ones(CHUNK)
    own = [chunk for chunk in Part(value).state.stream() if np.shares_memory(np.asarray(chunk), value.numpy())]
    assert sum(map(len, own)) == 4 * CHUNK


def test_a_transfer_allocates_only_the_restored_arrays() -> None:
    source, target = Part(np.ones((2, 2 * CHUNK)).T), Part()
    ours, theirs = socket.socketpair()
    sender = threading.Thread(target=lambda: Link(theirs).send("restore", source.state.stream()))
    with ours, theirs:
        tracemalloc.start()
        sender.start()
        Link(ours).read(0, target.state.restore_from)
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        sender.join()
    assert np.array_equal(source.value, target.value)
    assert peak < source.value.nbytes + 8 * CHUNK


def test_invalid_archives_are_refused(tmp_path: pathlib.Path) -> None:
    for array, error in [
        (("object", (1,)), "not numeric"),
        (("torch.load", (1,)), "not numeric"),
        (("torch.float32", (1 << 50,)), "truncated"),
        (("float32", (-1,)), "negative"),
        (Trap(tmp_path / "ran"), "mkdir is neither"),
    ]:
        index = pickle.dumps({"part": (b"", [array])})
        with pytest.raises((ValueError, pickle.UnpicklingError), match=error):
            archive.decode(Stream.of(archive.MAGIC, len(index).to_bytes(8, "little"), index, bytes(8)))
    assert not (tmp_path / "ran").exists()


def test_a_truncated_archive_changes_nothing(caplog: pytest.LogCaptureFixture) -> None:
    blob = Part(torch.ones(5000)).state.save()
    for size in (1, len(archive.MAGIC) + 3, 60, len(blob) - 1):
        caplog.clear()
        assert restored(blob[:size]) is None
        assert "cannot be read" in caplog.text
