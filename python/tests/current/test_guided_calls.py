"""Lightning and accelerate without accumulation have the calls of their models divided."""

import accelerate
import lightning
import pytest
import starling
import torch
from clocked import always, clocked
from starling._loops.unedited import Unedited
from starling.lightning import MeshCallback
from torch import nn
from torch.utils.data import DataLoader

CUTS = [{"first": 0, "count": 3, "peer": 1, "own": True}, {"first": 3, "count": 5, "peer": 2}]
BOTH = always((0, 3), (3, 5))
EPOCHS, STEPS = 3, 4


class Job(lightning.LightningModule):
    """Its loss relates the rows."""

    def __init__(self, noise=0.0, generator=None):
        super().__init__()
        torch.manual_seed(0)
        self.layer = nn.Linear(2, 2)
        self.loader = DataLoader(torch.randn(8 * STEPS, 2), 8, shuffle=True, generator=generator)
        self.optimizer = torch.optim.SGD(self.parameters(), 0.1)
        self.noise = noise
        self.batches = []

    def training_step(self, batch, _=None):
        self.batches.append(batch.tolist())
        features = self.layer(batch + self.noise * torch.randn_like(batch))
        return nn.functional.cross_entropy(features @ features.T, torch.arange(len(batch)))

    def configure_optimizers(self):
        return self.optimizer

    def weights(self):
        return nn.utils.parameters_to_vector(self.parameters()).tolist()


def fit(job, *callbacks):
    options = {"logger": False, "enable_checkpointing": False, "enable_progress_bar": False, "accelerator": "cpu"}
    lightning.Trainer(max_epochs=EPOCHS, callbacks=list(callbacks), **options).fit(job, job.loader)
    return job


def loop(job, is_attached):
    loader = accelerate.Accelerator(cpu=True).prepare(job.loader)
    passes = is_attached and Unedited(starling.wrap(job.optimizer, job).mesh, loader, EPOCHS)
    for _ in range(EPOCHS):
        for batch in passes.next_epoch(lambda: iter(loader)) if passes else loader:
            loss = job.training_step(batch)
            job.optimizer.zero_grad()
            loss.backward()
            job.optimizer.step()
    if passes:
        passes.close()
    return job


def test_lightning_has_its_lone_order_and_weights(tmp_path, monkeypatch):
    expected = fit(Job(generator=torch.Generator().manual_seed(1)))
    with clocked(tmp_path, monkeypatch, tasks=BOTH) as run:
        run.cuts = CUTS
        job = fit(Job(generator=torch.Generator().manual_seed(1)), MeshCallback())
    assert job.batches == expected.batches
    assert job.weights() == pytest.approx(expected.weights(), abs=1e-6)
    assert len(run.exchanges) == EPOCHS * STEPS - 2
    assert "Interception" not in nn.Module.__call__.__code__.co_qualname


def test_a_trainer_whose_calls_stay_whole_says_why_and_stops_sharing(tmp_path, monkeypatch, caplog):
    job = Job()
    job.layer.register_forward_hook(lambda *_: None)
    with clocked(tmp_path, monkeypatch, tasks=BOTH) as run:
        fit(job, MeshCallback())
    assert caplog.text.count("the calls of Linear cannot be divided, because the script has a hook") == 1
    assert "batch" not in run.steps[-1]


def test_a_loop_with_accelerate_has_its_lone_order_and_noise(tmp_path, monkeypatch):
    expected = loop(Job(noise=1), is_attached=False)
    with clocked(tmp_path, monkeypatch, tasks=BOTH) as run:
        run.cuts = CUTS
        job = loop(Job(noise=1), is_attached=True)
    assert job.batches == expected.batches and len(run.exchanges) > STEPS
    assert job.weights() == pytest.approx(expected.weights(), abs=1e-6)


def test_such_a_loop_continues_its_epoch_once_it_has_met_a_peer_with_other_noise(tmp_path, monkeypatch):
    expected = loop(Job(noise=1), is_attached=False)
    with clocked(tmp_path, monkeypatch, tasks=BOTH) as run:
        run.cuts = CUTS
        met = property(lambda _: len(run.steps) > STEPS + 1)
        monkeypatch.setattr("starling._calls.guided.Guided.has_met_other_inputs", met)
        job = loop(Job(noise=1), is_attached=True)
    assert job.batches[: 2 * STEPS] == expected.batches[: 2 * STEPS]
    assert job.weights() != pytest.approx(expected.weights(), abs=1e-3)
