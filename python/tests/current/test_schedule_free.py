"""The second sequence of a Schedule-Free optimizer is averaged with the weights."""

import pytest
import schedulefree
import torch
from starling._averaging.copies import Copies
from starling._clock import kinds


@pytest.mark.parametrize(
    "make",
    [
        lambda p: schedulefree.AdamWScheduleFree(p, 0.01, warmup_steps=5),
        lambda p: schedulefree.SGDScheduleFree(p, 0.01, r=1),
        lambda p: schedulefree.ScheduleFreeWrapper(torch.optim.SGD(p, 0.001)),
    ],
)
def test_peers_evaluate_the_same_weights(make):
    torch.manual_seed(0)
    weights = [torch.linspace(-1, 1, 64).requires_grad_() for _ in range(2)]
    peers = [(p, make([p]), Copies([p])) for p in weights]
    for _, optimizer, copies in peers:
        copies.add("optimizer", optimizer)
        optimizer.train()
    for _ in range(50):
        for p, optimizer, copies in peers:
            p.grad = torch.randn(64)
            optimizer.step()
            copies.before_turn()
        mean = sum(weights).data / 2
        for p, _, copies in peers:
            p.data.copy_(mean)
            copies.follow()
    for _, optimizer, _ in peers:
        optimizer.eval()
    torch.testing.assert_close(*weights)
    assert not torch.allclose(weights[0], mean)


@pytest.mark.parametrize(
    ("make", "limited"),
    [
        (lambda p: schedulefree.AdamWScheduleFree(p, warmup_steps=3), 3),
        (schedulefree.SGDScheduleFree, 0),
        (schedulefree.RAdamScheduleFree, 5),
    ],
)
def test_the_gain_begins_after_the_warm_up(make, limited):
    p = torch.ones(1, requires_grad=True)
    optimizer = make([p])
    optimizer.train()
    for step in range(5):
        assert (kinds.limit_of(optimizer, 1, step) is not None) == (step < limited)
        p.grad = torch.ones(1)
        optimizer.step()
