"""Following the script's backward passes."""

import torch
from defeat import warning_of
from starling._hooks import backward
from torch.utils.checkpoint import checkpoint


def test_only_the_outermost_pass_counts():
    x = torch.ones(1, requires_grad=True)
    seen, original = [], torch.autograd.backward
    undo = backward.follow(lambda: seen.append(x.grad.item()))
    checkpoint(torch.square, 3 * x, use_reentrant=True).backward()
    undo()
    assert seen == [18]
    assert torch.autograd.backward is original


def test_the_function_may_be_gone(monkeypatch):
    monkeypatch.delattr(torch.autograd, "backward")
    with warning_of(backward.BACKWARD):
        assert backward.follow(print) is None


def test_two_followers_both_see_a_backward_pass():
    seen = []
    undo = [backward.follow(lambda name=name: seen.append(name)) for name in "ab"]
    torch.ones(1, requires_grad=True).sum().backward()
    for each in reversed(undo):
        each()
    assert seen == ["a", "b"]
