"""Gradients travel in buckets and in any code, and begin to leave during the backward pass."""

import math

import pytest
import torch
from echo import Echo
from starling._summing import codes, gradients

ERRORS = {32: 0, 16: 0.003, 8: 0.04, 4: 0.15}
OVERLAPS = torch.__version__ >= "2.1"


@pytest.fixture(autouse=True)
def small_buckets(monkeypatch):
    monkeypatch.setattr(gradients, "HOST_BUCKET", 256)
    torch.manual_seed(1)


@pytest.mark.parametrize("bits", ERRORS)
def test_each_gradient_keeps_its_scale_and_its_layout(bits):
    values = [1e-12 * torch.randn(70), torch.randn(30, 20).T, torch.randn(300).bfloat16(), torch.eye(20), torch.ones(5)]
    parameters = [torch.nn.Parameter(torch.empty_like(each)) for each in values]
    for p, value in zip(parameters, [*values[:3], values[3].to_sparse(1)]):
        p.grad = value.clone()
    agent = Echo(parameters)
    agent.upload.begin(bits)
    agent.exchange(bits)
    assert agent.upload.is_finite
    for p, value in zip(parameters, values[:4]):
        assert (p.grad.to_dense() - value).norm() <= ERRORS[bits] * value.norm()
    assert (parameters[1].grad.stride(), parameters[3].grad.is_sparse, parameters[4].grad) == ((1, 20), True, None)


@pytest.mark.parametrize("bits", ERRORS)
@pytest.mark.parametrize("overflow", [math.nan, math.inf, -math.inf])
def test_an_overflow_survives_every_code(bits, overflow):
    values = torch.randn(2 * codes.BLOCK).to(codes.type_of(bits))
    values[200] = overflow
    data = codes.encode(values, bits)
    assert not codes.is_finite(data, bits)
    assert not codes.decode(data, bits)[200].isfinite()


def test_the_bytes_are_those_of_the_agent():  # the tests of package vec have the same
    values = torch.zeros(codes.BLOCK, dtype=torch.bfloat16)
    values[[0, 1, 3]] = torch.tensor([3, -0.9375, 1.5]).bfloat16()
    assert codes.encode(values, 8).numpy().tobytes().hex().startswith("50387f8e0077")
    values = torch.zeros(codes.BLOCK)
    values[[0, 1, 2, 3, 64, 66]] = torch.tensor([49, -10, 0.2, 0.3, -49, 4])
    data = codes.encode(values, 4)
    assert data.numpy().tobytes().hex().startswith("803f970d2001")
    assert codes.decode(data, 4)[[0, 1, 2, 3, 64, 66]].tolist() == [49, -9, 0, 1, -49, 4]


CHANGES = {
    "none": lambda model: None,
    "a small value": lambda model: model[3].weight.grad.data[7, 0].mul_(1 + 1e-6),
    "a mask": lambda model: model[3].weight.grad.data[7].zero_(),
    "another pass": lambda model: model(torch.ones(16)).sum().backward(),
}


@pytest.mark.parametrize("change", CHANGES)
def test_gradients_leave_early_unless_the_script_changes_them(change):
    model = torch.nn.Sequential(*(torch.nn.Linear(16, 16) for _ in range(4)))
    agent = Echo(list(model.parameters()))
    early = []

    def look(_):
        agent.upload.pause()
        early.append(bool(agent.parts))

    model[0].weight.register_hook(look)
    for _ in range(2):
        agent.upload.begin(32)
        agent.upload.overlap()
        model(torch.randn(16)).sum().backward()
        CHANGES[change](model)
        want = [p.grad.clone() for p in model.parameters()]
        agent.exchange(32)
        assert all(map(torch.equal, want, (p.grad for p in model.parameters())))
    assert (early[0], early[-1]) == (OVERLAPS, OVERLAPS and change == "none")


def test_an_agent_that_dies_during_a_sum_leaves_a_gradient_of_the_whole_batch():
    parameters = [torch.nn.Parameter(torch.zeros(300)) for _ in range(3)]
    agent = Echo(parameters)
    agent.dies_after = 2 * 4 * gradients.HOST_BUCKET  # inside a gradient
    for p in parameters:
        p.grad = torch.ones(300)
    vector = agent.upload.vector
    vector.weight = 0.25  # the sum then has 0.25, and a portion of one eighth stands for 2
    assert not agent.exchange(32)
    vector.keep_own(8)
    values = torch.cat([p.grad for p in vector.parameters])
    assert values.tolist() == [0.25] * (300 + 128) + [2] * (172 + 300)
