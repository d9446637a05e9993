"""Finding the Trainer and replacing its methods. current/test_huggingface.py uses the real one."""

import inspect
from types import SimpleNamespace

import pytest
import torch
from defeat import no_warning, warning_of
from starling._hooks import trainer as hooks


class Trainer:
    def train(self):
        return hooks.find(Trainer)

    def training_step(self, loss):
        return loss

    def get_batch_samples(self):
        return ["batch"], 1


def test_the_trainer_is_found_patched_and_restored():
    trainer = Trainer()
    with no_warning():
        overrides = hooks.Overrides(trainer.train())
        overrides.record_losses()
        overrides.withhold_batches()
        assert [trainer.training_step(torch.tensor(loss)) for loss in (0.5, 0.25)] == [0.5, 0.25]
        assert overrides.take_loss() == 0.75
    assert trainer.get_batch_samples() == ([], None)
    overrides.release()
    assert not vars(trainer)


def test_a_trainer_that_is_not_on_the_stack_is_not_found():
    with warning_of(hooks.STACK):
        assert hooks.find(Trainer) is None


def test_without_frames_no_trainer_is_found(monkeypatch):
    monkeypatch.setattr(inspect, "currentframe", lambda: None)
    with warning_of(hooks.STACK):
        assert Trainer().train() is None


def test_methods_that_were_removed_are_not_added():
    trainer = SimpleNamespace()
    overrides = hooks.Overrides(trainer)
    with warning_of(hooks.LOSS, hooks.BATCHES):
        overrides.record_losses()
        overrides.withhold_batches()
    assert not vars(trainer)
    overrides.release()


@pytest.mark.parametrize("results", [[], [{"loss": 1}], [torch.ones(2)]])
def test_a_step_without_a_usable_result_has_no_loss(results):
    trainer = Trainer()
    overrides = hooks.Overrides(trainer)
    overrides.record_losses()
    with warning_of(hooks.LOSS):
        assert all(trainer.training_step(result) is result for result in results)
        assert overrides.take_loss() is None


def test_the_loss_of_skipped_steps_is_added_before_the_next_log():
    trainer = SimpleNamespace(_maybe_log_save_evaluate=float, _globalstep_last_logged=0)
    overrides, total = hooks.Overrides(trainer), torch.tensor(1.0)
    with no_warning():
        overrides.count_from(7)
        overrides.add_loss(0.5)
        overrides.add_loss(0.25)
        assert [trainer._maybe_log_save_evaluate(total) for _ in range(2)] == [1.75, 1.75]
    assert trainer._globalstep_last_logged == 7


@pytest.mark.parametrize("method", ["count_from", "add_loss"])
def test_a_trainer_that_keeps_its_mean_elsewhere_causes_a_warning(method):
    with warning_of(hooks.MEAN):
        getattr(hooks.Overrides(SimpleNamespace()), method)(1)


def test_a_trainer_whose_loop_has_moved_is_not_restarted():
    with warning_of(hooks.SIZES), hooks.restartable(SimpleNamespace(), print) as is_patched:
        assert not is_patched


def test_the_end_of_a_step_gets_the_variables_of_the_loop():
    class Logging:
        _tr_loss = 3

        def _maybe_log_save_evaluate(self, tr_loss, grad_norm, ignore_keys_for_eval, start_time, learning_rate=1):
            return tr_loss, grad_norm, ignore_keys_for_eval, start_time, learning_rate

    def loop(ignore_keys_for_eval, start_time):
        return hooks.step_end(Logging())()

    with no_warning():
        assert loop("keys", 7) == (3, None, "keys", 7, None)
    with warning_of(hooks.STEP_END):
        assert hooks.step_end(Logging())() is None
