"""What a shared step adds to the work of a device."""

import collections

import device
import pytest
import torch
from echo import Echo
from starling._summing import gradients
from torch.utils._python_dispatch import TorchDispatchMode

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


@pytest.mark.parametrize("bits", [32, 16, 8, 4])
def test_an_adapter_on_a_device_needs_few_kernels_and_its_backward_pass_never_waits(bits, monkeypatch):
    """These are the 448 tensors of LoRA on a model of 8 B, in 20 buckets. Both have a 128th of their real size."""

    class Kernels(TorchDispatchMode):
        def __torch_dispatch__(self, op, _, args=(), options=None):
            result, name = op(*args, **(options or {})), op.overloadpacket.__name__
            is_free = op.is_view or name.startswith(("empty", "new_empty", "detach", "set_", "view", "_unsafe_view"))
            if not is_free and (name.startswith("_foreach") or any(map(device.is_on_device, (result, *args)))):
                kernels[name] += 1
            return result

    for name in "Stream", "Event", "stream", "current_stream":  # importing device_group replaces them
        monkeypatch.delitem(vars(device.backend), name, raising=False)
    monkeypatch.setattr(gradients, "DEVICE_BUCKET", gradients.DEVICE_BUCKET // 128)
    widths = [4096] * 9 + [1024] * 2 + [14336] * 3
    weights = [torch.nn.Parameter(torch.zeros(width // 8).to(device.NAME)) for width in widths * 32]
    agent, kernels = Echo(weights), collections.Counter()
    loss = sum(weight.sum() for weight in weights)
    with Kernels():
        loss.backward(retain_graph=True)
    plain, kernels = kernels, collections.Counter()
    for weight in weights:
        weight.grad = None
    with Kernels():
        agent.upload.begin(bits)
        agent.upload.overlap()
        with device.counted() as in_backward:
            loss.backward()
        agent.upload.pause()
        early = len(agent.parts)
        with device.counted() as afterwards:
            agent.exchange(bits)
    assert (in_backward, early) == ([], 19)
    assert len(afterwards) <= 2  # for the checksums, and for the last bucket
    assert (kernels - plain).total() < 2 * len(weights), kernels - plain
    assert all(torch.allclose(weight.grad.cpu(), torch.ones(1), rtol=0.01) for weight in weights)
