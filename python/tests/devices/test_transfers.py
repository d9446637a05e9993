"""Copies between the software device and the host."""

from contextlib import nullcontext

import device
import pytest
import torch
from starling._devices import transfers
from starling._devices.transfers import Transfers

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)

TYPES = torch.bfloat16, torch.float32, torch.bool, torch.int64, torch.float16, torch.uint8


def tensors(count):
    """Return tensors of all types and of odd sizes, some of them scalars, empty or not contiguous."""
    shapes = (3,), (), (5, 7), (0, 2), (1, 1), (2, 3, 4), (9,)
    made = [(torch.rand(shapes[i % 7]) * 3).to(TYPES[i % 6]) for i in range(count)]
    return [t.transpose(0, -1) if i % 2 and t.dim() else t for i, t in enumerate(made)]


@pytest.mark.parametrize(("rules", "want"), [(nullcontext, 1), (device.metal, 2)])
def test_448_tensors_go_there_and_back_with_two_waits_at_most(rules, want):
    sources, copier = tensors(448), Transfers()
    targets, back = [torch.zeros_like(t).to("gpu") for t in sources], [torch.zeros_like(t) for t in sources]
    with rules(), device.counted() as waits:
        copier.write(zip(targets, sources))
        copier.read(zip(back, targets))
    assert len(waits) == want
    assert all(a.equal(b.cpu()) and a.equal(c) for a, b, c in zip(sources, targets, back))


def test_a_tensor_larger_than_a_batch_is_divided(monkeypatch):
    monkeypatch.setattr(transfers, "BATCH", 64)
    source, copier = torch.rand(1, 3, 100), Transfers()
    target, back = torch.zeros(1, 3, 100).to("gpu"), torch.zeros(1, 3, 100)
    copier.write([(target, source)])
    with device.counted() as waits:
        copier.read([(back, target)])
    assert back.equal(source)
    assert len(waits) >= 1200 / 64


def test_types_are_converted_and_the_host_needs_no_wait():
    half, back, other = torch.ones(3).half().to("gpu"), torch.zeros(3), torch.zeros(3)
    Transfers().read([(back, half)])
    with device.counted() as waits:
        Transfers().read([(other, back)])
        Transfers().write([(half, 2 * other)])
    assert (other.tolist(), half.tolist(), waits) == ([1, 1, 1], [2, 2, 2], [])


def test_a_deferred_value_arrives_with_the_next_read():
    copier, got, value = Transfers(), [], torch.tensor(1.0).to("gpu")
    with device.counted() as waits:
        copier.defer("replaced", value, got.append)
        copier.defer("replaced", value + 1, got.append)
        copier.defer("changed", value, got.append)
        copier.defer("host", torch.tensor(0.0), got.append)
        value += 5
        assert (got, waits) == ([0], [])
        copier.read([(torch.zeros(()), value)])
        copier.flush()
    assert (got, len(waits)) == ([0, 2, 1], 1)


def test_the_wait_for_earlier_work_is_measured():
    copier, value = Transfers(), torch.ones(1).to("gpu")
    device.queue(0.01)
    copier.read([(torch.zeros(1), value)])
    assert copier.take_waited() > 0
    assert copier.take_waited() == 0
