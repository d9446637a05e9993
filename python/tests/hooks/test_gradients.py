"""Noticing that the script uses a gradient."""

import pytest
import torch
from defeat import warning_of
from starling._hooks import gradients

USES = {
    "read": lambda p: p.grad,
    "clear": lambda p: setattr(p, "grad", None),
    "clip": lambda p: torch.nn.utils.clip_grad_norm_(p, 1),
    "step": lambda p: torch.optim.SGD([p], 1).step(),
}


@pytest.mark.parametrize("use", USES)
def test_the_first_use_of_a_watched_gradient_calls_the_function(use):
    watched, other = (torch.nn.Parameter(torch.ones(1)) for _ in range(2))
    (3 * watched + other).sum().backward()
    seen = []
    assert gradients.before_use({id(watched)}, lambda: seen.append(watched.grad.item()))
    USES[use](other)
    assert seen == []
    for _ in range(2):
        USES[use](watched)
    assert seen == [3] and "grad" not in vars(torch.nn.Parameter)


def test_the_attribute_may_have_moved(monkeypatch):
    with monkeypatch.context() as patch, warning_of(gradients.USE):
        patch.setattr(torch._C, "TensorBase", object, raising=False)
        assert not gradients.before_use((), print)
