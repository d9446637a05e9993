"""One peer of a plain loop whose calls are divided, beside a fake agent and a peer that never answers."""

import json
import pathlib
import random
import runpy
import sys
from unittest import mock

import pytest
import starling
import torch
from clocked import always, clocked
from starling._auto import command, plain
from starling._calls import graphs, outputs
from starling._calls.joints import Part
from starling._summing import gradients
from starling._summing.upload import Upload
from starling._unedited import auto
from torch.nn import functional

SCRIPT = pathlib.Path(__file__).parent / "scripts/unchanged/calls.py"
CUTS = [{"first": 0, "count": 5, "peer": 1, "own": True}, {"first": 5, "count": 7, "peer": 2}]
BOTH = always((0, 5), (5, 7))
pytestmark = pytest.mark.skipif(torch.__version__ < "2.1", reason="divided calls need PyTorch 2.1")


def run_script(words):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "argv", [str(SCRIPT), *words.split()])
        runpy.run_path(str(SCRIPT), run_name="__main__")
    return json.loads(pathlib.Path("result.json").read_text())


@pytest.fixture
def divide(monkeypatch, tmp_path):
    """Return a function that runs the script as under starling run, and returns its result and the fake run."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(command, "_is_edited", lambda: False)
    monkeypatch.setattr(plain, "may_attach_later", lambda: False)

    def run(words, tasks=BOTH, cuts=CUTS, **options):
        auto.loop.cache_clear()
        with monkeypatch.context() as patch:
            patch.setattr(torch.optim.Optimizer, "__init__", torch.optim.Optimizer.__init__)
            patch.setattr(command, "_attached", set())
            patch.setattr(starling.Mesh, "current", None)
            patch.setenv(command.OWNER, "")
            auto.attach(torch)
            with clocked(tmp_path, patch, tasks=tasks, **options) as fake:
                fake.cuts = cuts
                try:
                    return run_script(words), fake
                finally:
                    auto.loop().end()

    return run


def warnings_in(caplog):
    return [record.getMessage() for record in caplog.records if record.name == "starling"]


def assert_same(result, expected, tolerance=1e-5):
    assert result["weights"] == pytest.approx(expected["weights"], abs=tolerance)
    assert result["losses"] == pytest.approx(expected["losses"], abs=tolerance)


@pytest.mark.parametrize(
    "name",
    [
        *("classes", "accumulation", "changing_rows", "checkpoints", "negatives", "chain", "teacher", "gan", "lbfgs"),
        *("language", "logits_now_and_then", "frozen_critic", "lazy", "language compiles", "file_names"),
    ],
)
def test_a_backup_takes_the_steps_of_one_machine(divide, caplog, name):
    expected = run_script(name)
    result, run = divide(name)
    assert_same(result, expected)
    assert len(run.exchanges) >= 10 and not warnings_in(caplog)
    assert not any(step["batch"]["missed"] for step in run.steps)


@pytest.mark.parametrize(
    ("name", "why"),
    [
        ("logits_always", "its outputs are too large to send"),
        ("related_rows", "its rows depend on each other"),
        ("related_gradients", "the gradient of a row depends on the other rows"),
        ("related_if_many", "its rows depend on each other"),
        ("misfit", "their outputs do not fit together"),
        ("noise", "on random numbers other than dropout"),
        ("attribute", "it changes the attribute seen of Module"),
        ("variable", "it changes the variable collected of __main__"),
        ("closure", "it keeps a tensor that it has computed"),
        ("hook", "the script has a hook on one of its layers"),
        ("gradient_penalty", "with torch.autograd.grad, or twice"),
    ],
)
def test_a_call_that_must_stay_whole_is_named_once_and_its_layers_are_divided(divide, caplog, name, why):
    expected = run_script(name)
    result, run = divide(name)
    assert_same(result, expected)
    (message,) = warnings_in(caplog)
    assert why in message
    assert run.exchanges[-1][0]["step"] >= 14


@pytest.mark.parametrize("name", ["dropout", "batchnorm", "half"])
def test_a_piece_does_not_depend_on_the_peer_that_computes_it(divide, name):
    others = [{**cut, "own": not cut.get("own")} for cut in CUTS]
    first, _ = divide(name)
    second, _ = divide(name, always((5, 7), (0, 5)), others)
    assert first["losses"][:3] == pytest.approx(second["losses"][:3], abs=1e-6)
    assert first["weights"] == pytest.approx(second["weights"], abs=2e-3 if name == "half" else 1e-5)


def test_dropout_differs_between_pieces_and_leaves_the_scripts_random_numbers_alone(divide):
    halves = [{"first": 0, "count": 6, "peer": 1, "own": True}, {"first": 6, "count": 6, "peer": 2}]
    result, _ = divide("equal_rows", always((0, 6), (6, 6)), halves)
    assert result["halves"][0] != result["halves"][1]
    assert result["next"] == divide("equal_rows")[0]["next"] == run_script("equal_rows without-dropout")["next"]


def test_unused_logits_do_not_travel(divide):
    _, run = divide("language")
    assert max(len(data) for _, data in run.exchanges) < 1000


@pytest.mark.parametrize("name", ["classes", "language", "accumulation", "chain", "checkpoints"])
def test_gradients_leave_early_only_if_they_are_final(divide, monkeypatch, name):
    monkeypatch.setattr(gradients, "HOST_BUCKET", 128)
    monkeypatch.setattr(gradients, "DEVICE_BUCKET", 128)
    with (
        mock.patch.object(Upload, "_send_early", autospec=True, side_effect=Upload._send_early) as early,
        mock.patch.object(Upload, "withdraw", autospec=True, side_effect=Upload.withdraw) as withdrawn,
    ):
        result, _ = divide(name)
    assert_same(result, run_script(name))
    assert not withdrawn.called
    assert early.called == (name != "chain")  # its last call lacks the parameters that leave first


def test_a_step_without_a_sum_has_the_whole_gradient(divide, monkeypatch):
    expected = run_script("negatives")
    monkeypatch.setattr("starling._summing.channel.Channel.receive", lambda self: self.close())
    assert_same(divide("negatives")[0], expected)


def test_a_step_whose_cuts_are_unknown_fits_those_of_the_other_peers(divide):
    result, unknown = divide("chain", cuts=[])
    _, known = divide("chain")
    assert_same(result, run_script("chain"))
    assert [submit["division"] for submit in unknown.submits] == [submit["division"] for submit in known.submits]


def test_a_peer_without_a_piece_times_the_passes_of_its_task(divide):
    _, run = divide("chain", cuts=[{**cut, "own": False} for cut in CUTS])
    times = [min(submit["work"], submit["lone"]) for submit in run.submits if submit["work"]]
    assert times and min(times) > 1000  # nanoseconds


def test_an_audit_repeats_a_call_and_leaves_the_step_as_it_was(divide):
    expected = run_script("chain")
    result, run = divide("chain", audits=lambda _: 2)
    assert_same(result, expected)
    assert len(run.samples) == len(run.steps) + 1 and all(any(sample["sketch"]) for sample in run.samples)
    assert len({tuple(submit["batch"]) for submit in run.submits}) == len(run.samples)


@pytest.mark.parametrize(
    ("loss", "counts"),
    [
        (lambda x, y: functional.cross_entropy(x, y), [3]),
        (lambda x, y: functional.cross_entropy(x, y, torch.tensor([1.0, 5.0])), [7]),
        (lambda x, y: functional.cross_entropy(x, y, reduction="sum") / (y >= 0).sum(), [3]),
        (lambda x, y: x[y >= 0].square().mean() + functional.mse_loss(x, 0 * x.detach()), [6, 8]),
        (lambda x, y: x.mean() / 4, [32]),
        (lambda x, y: x.square().mean().sqrt(), None),
    ],
)
def test_the_graph_of_a_loss_shows_its_denominators(loss, counts):
    assert graphs.denominators(loss(torch.randn(4, 2, requires_grad=True), torch.tensor([0, -100, 1, 0]))) == counts


def test_a_piece_survives_its_encoding_and_damaged_bytes_raise_nothing():
    rows = range(2, 5)
    values = [torch.randn(3, 2).bfloat16(), torch.tensor(1.5), torch.zeros(3, 0), None]
    parts = [Part(rows, (3, 9) if value is None else tuple(value.shape), value, [2.0]) for value in values]
    data = outputs.encode(outputs.Piece(rows, [1.0], parts))
    piece = outputs.decode(data)
    assert [part._replace(value=None) for part in piece.parts] == [part._replace(value=None) for part in parts]
    assert all(torch.equal(part.value, value.cpu()) for part, value in zip(piece.parts[:3], values))
    print("seed", seed := 7)
    generator, refused = random.Random(seed), 0
    for _ in range(2000):
        damaged = data[: generator.randrange(1, 2 * len(data))]
        damaged[generator.randrange(len(damaged))] = generator.choice(b'019-[],"e.\xff')
        refused += outputs.decode(damaged) is None
    assert refused > 500


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("from transformers import AutoModel\nclass Trainer:", False),
        ("from transformers import AutoModel\nencoder.fit(labels)", False),
        ("from transformers import AutoModel, Trainer", True),
        ("from transformers import (\n    AutoModel,\n    Seq2SeqTrainer,\n)", True),
        ("import transformers\ntransformers.Trainer()", True),
        ("import keras\nmodel.fit(x)", True),
    ],
)
def test_a_loop_waits_only_for_the_trainer_of_a_library(monkeypatch, text, expected):
    monkeypatch.setattr(command, "text", lambda: text)
    monkeypatch.setattr(plain, "TRAINER_MODULES", set())
    assert plain.may_attach_later() == expected
