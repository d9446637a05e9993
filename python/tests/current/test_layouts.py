"""A Trainer shares its batches whatever its processes and its data, and ends with the weights of one machine."""

import pytest
import torch
from clocked import always, clocked
from launched import alone, launch, results
from starling._frameworks.huggingface.group import spread
from starling._summing.batch import Piece
from starling.huggingface import MeshCallback
from test_huggingface import QUIET
from transformers import Trainer, TrainingArguments

SHARED = "--peers=2 --set=train.batches=shared --set=train.min_bits=32"


def check(folder, words, reference, flags=SHARED):
    output = launch(folder, f"layouts.py {words}", flags)
    expected = alone(folder, f"layouts.py {reference}")
    assert "method     exact" in output and "the same on all peers" in output, output
    for peer in results(folder):
        assert peer["steps"] == expected["steps"]
        assert peer["weights"] == pytest.approx(expected["weights"], abs=1e-4)
        assert peer["loss"] == pytest.approx(expected["loss"], abs=1e-3)
        assert 0 < len(peer["trained"]) < 0.8 * len(expected["trained"])
    return output


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "reference"),
    [
        ("peer-1=2", "double"),
        ("peer-2=2", ""),
        ("peer-1=2 peer-2=2 rows", "rows double"),
        ("peer-1=2 data-parallel", "double"),
        ("peer-1=2 fsdp", "double"),
        ("deepspeed by-accelerate", ""),
        ("deepspeed zero1 rows", "rows"),
        ("deepspeed peer-1=2", "double"),
        ("deepspeed peer-2=2 rows", "rows"),
        ("stream", "stream"),
        ("stream peer-1=2", "stream double"),
    ],
)
def test_the_run_has_the_batch_and_the_result_of_its_first_host(tmp_path, words, reference):
    rows = 16 if "peer-1=2" in words else 8
    assert f"the run's batch has {rows} rows" in check(tmp_path, words, reference)


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("words", ["peer-2=2 fsdp", "deepspeed peer-1=2 peer-2=2", "stream"])
def test_a_restarted_peer_takes_the_state_of_another(tmp_path, words):
    reference = "stream" * ("stream" in words) + " double" * ("peer-1=2" in words)
    output = launch(tmp_path, f"layouts.py {words} dies", f"{SHARED} --set=worker.restarts=1", traces=True)
    expected = alone(tmp_path, f"layouts.py {reference}")
    assert "does not share" not in output
    for peer in results(tmp_path):
        assert peer["weights"] == pytest.approx(expected["weights"], abs=1e-4)
        assert peer["trained"]


@pytest.mark.slow
@pytest.mark.long
def test_a_peer_that_runs_out_of_memory_keeps_the_batch_of_the_run(tmp_path):
    output = launch(tmp_path, "layouts.py overflows", SHARED)
    first, second = results(tmp_path)
    assert first["weights"] == second["weights"] and first["steps"] == second["steps"] == 48
    assert "W130" not in output


@pytest.mark.parametrize(
    ("sizes", "ranks", "calls"),
    [([4], 2, [2, 2]), ([4, 4, 4], 2, [4, 4, 2, 2]), ([4, 4], 2, [4, 4]), ([2], 4, [1, 1]), ([5, 5], 4, [2, 3, 2, 3])],
)
def test_the_last_pieces_of_a_task_occupy_all_ranks(sizes, ranks, calls):
    task = [Piece(number, range(size), 8) for number, size in enumerate(sizes)]
    pieces = spread(task, ranks, lambda _: True)
    assert [len(piece.parts) for piece in pieces] == calls
    assert [(p.number, row) for p in pieces for row in p.parts] == [(p.number, row) for p in task for row in p.parts]
    assert spread(task, ranks, lambda _: False) == task


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "flag"),
    [
        *((words, "") for words in ("lightning", "lightning fsdp", "accelerate", "accelerate fsdp")),
        *((words, "--loss=mean") for words in ("fsdp", "deepspeed", "deepspeed zero0", "accelerate deepspeed")),
        ("deepspeed zero1 bfloat16", "--loss=mean"),
    ],
)
def test_other_loops_share_their_batches_between_equal_groups(tmp_path, words, flag):
    output = launch(tmp_path, f"replicas.py {words}", f"{SHARED} {flag}")
    expected = alone(tmp_path, f"replicas.py {words}")
    assert f"method     {'declared' if flag else 'exact'}" in output and "the same on all peers" in output, output
    for peer in results(tmp_path):
        assert peer["weights"] == pytest.approx(expected["weights"], abs=0.02 if "bfloat16" in words else 1e-5)
        assert len(peer["trained"]) < 0.8 * len(expected["trained"])


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("words", ["lightning peer-2=1", "accelerate peer-2=4"])
def test_other_loops_end_with_one_model_on_unequal_groups(tmp_path, words):
    output = launch(tmp_path, f"replicas.py {words}")
    first, second = results(tmp_path)
    assert "add --peers gpus" in output and "W130" not in output, output
    assert first["weights"] == second["weights"]


@pytest.mark.parametrize("start", [0, 4])
def test_a_peer_reads_a_stream_from_the_step_of_the_run(tmp_path, monkeypatch, start):
    class Numbers(torch.utils.data.IterableDataset):
        def __iter__(self):
            return ({"labels": number} for number in range(5))

    class Model(torch.nn.Linear):
        def forward(self, labels):
            seen.append(labels.item())
            return {"loss": self.weight.sum()}

    seen = []
    options = QUIET | {"per_device_train_batch_size": 1, "gradient_accumulation_steps": 2, "max_steps": 7}
    with clocked(tmp_path, monkeypatch, start=start, tasks=always((0, 1))):
        arguments = TrainingArguments("out", **options)
        Trainer(Model(1, 1), arguments, train_dataset=Numbers(), callbacks=[MeshCallback()]).train()
    assert seen == [0, 2, 4, 0, 2, 4, 0][start:]
