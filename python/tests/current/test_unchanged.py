"""Trainers without edits, under starling run."""

import json

import pytest
from launched import Hub, launch, results

pytestmark = pytest.mark.slow

SAVED = {
    "huggingface": ["checkpoint-50", "checkpoint-100", "checkpoint-150", "runs/*/events*"],
    "lightning": ["lightning_logs/*/checkpoints/*.ckpt", "lightning_logs/*/events*"],
    "keras": ["last.keras"],
}


@pytest.mark.parametrize(
    "framework", ["huggingface", *(pytest.param(each, marks=pytest.mark.long) for each in ("lightning", "keras"))]
)
def test_a_trainer_attaches_and_divides_its_evaluations(tmp_path, framework):
    output = launch(tmp_path, f"trainers.py {framework}", KERAS_BACKEND="torch")
    first, second = results(tmp_path)
    assert output.count("starling: attached to") == 1
    assert first["scores"] == second["scores"]
    for each in first, second:
        assert each["reported"] == pytest.approx(each["scores"], rel=1e-5)
    assert first["trained"] + second["trained"] < 2 * 200
    assert first["evaluated"] + second["evaluated"] < 0.8 * 2 * 160
    assert json.loads((tmp_path / "result.json").read_text()) == first
    assert all(list(tmp_path.glob(f"out/{pattern}")) for pattern in SAVED[framework])


@pytest.mark.long
@pytest.mark.parametrize(("batches", "evaluations"), [("whole", [4, 2]), ("shared", [4, 4])])
def test_with_an_unknown_trainer_only_peers_with_the_speakers_state_evaluate(tmp_path, batches, evaluations):
    launch(tmp_path, "trainers.py huggingface subclass", f"--peers=2 --set=train.batches={batches}")
    assert [each["evaluated"] // 2 for each in results(tmp_path)] == evaluations


@pytest.mark.long
def test_keras_divides_its_evaluations_under_jax(tmp_path):
    launch(tmp_path, "trainers.py keras", KERAS_BACKEND="jax")
    first, second = results(tmp_path)
    assert first["reported"] == pytest.approx(second["scores"], rel=1e-5)


@pytest.mark.long
@pytest.mark.parametrize("framework", SAVED)
def test_the_speaker_stops_a_trainer_and_alone_writes_to_a_shared_folder(tmp_path, framework):
    output = launch(tmp_path, f"trainers.py {framework} early", KERAS_BACKEND="torch", OUT=str(tmp_path / "shared"))
    first, second = results(tmp_path)
    assert "the script of peer-1 has ended training at step 1" in output
    assert first["scores"] == second["scores"]
    assert second["trained"] > 50
    assert {len(list(tmp_path.glob(f"shared/{pattern}"))) for pattern in SAVED[framework]} == {1}


@pytest.mark.long
def test_a_loop_with_accelerate_attaches(tmp_path):
    launch(tmp_path, "trainers.py accelerate")
    first, second = results(tmp_path)
    assert first["scores"] == second["scores"]
    assert first["trained"] + second["trained"] < 2 * 200
    assert first["rate"] == second["rate"] == 0.01 / 8


@pytest.mark.long
@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("trainer.evaluate([]); trainer.model.save_pretrained('out')", "only evaluates"),
        ("trainer.hyperparameter_search()", "a hyperparameter search trains many models"),
        ("sys.modules['transformers'].__version__ = '4.30.2'; trainer.train()", "4.30.2 is too old"),
        ("trainer.train(); new().train()", "has already trained another model"),
    ],
)
def test_a_command_that_does_not_train_one_model_is_refused(tmp_path, line, message):
    (tmp_path / "bad.py").write_text(f"""import sys, torch
from transformers import Trainer, TrainingArguments
class Model(torch.nn.Linear):
    def forward(self, labels):
        return [self.weight.sum()]
def new():
    return Trainer(Model(1, 1), TrainingArguments("out", use_cpu=True), train_dataset=[dict(labels=1)] * 40)
trainer = new()
{line}
""")
    assert message in launch(tmp_path, "bad.py", "--peers=1", code=6)


def publish(folder, fate, code=0):
    variables = {"WANDB_MODE": "offline", "WANDB_ERROR_REPORTING": "false", "MLFLOW_DISABLE_TELEMETRY": "true"}
    with Hub() as hub:
        variables.update(hub.environment, MLFLOW_ALLOW_FILE_STORE="true", WANDB_DATA_DIR=str(folder / "staged"))
        launch(folder, f"publishes.py {folder} {fate}", "--peers=3", code, **variables)
    return hub.commits


@pytest.mark.long
def test_the_next_peer_publishes_when_the_speaker_dies(tmp_path):
    assert publish(tmp_path, "dies") == [{"author": b"peer-2"}, {"peer-2": b""}]
    assert (tmp_path / "author").read_text() == "peer-2 True"
    (metrics,) = tmp_path.glob("mlruns/0/*/metrics")
    assert sorted(path.name for path in metrics.iterdir()) == ["peer-1", "peer-2"]
    logs = list(tmp_path.glob("wandb/offline-run-*/*.wandb"))
    logged = b"".join(log.read_bytes() for log in logs)
    assert len({log.name for log in logs}) == 1
    assert b"peer-2/0/" in logged and b"peer-2/199/" in logged and b"peer-3/0/" not in logged
    assert b"final-model" in logged


@pytest.mark.long
def test_a_stopped_run_publishes_no_model(tmp_path):
    assert publish(tmp_path, "stops", code=1) == []
    assert (tmp_path / "author").read_text() in ("peer-1 False", "peer-2 False")
    assert not any(b"final-model" in log.read_bytes() for log in tmp_path.glob("wandb/offline-run-*/*.wandb"))
