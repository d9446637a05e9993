"""The replaced step of an optimizer."""

import torch
from defeat import no_warning, warning_of
from starling._hooks import step


def optimizer_of(cls):
    weight = torch.zeros(1, requires_grad=True)
    weight.grad = torch.ones(1)
    return weight, cls([weight], lr=1)


def test_a_step_is_reported_or_cancelled():
    weight, optimizer = optimizer_of(torch.optim.SGD)
    allowed, losses = [False, True, True], []
    with no_warning():
        step.replace(optimizer, lambda _: allowed.pop(), lambda _, loss: losses.append(loss))
    assert [optimizer.step(), optimizer.step(lambda: 0.5), optimizer.step(lambda: 0.25)] == [None, 0.5, None]
    assert (weight.item(), losses) == (-2, [None, 0.5])


def test_an_optimizer_that_ignores_the_replacement_still_trains():
    class Future(torch.optim.SGD):
        def __getattribute__(self, name):
            return torch.optim.SGD.step.__get__(self) if name == "step" else super().__getattribute__(name)

    torch.optim.SGD([torch.zeros(1)], lr=1)  # the first instance completes the class
    weight, optimizer = optimizer_of(Future)
    with warning_of(step.STEP):
        step.replace(optimizer, lambda _: False, print)
    optimizer.step()
    assert weight.item() == -1
