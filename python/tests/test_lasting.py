"""A mix must outlast the next step."""

from contextlib import contextmanager

import pytest
import starling
import torch
from agent import agent
from torch import nn


class Hidden(torch.optim.SGD):
    """Keeps master weights where no search finds them."""

    def __init__(self, parameters, rate):
        super().__init__(parameters := list(parameters), rate)
        masters = [p.detach().float().clone() for p in parameters]
        self.masters = lambda: zip(parameters, masters)

    def step(self):
        for p, master in self.masters():
            p.data.copy_(master.sub_(p.grad, alpha=self.defaults["lr"]))


@contextmanager
def mixing(folder, pull=0.5):
    """Yield the socket of an agent that moves all parameters a part of the way to their initial values in each turn."""

    def talk(a):
        a.welcome()
        a.expect("step")
        values = a.memory.view("float32")
        initial = values.copy()
        a.go()
        while a.link.read()[0]["kind"] != "bye":
            a.link.send("give")
            a.expect("given")
            values += pull * (initial - values)
            a.go("changed")

    with agent(folder, talk) as at:
        yield at


def network():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(16, 16), nn.Tanh(), nn.Linear(16, 16))


def train(model, optimizer, steps=20, noise=1.0, after=lambda: None):
    for step in range(steps):
        x = 1 + noise * torch.randn(8, 16, generator=torch.Generator().manual_seed(step), device="cpu")
        optimizer.zero_grad()
        (model(x.to(model[0].bias.device)) - 1).square().mean().backward()
        optimizer.step()
        after()


@pytest.mark.parametrize("noise", [0, 1])
@pytest.mark.parametrize("wraps", [True, False])
def test_hidden_master_weights_are_refused(tmp_path, wraps, noise):
    model = network()
    optimizer = Hidden(model.parameters(), 0.01)
    with mixing(tmp_path) as at, pytest.raises(starling.Refused, match='overwrites the average of "0.weight", so this'):
        mesh = starling.wrap(optimizer, model, socket=at).mesh if wraps else starling.session(model, socket=at)
        train(model, optimizer, 8, noise, after=lambda: wraps or mesh.step())


@pytest.mark.parametrize("noise", [0, 1])  # without noise, each step exactly undoes the mix before it
@pytest.mark.parametrize("kind", [torch.optim.SGD, torch.optim.Adam, torch.optim.RMSprop])
def test_an_ordinary_optimizer_trains_as_without_the_check(tmp_path, caplog, kind, noise):
    """One gradient is computed with the pattern. That may move the result by a few percent of the first step."""
    first_step = 1e-2 if kind is torch.optim.RMSprop else 1e-3
    model, reference = network(), network()
    initial = [p.detach().clone() for p in model.parameters()]
    with mixing(tmp_path) as at, starling.wrap(optimizer := kind(model.parameters(), 1e-3), model, socket=at).mesh:
        train(model, optimizer, 70, noise)

    def mix():
        for p, start in zip(reference.parameters(), initial):
            p.data.lerp_(start, 0.5)

    train(reference, kind(reference.parameters(), 1e-3), 70, noise, after=mix)
    torch.testing.assert_close(list(model.parameters()), list(reference.parameters()), rtol=0, atol=first_step / 50)
    assert "overwrites" not in caplog.text


@pytest.mark.parametrize("steps", [2, 3, 20])
def test_no_pattern_remains(tmp_path, steps):
    model = nn.ParameterList([torch.zeros(100)])
    with mixing(tmp_path, pull=0) as at, starling.session(model, socket=at) as mesh:
        for _ in range(steps):
            model[0].data[:50] += 1
            mesh.step()
    assert model[0].tolist() == [steps] * 50 + [0] * 50


def test_a_layer_that_the_script_computes_gets_a_warning(tmp_path, caplog):
    model = network()
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    optimizer.step = lambda: (torch.optim.SGD.step(optimizer), model[2].weight.data.fill_(0.1))
    with mixing(tmp_path) as at, starling.wrap(optimizer, model, socket=at).mesh:
        train(model, optimizer)
    assert caplog.text.count('overwrites the average of "2.weight", so each peer keeps its own') == 1
