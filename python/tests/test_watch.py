"""Which changes after the last step count as the script's own result."""

from unittest import mock

import starling
import torch
from starling.pytorch import Module
from starling.watch import watch_of


def test_routine_clipping_does_not_count_and_new_statistics_do():
    model = torch.nn.BatchNorm1d(2)
    watch = watch_of(Module(model))
    for routine in False, True:
        watch.mark()
        model.weight.detach().clamp_(-9, 9)
        assert watch.changed() != routine
        watch.before_step()
    torch.optim.swa_utils.update_bn([torch.eye(2)], model)
    assert watch.changed()


def test_a_step_samples_a_matrix_once_and_still_notices_a_reset(monkeypatch):
    model = torch.nn.Linear(8, 8)
    optimizer, watch = torch.optim.SGD(model.parameters(), 0.001), watch_of(Module(model))
    model(torch.ones(8)).sum().backward()
    sample = mock.Mock(wraps=starling.watch.sample)
    monkeypatch.setattr(starling.watch, "sample", sample)
    for reset in False, True:
        watch.mark()
        model.weight.data *= -1 if reset else 1
        optimizer.step()
        sample.reset_mock()
        assert not watch.skipped(optimizer)
        assert watch.was_reset() == reset
        assert sample.call_count == 1
