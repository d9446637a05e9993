"""A restarted trainer gets a warning only if its schedule starts anew."""

import glob

import pytest
from forked import together
from restarts import Restarts
from test_huggingface import trainer_of
from test_lightning_clock import DATA, Scheduled
from test_lightning_clock import trainer_of as lightning_trainer_of
from torch.utils.data import DataLoader


def hugging_face(steps, resume):
    trainer_of(max_steps=steps, save_steps=8).train(resume_from_checkpoint=resume)


def lightning(steps, resume):
    path = glob.glob("checkpoints/*")[0] if resume else None
    trainer = lightning_trainer_of(max_steps=steps, limit_val_batches=0)
    trainer.fit(Scheduled("epoch"), DataLoader(DATA), ckpt_path=path)


@pytest.mark.parametrize("train", [hugging_face, lightning])
@pytest.mark.parametrize("resume", [False, True])
def test_the_warning_names_the_trainers_own_way_to_resume(tmp_path, monkeypatch, caplog, train, resume):
    run = Restarts(tmp_path, monkeypatch)
    with run.process():
        train(8, False)
    with run.process():
        train(12, resume)
    said = [
        record.getMessage() for record in caplog.records if record.name == "starling" and record.module != "generators"
    ]
    assert len(said) == (not resume) and all("the trainer's schedule starts anew: pass" in text for text in said)


@pytest.mark.parametrize("recipe", ["auto", pytest.param("trickle", marks=pytest.mark.long)])
@pytest.mark.parametrize("train", [hugging_face, lightning])
def test_a_new_run_begins_at_the_trainers_own_checkpoint(tmp_path, train, recipe):
    def script(_):
        with pytest.MonkeyPatch.context() as patch:
            patch.delenv("STARLING_SOCKET")
            train(48, False)
        train(64, True)

    together(tmp_path, script, "--set=train.batches=whole", f"--set=train.recipe={recipe}")
    for peer in "ab":
        log = (tmp_path / peer / "log").read_text()
        assert "64 of 64" in log and "has ended training" not in log, log
