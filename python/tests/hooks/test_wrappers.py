"""Optimizers inside accelerate's wrapper. current/test_accelerate.py uses the real one."""

import sys
from types import SimpleNamespace

import pytest
import torch
from defeat import no_warning, warning_of
from starling._hooks import wrappers


class Wrapper(torch.optim.Optimizer):
    def __init__(self, **attributes):
        vars(self).update(attributes)

    def __setstate__(self, state):
        self.cached = self.optimizer.step


@pytest.fixture(autouse=True)
def accelerate(monkeypatch):
    monkeypatch.setitem(sys.modules, "accelerate.optimizer", SimpleNamespace(AcceleratedOptimizer=Wrapper))


def test_the_wrapper_gets_the_step_and_the_mesh_of_the_real_optimizer():
    wrapper = Wrapper(optimizer=SimpleNamespace())
    with no_warning(), wrappers.unwrapped(wrapper) as inner:
        inner.step, inner.mesh = "new step", "mesh"
    assert (wrapper.cached, wrapper.mesh) == ("new step", "mesh")


def test_a_wrapper_that_hides_its_optimizer_is_used_itself():
    wrapper = Wrapper()
    with warning_of(wrappers.UNWRAP), wrappers.unwrapped(wrapper) as inner:
        assert inner is wrapper


def test_a_base_class_that_cannot_be_changed_is_left_alone(monkeypatch):
    monkeypatch.setattr(torch.optim, "Optimizer", object)
    wrapper = Wrapper(optimizer=SimpleNamespace(step=None))
    with warning_of(wrappers.ATTRIBUTE), wrappers.unwrapped(wrapper) as inner:
        assert inner is wrapper.optimizer
