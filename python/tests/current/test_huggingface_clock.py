"""The Trainer of Hugging Face follows the run's clock."""

import os

import pytest
import torch
from clocked import clocked
from forked import Host, join_late
from test_huggingface import trainer_of
from transformers import TrainerCallback


class Rates(TrainerCallback):
    """Records the rate that each step uses, by the run's position."""

    def __init__(self):
        self.used = {}

    def on_pre_optimizer_step(self, args, state, control, optimizer, **given):
        self.used[int(state.global_step)] = optimizer.param_groups[0]["lr"]


def logged(trainer, key):
    return [int(entry["step"]) for entry in trainer.state.log_history if key in entry]


def test_schedule_gain_and_periodic_work(tmp_path, monkeypatch, caplog):
    every = {"logging_steps": 5, "eval_strategy": "steps", "eval_steps": 10, "save_steps": 10}
    with clocked(tmp_path, monkeypatch, advance=3.5) as run:
        trainer = trainer_of(callbacks=[rates := Rates()], max_steps=24, **every)
        assert trainer.train().global_step == 24
    own = {step: 0.05 * (1 - step / 24) for step in (0, 1, 4, 8, 11, 15, 18, 22)}
    assert [*rates.used.values()] == pytest.approx([rate * (3.5 if step else 1) for step, rate in own.items()])
    assert [body["rate"] for body in run.steps] == pytest.approx(list(own.values()))
    assert {body["total"] for body in run.steps} == {24}
    assert logged(trainer, "loss") == [8, 10, 15, 20]
    assert logged(trainer, "eval_loss") == [10, 20, 24]
    assert sorted(os.listdir("out")) == ["checkpoint-10", "checkpoint-20", "checkpoint-24"]
    assert "the run is over" not in caplog.text


@pytest.mark.parametrize("start", [0, 13])
def test_logged_losses_are_means(tmp_path, monkeypatch, start):
    rows = [{"x": [0.5, 1.0], "labels": [5.0]}] * 128
    with clocked(tmp_path, monkeypatch, advance=3, start=start) as run:
        trainer = trainer_of(rows, max_steps=30, learning_rate=0.0, logging_steps=7)
        mean = trainer.train().training_loss
    losses = [entry["loss"] for entry in trainer.state.log_history if "loss" in entry]
    assert losses and [*losses, mean] == pytest.approx([run.steps[0]["loss"]] * (len(losses) + 1), rel=1e-4)


@pytest.mark.parametrize("place", [0, 99])
def test_a_callback_of_the_script_sees_each_multiple_once(tmp_path, monkeypatch, place):
    class Periodic(TrainerCallback):
        def on_step_end(self, args, state, control, **given):
            if state.global_step % 10 == 0:
                seen.append(state.global_step // 10)

    with clocked(tmp_path, monkeypatch, advance=3.5):
        seen, trainer = [], trainer_of(max_steps=48, save_strategy="no")
        trainer.callback_handler.callbacks.insert(place, Periodic())
        trainer.train()
    assert seen == [1, 2, 3, 4]


@pytest.mark.parametrize("advance", [2, 3.5])
def test_two_branches_alternate(tmp_path, monkeypatch, advance):
    class Alternating(TrainerCallback):
        def on_step_begin(self, args, state, control, **given):
            branches.append(state.global_step % 2 == 0)

    branches = []
    with clocked(tmp_path, monkeypatch, advance=advance):
        trainer = trainer_of(max_steps=48, save_strategy="no", logging_steps=2, callbacks=[Alternating()])
        trainer.train()
    assert 10 < len(branches) < 30 and branches == [i % 2 == 0 for i in range(len(branches))]
    assert len(logged(trainer, "loss")) >= len(branches) - 1  # every later step passes a multiple of 2


def test_epochs_are_those_of_the_run(tmp_path, monkeypatch):
    every = {"eval_strategy": "epoch", "save_strategy": "epoch", "per_device_train_batch_size": 16}
    with clocked(tmp_path, monkeypatch, advance=3):
        trainer = trainer_of(max_steps=-1, num_train_epochs=5, **every)
        trainer.train()
    assert (trainer.state.global_step, trainer.state.epoch) == (40, 5)
    assert logged(trainer, "eval_loss") == [8, 16, 24, 32, 40]
    assert len(os.listdir("out")) == 5 and len(set(trainer.model.seen[:128])) == 128


def test_a_joining_peer_begins_at_the_position_of_the_run(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, start=9.5):
        trainer_of(callbacks=[rates := Rates()], save_steps=4).train()
    assert rates.used == pytest.approx({step: 0.05 * (1 - step / 12) for step in (9, 10, 11)})
    assert os.listdir("out") == ["checkpoint-12"]


def test_a_finished_trainer_is_skipped_and_the_next_one_continues(tmp_path, monkeypatch, caplog):
    with clocked(tmp_path, monkeypatch, start=14, attaches=2) as run:
        trainer = trainer_of(save_strategy="no")
        assert trainer.train().global_step == 12 and not run.steps
        assert "already finished these 12 steps" in caplog.text
        assert trainer.train().global_step == 12
    assert [body["total"] for body in run.steps] == [24] * 10


def test_a_lone_peer_trains_as_without_a_clock(tmp_path, monkeypatch):
    def train():
        rows = [{"x": [0.5, 1.0], "labels": [5.0]}] * 20
        trainer = trainer_of(rows, eval_strategy="epoch", logging_steps=5, warmup_steps=3, save_strategy="no")
        trainer.train()
        history = [(entry["step"], entry["epoch"], entry.get("loss")) for entry in trainer.state.log_history]
        return history, trainer.model.state_dict()

    with clocked(tmp_path, monkeypatch):
        history, model = train()
    alone = train()
    assert history == alone[0]
    torch.testing.assert_close(model, alone[1], rtol=0, atol=0)


def test_a_restart_continues_the_step_count_and_the_schedule(tmp_path):
    def script():
        return trainer_of(callbacks=[rates := Rates()], save_strategy="no").train().global_step, rates.used

    host = Host(tmp_path / "a", "sooner")
    assert host.run(script, stop=7)[0] == 7
    assert host.run(script) == (12, pytest.approx({step: 0.05 * (1 - step / 12) for step in range(7, 12)}))
    assert host.run(script) == (12, {})


def test_a_late_peer_continues_the_schedule_and_ends_with_the_other(tmp_path):
    def script(pace):
        class Pace(TrainerCallback):
            def on_step_begin(self, args, state, control, lr_scheduler, **given):
                rates[int(state.global_step)] = lr_scheduler.get_last_lr()[0]
                pace(state.global_step)

        rates, trainer = {}, trainer_of(callbacks=[Pace()], max_steps=200, save_strategy="no")
        return trainer.train().global_step, rates, trainer.model.state_dict()

    a, b = join_late(tmp_path, script, 40)
    assert a[0] == b[0] == 200 and min(b[1]) >= 30
    assert b[1] == pytest.approx({step: 0.05 * (1 - step / 200) for step in b[1]})
    torch.testing.assert_close(a[2], b[2], rtol=0, atol=0)


@pytest.mark.parametrize("last_is_best", [False, True])
@pytest.mark.long
def test_a_best_model_of_one_peer_is_announced(tmp_path, caplog, last_is_best):
    def script(pace):
        class Pace(TrainerCallback):
            def on_step_begin(self, args, state, control, **given):
                pace(state.global_step)

        best = {"load_best_model_at_end": True, "metric_for_best_model": "step", "greater_is_better": last_is_best}
        trainer = trainer_of(
            callbacks=[Pace()], max_steps=200, eval_strategy="steps", eval_steps=50, save_steps=50, **best
        )
        trainer.evaluate = lambda **_: {"eval_step": int(trainer.state.global_step)}
        trainer.train()
        return "the peers' models now differ" in caplog.text

    assert join_late(tmp_path, script, 40) == [not last_is_best] * 2
