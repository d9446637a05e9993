"""Changes to Lightning's training loop. current/test_lightning.py uses the real one."""

import copy
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from defeat import no_warning, warning_of
from starling._hooks import fit_loop


class Trainer:
    min_epochs = property(lambda self: self.fit_loop.min_epochs)
    min_steps = property(lambda self: self.fit_loop.epoch_loop.min_steps)

    def __init__(self):
        self.fit_loop = MagicMock(min_epochs=2, epoch_loop=SimpleNamespace(min_steps=9))


def checkpoint_of(**progress):
    return {"epoch": 3, "loops": {"fit_loop": {"epoch_progress": progress}}}


def test_the_loop_is_changed():
    trainer, checkpoint = Trainer(), checkpoint_of(total={"started": 3, "processed": 3, "completed": 3})
    with no_warning():
        fit_loop.restart_epoch(trainer)
        fit_loop.lift_minimum(trainer)
        fit_loop.mark_unfinished(checkpoint)
    trainer.fit_loop._data_fetcher.__iter__.assert_called_once()
    assert trainer.min_epochs is trainer.min_steps is None
    assert checkpoint == {**checkpoint_of(total={"started": 3, "processed": 2, "completed": 2}), "epoch": 2}


@pytest.mark.parametrize("loop", [None, SimpleNamespace(epoch_loop=SimpleNamespace())])
def test_an_unknown_loop_goes_on_unchanged(loop):
    trainer = SimpleNamespace(fit_loop=loop, min_epochs=2, min_steps=None)
    with warning_of(fit_loop.RESTART, fit_loop.MINIMUM):
        fit_loop.restart_epoch(trainer)
        fit_loop.lift_minimum(trainer)
    assert trainer.min_epochs == 2


def test_an_unknown_checkpoint_is_not_changed_in_part():
    checkpoint = checkpoint_of(total={"started": 3}, current={"begun": 3})
    before = copy.deepcopy(checkpoint)
    with warning_of(fit_loop.PROGRESS):
        fit_loop.mark_unfinished(checkpoint)
    assert checkpoint == before


def test_without_the_counters_lightning_does_not_follow_the_clock():
    with warning_of(fit_loop.COUNTERS):
        assert not fit_loop.has_counters(SimpleNamespace(global_step=0))
