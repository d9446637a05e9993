"""Optimizers and moving averages under the gain."""

import copy

import pytest
import starling
import torch
from clocked import clocked
from starling._averaging.copies import Copies
from starling._clock import kinds, rates
from torch import nn, optim


class Configured(optim.AdamW):
    """It inherits its step."""


class Novel(optim.AdamW):
    def step(self):
        return super().step()


@pytest.mark.parametrize(
    ("kind", "why"),
    [
        *((kind, "") for kind in (optim.SGD, optim.Adam, optim.RMSprop, Configured)),
        *((kind, "sets the length of its own steps") for kind in (optim.Adadelta, optim.Adagrad, optim.RAdam)),
        (Novel, "Novel is not known to tolerate a gain"),
    ],
)
def test_only_known_optimizers_get_a_gain_unasked(tmp_path, monkeypatch, kind, why):
    with clocked(tmp_path, monkeypatch) as run:
        model = nn.Linear(2, 1)
        optimizer = starling.wrap(kind(model.parameters(), lr=0.1), model)
        for _ in starling.steps(2):
            model(torch.ones(2)).backward()
            optimizer.step()
            starling.allow_gain(optimizer)
    first, allowed = (step.get("limit") for step in run.steps)
    assert allowed is None
    assert first["gain"] == 1 and why in first["why"] if why else first is None


def test_the_gain_stays_below_the_cap_of_adafactor():
    optimizer = type("Adafactor", (), {})()
    assert [kinds.limit_of(optimizer, 0.01, step).gain for step in (624, 40_000)] == [4, 1]


def test_long_memories_keep_their_length_on_the_clock():
    lion = type("Lion", (optim.Optimizer,), {})([torch.ones(1)], {"lr": 1, "betas": (0.9, 0.5)})
    rmsprop = optim.RMSprop([torch.ones(1)], alpha=0.5)
    for optimizer in lion, rmsprop:
        rates.Gain().apply(optimizer, 2)
    assert lion.param_groups[0]["betas"] == (0.9, 0.25) and rmsprop.param_groups[0]["alpha"] == 0.25


def test_the_first_weights_of_prodigy_do_not_follow_a_mix():
    p = torch.arange(8.0).requires_grad_()
    optimizer, copies = Novel([p]), Copies([p])
    state = optimizer.state[p] = {"p0": p.data.clone(), "slow": p.data.clone()}
    copies.add("optimizer", optimizer)
    copies.before_turn()
    p.data += 1
    copies.follow()
    assert (state["p0"][0], state["slow"][0]) == (0, 1)


def updater(average, model, rate):
    """Hide a copy in a closure. rate takes the step number, and the number of updates."""
    calls = []

    def update(step):
        calls.append(step)
        average.weight.data.lerp_(model.weight.data, rate(step, len(calls)))
        return float((average.weight - model.weight).data.mean())

    return update


@pytest.mark.parametrize("inside", [False, True])
@pytest.mark.parametrize(
    ("rate", "lag"),
    [
        (lambda step, count: 0.02, 49),
        (lambda step, count: 0.2 * ((step + 1) % 20 == 0), 80),
        (lambda step, count: 1 / count, 300),
        (lambda step, count: 0.0, 600),
    ],
)
def test_a_copy_lags_as_on_one_machine(tmp_path, monkeypatch, rate, lag, inside):
    with clocked(tmp_path, monkeypatch, advance=3):
        model = nn.ModuleList([nn.Linear(4, 4, bias=False)])
        model.append(copy.deepcopy(model[0]).requires_grad_(False))
        update = updater(model[1] if inside else model.pop(1), model[0], rate)
        optimizer = starling.wrap(optim.SGD(model[0].parameters(), 1), model)
        for step in starling.steps(600):
            model[0].weight.grad = torch.ones(4, 4)
            optimizer.step()
            behind = update(step)
    assert behind == pytest.approx(lag, rel=0.05)


@pytest.mark.parametrize("seed", [34, 44])
def test_rounding_does_not_make_a_steady_rate_look_like_a_falling_one(tmp_path, monkeypatch, seed):
    torch.manual_seed(seed)
    test_a_copy_lags_as_on_one_machine(tmp_path, monkeypatch, lambda step, count: 0.02, 49, inside=True)
