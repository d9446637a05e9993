"""Optimizers that may keep copies of the parameters rarely wait for the software device."""

import accelerate
import device
import pytest
import torch
from starling._averaging.copies import SEARCH_STEPS, Copies
from torch import nn

pytestmark = pytest.mark.skipif(not device.AVAILABLE, reason=device.UNAVAILABLE)


class Offloading(torch.optim.Optimizer):
    """Keeps master weights and moments on the host."""

    def __init__(self, parameters):
        super().__init__([p.detach().cpu().requires_grad_() for p in parameters], {})
        self.masters = self.param_groups[0]["params"]
        for master in self.masters:
            self.state[master]["moment"] = torch.ones_like(master)
        self.shapes = [torch.empty_like(master, device="meta") for master in self.masters]


class FP16_UnfusedOptimizer:
    """The attributes of DeepSpeed's class, which does not run on this device, with masters on the host."""

    __module__ = "deepspeed.runtime.fp16.unfused_optimizer"

    def __init__(self, parameters):
        self.optimizer = Offloading(parameters)
        self.masters, self.param_groups = self.optimizer.masters, self.optimizer.param_groups
        self.fp16_groups, self.fp32_groups = [parameters], [self.masters]


def parameters_of(count):
    return [nn.Parameter(torch.randn(5, 7).to("gpu")) for _ in range(count)]


def waits_of(action):
    with device.counted() as waits:
        action()
    return len(waits)


def test_a_wrapper_of_pytorchs_optimizer_never_waits():
    parameters = parameters_of(8)
    inner, copies = torch.optim.Adam(parameters, foreach=False), Copies(parameters)
    for p in parameters:
        p.grad = torch.ones_like(p)
    inner.step()
    accelerate.Accelerator(cpu=True)
    with device.counted() as waits:
        copies.add("optimizer", accelerate.optimizer.AcceleratedOptimizer(inner, device_placement=False))
        for _ in range(2 * SEARCH_STEPS):
            copies.before_turn()
            copies.follow()
    assert waits == []


@pytest.mark.parametrize("count", [3, 100])
@pytest.mark.parametrize(("kind", "searches"), [(Offloading, 1), (FP16_UnfusedOptimizer, 0)])
def test_masters_on_the_host_follow_with_one_wait(count, kind, searches):
    parameters = parameters_of(count)
    optimizer, copies = kind(parameters), Copies(parameters)
    assert waits_of(lambda: copies.add("optimizer", optimizer)) <= 2
    assert max(waits_of(copies.before_turn) for _ in range(SEARCH_STEPS)) == searches
    assert max(waits_of(copies.before_turn) for _ in range(SEARCH_STEPS - 1)) == 0
    for p in parameters:
        p.data.add_(1)
    assert waits_of(copies.follow) == 1
    torch.testing.assert_close(optimizer.masters, [p.cpu() for p in parameters])


def test_an_optimizer_of_other_tensors_is_compared_once():
    copies = Copies(parameters_of(20))
    other = torch.optim.SGD([nn.Parameter(torch.randn(3).to("gpu")) for _ in range(20)], 0.1)
    assert waits_of(lambda: copies.add("optimizer", other)) == 1
    assert max(waits_of(copies.before_turn) for _ in range(SEARCH_STEPS)) == 0
