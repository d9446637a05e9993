"""Lightning follows the run's clock."""

import os

import pytest
import torch
from clocked import clocked
from lightning.pytorch.callbacks import ModelCheckpoint
from test_lightning import Model, trainer_of
from torch.optim.lr_scheduler import LambdaLR
from torch.utils.data import DataLoader

DATA = torch.arange(20.0).reshape(-1, 1).expand(-1, 2)


class Scheduled(Model):
    def __init__(self, interval="step"):
        super().__init__()
        self.interval, self.rates, self.read, self.validated, self.epochs, self.sevens = interval, {}, [], [], [], 0

    def training_step(self, batch, index):
        self.read.append(int(batch[0, 0]))
        self.sevens += self.global_step % 7 == 0
        return super().training_step(batch / 20, index)

    def on_before_optimizer_step(self, optimizer):
        self.rates[int(self.global_step)] = optimizer.param_groups[0]["lr"]

    def validation_step(self, batch, index):
        self.validated.append(int(self.global_step))

    def on_train_epoch_end(self):
        self.epochs.append(self.current_epoch)

    def configure_optimizers(self):
        optimizer = torch.optim.SGD(self.parameters(), 0.01)
        scheduler = LambdaLR(optimizer, lambda count: 1 / (1 + count))
        return {"optimizer": optimizer, "lr_scheduler": {"scheduler": scheduler, "interval": self.interval}}


def fit(model, **options):
    trainer = trainer_of(num_sanity_val_steps=0, **options)
    trainer.fit(model, DataLoader(DATA), DataLoader(DATA[:1]))
    return trainer


@pytest.mark.parametrize(("interval", "accumulate", "start"), [("step", 1, 0), ("epoch", 1, 47), ("step", 3, 9)])
def test_epochs_and_schedulers_are_those_of_the_run(tmp_path, monkeypatch, interval, accumulate, start):
    size = -(-20 // accumulate)
    with clocked(tmp_path, monkeypatch, advance=3.5, start=start) as run:
        trainer = fit(model := Scheduled(interval), max_epochs=6, accumulate_grad_batches=accumulate)
    assert (trainer.global_step, trainer.current_epoch, run.clock) == (6 * size, 6, 6 * size)
    assert model.epochs == list(range(start // size, 6)) and min(model.rates) == start
    assert model.validated == [size * (epoch + 1) for epoch in model.epochs]
    own = {step: 0.01 / (1 + (step if interval == "step" else step // size)) for step in model.rates}
    assert model.rates == pytest.approx({step: rate * (1 if step == start else 3.5) for step, rate in own.items()})
    assert [body["rate"] for body in run.steps] == pytest.approx(list(own.values()))
    assert model.read == [i % 20 for i in range(len(model.read))]
    assert os.listdir("checkpoints") == [f"epoch=5-step={6 * size}.ckpt"]


def test_periodic_work_by_steps(tmp_path, monkeypatch):
    saving = ModelCheckpoint(tmp_path / "saved", every_n_train_steps=25, save_top_k=-1)
    every = {"val_check_interval": 15, "check_val_every_n_epoch": None, "callbacks": [saving]}
    with clocked(tmp_path, monkeypatch, advance=3.5):
        assert fit(model := Scheduled(), max_steps=75, **every).global_step == 75
    assert model.validated == [15, 30, 45, 60, 75] and model.sevens == 11
    saved = [torch.load(f"saved/{name}", weights_only=True)["global_step"] for name in os.listdir("saved")]
    assert sorted(step // 25 for step in saved) == [1, 2, 3] and 75 in saved


@pytest.mark.parametrize("advance", [2, 3.5])
def test_two_branches_alternate(tmp_path, monkeypatch, advance):
    class Alternating(Scheduled):
        def training_step(self, batch, index):
            branches.append(self.global_step % 2 == 0)
            return super().training_step(batch, index)

    branches = []
    with clocked(tmp_path, monkeypatch, advance=advance):
        fit(Alternating(), max_epochs=3)
    assert 10 < len(branches) < 40 and branches == [i % 2 == 0 for i in range(len(branches))]


def test_a_validation_just_before_the_end_is_not_lost(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, advance=8):
        assert fit(model := Scheduled(), max_epochs=1, val_check_interval=19).global_step == 20
    assert model.validated == [20]


def test_a_finished_run_trains_nothing(tmp_path, monkeypatch):
    with clocked(tmp_path, monkeypatch, start=40) as run:
        assert fit(Scheduled(), max_epochs=2).global_step == 40 and not run.steps


def test_a_lone_peer_trains_as_without_a_clock(tmp_path, monkeypatch):
    def train():
        torch.manual_seed(0)
        fit(model := Scheduled(), max_epochs=2, accumulate_grad_batches=3, enable_checkpointing=False)
        return model

    with clocked(tmp_path, monkeypatch):
        followed = train()
    alone = train()
    assert (followed.rates, followed.validated) == (alone.rates, alone.validated)
    torch.testing.assert_close(followed.state_dict(), alone.state_dict(), rtol=0, atol=0)
