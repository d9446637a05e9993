"""Optimizers that keep copies of the parameters do not undo mixes."""

import pytest
import starling
import torch
from agent import agent
from torch import nn


class Shadow(torch.optim.Optimizer):
    """Overwrites the parameters with copies, which it stores in one of several ways."""

    def __init__(self, model, where):
        self.where, self.weights = where, list(model.parameters())
        copies = [p.detach().clone().requires_grad_() for p in self.weights]
        super().__init__(copies if where == "master" else self.weights, {})
        self.named = dict(zip("abcd", copies)) if where == "named" else {}
        self.flat = nn.utils.parameters_to_vector(copies).detach() if where == "flat" else None

    @torch.no_grad()
    def step(self):
        if self.where == "state":
            copies = [self.state[p].setdefault("slow", p.clone()) for p in self.weights]
        elif self.where == "flat":
            copies = self.flat.split([p.numel() for p in self.weights])
        else:
            copies = self.named.values() or self.param_groups[0]["params"]
        for p, copy in zip(self.weights, copies):
            self.state[p].setdefault("moment", torch.ones_like(p))
            p.copy_(copy.add_(0.001).view_as(p))


def talk(a):
    a.welcome()
    a.expect("step")
    a.tensor("1.weight")[:] = 1, -1, 0
    a.go("changed")
    while a.link.read()[0]["kind"] == "step":
        a.tensor("1.weight")[:] += 1
        a.go("changed")


def network():
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(5, 3), nn.Linear(3, 1))


@pytest.mark.parametrize("where", ["state", "named", "flat", "master"])
def test_copies_follow(where, tmp_path):
    model = network()
    optimizer = Shadow(model, where)
    with agent(tmp_path, talk) as at:
        mesh = (
            starling.session(model, socket=at) if where == "master" else starling.wrap(optimizer, model, socket=at).mesh
        )
        with mesh:
            if where == "master":
                mesh.state.add(optimizer=optimizer)
            for _ in range(3):
                optimizer.step()
                if where == "master":
                    mesh.step()
    assert model[1].weight[0].tolist() == pytest.approx([4.003, 2.003, 3.003])
    assert optimizer.state[model[1].weight]["moment"].eq(1).all()


def test_copies_in_another_order_are_refused(tmp_path):
    model = network()
    optimizer = torch.optim.SGD([p.detach().clone().requires_grad_() for p in model.parameters()][::-1], 0.1)
    refusal = pytest.raises(starling.Refused, match="would undo averaging")
    with agent(tmp_path, talk) as at, refusal, starling.session(model, socket=at) as mesh:
        mesh.state.add(optimizer=optimizer)


def test_ftrl_is_refused(tmp_path):
    model = network()
    optimizer = type("FTRL", (torch.optim.SGD,), {})(model.parameters(), 0.1)
    with pytest.raises(starling.Refused, match="would undo averaging"):
        starling.wrap(optimizer, model, socket=str(tmp_path / "s"))
