"""Unedited loops under starling run --loss, and starling run --verify."""

import json
import re

import pytest
from launched import alone, launch, results

pytestmark = pytest.mark.slow
ROWS = 16 * 12 + 3  # of an epoch
ALONE = "the fastest peer trains alone"


def flags(words, more=""):
    """The peers share every batch, however busy the machine is."""
    settings = "--set=train.batches=shared --set=train.min_bits=32"
    return f"--peers=2 {settings} --loss={'sum' if 'sum' in words else 'mean'} {more}"


@pytest.mark.parametrize(
    "words",
    [
        "sum accumulates workers",
        *(
            pytest.param(words, marks=pytest.mark.long)
            for words in (
                "",
                "ranks",
                "accelerate",
                "accelerate sum",
                "fabric",
                "stream",
                "cycle sum",
                "two-optimizers alternates",
            )
        ),
    ],
)
def test_two_peers_take_the_steps_of_one_machine(tmp_path, words):
    output = launch(tmp_path, f"loop.py {words}", flags(words))
    expected = alone(tmp_path, f"loop.py {words}")
    first, second = results(tmp_path)
    assert "method     declared" in output and "warning" not in output and "missing" not in output, output
    for peer in first, second:
        assert peer["weights"] == pytest.approx(expected["weights"], abs=1e-5)
        assert peer["evaluated"] == expected["evaluated"]
        assert len(peer["trained"]) < 0.75 * len(expected["trained"])
    assert json.loads((tmp_path / "result.json").read_text()) == first


@pytest.mark.long
@pytest.mark.parametrize("words", ["", "accelerate"])  # that reads ahead
def test_peers_whose_steps_are_too_short_to_share_train_alone_with_the_same_result(tmp_path, words):
    output = launch(tmp_path, f"loop.py unpaced {words}", "--peers=2 --loss=mean")
    expected = alone(tmp_path, f"loop.py unpaced {words}")
    assert output.count(ALONE) == 1, output
    assert "method     declared" in output and "warning" not in output, output
    result = json.loads((tmp_path / "result.json").read_text())  # the launcher does not wait for the other peer
    assert result["weights"] == pytest.approx(expected["weights"], abs=1e-5)
    assert result["trained"][-ROWS:] == expected["trained"][-ROWS:]


@pytest.mark.long
def test_a_peer_that_stands_by_completes_the_run_if_the_other_dies(tmp_path):
    output = launch(tmp_path, "loop.py unpaced dies-late", "--peers=2 --loss=mean")
    result = json.loads((tmp_path / "result.json").read_text())
    assert ALONE in output and "from peer-2" in output and "missing" not in output, output
    assert result["weights"] == pytest.approx(alone(tmp_path, "loop.py unpaced")["weights"], abs=1e-5)


@pytest.mark.long
def test_peers_that_keep_their_divided_batches_never_train_alone(tmp_path):
    output = launch(tmp_path, "loop.py unpaced cycle", "--peers=2 --loss=mean")
    expected = alone(tmp_path, "loop.py unpaced cycle")
    assert ALONE not in output and "missing" not in output, output
    for peer in results(tmp_path):
        assert peer["weights"] == pytest.approx(expected["weights"], abs=1e-5)


@pytest.mark.long
def test_peers_with_batchnorm_and_dropout_end_with_one_model(tmp_path):
    launch(tmp_path, "loop.py batchnorm dropout", flags(""))
    first, second = results(tmp_path)
    assert first["weights"] == second["weights"]
    assert first["loss"] < 1.3 * alone(tmp_path, "loop.py batchnorm dropout")["loss"]


@pytest.mark.long
def test_peers_whose_rates_follow_their_own_losses_share_all_steps(tmp_path):
    output = launch(tmp_path, "loop.py plateau", flags(""))
    first, second = results(tmp_path)
    assert "method     declared" in output and first["weights"] == second["weights"], output


@pytest.mark.long
def test_a_loop_that_has_fallen_behind_sees_only_models_of_the_run(tmp_path):
    launch(tmp_path, "loop.py lags", flags(""))
    behind, ahead = results(tmp_path)
    assert behind["sums"] != ahead["sums"] and set(behind["sums"]) <= set(ahead["sums"])
    assert behind["weights"] == ahead["weights"]


@pytest.mark.long
def test_a_loop_that_has_trained_no_divided_batch_fails(tmp_path):
    assert "trains only full batches" in launch(tmp_path, "loop.py leaves-at-short", flags(""), code=6)


@pytest.mark.long
def test_the_run_survives_its_first_peer_which_cannot_return(tmp_path):
    output = launch(tmp_path, "loop.py dies", flags("", "--set=worker.restarts=1"))
    result = json.loads((tmp_path / "result.json").read_text())
    assert "starts again" not in output and "can neither join" not in output
    assert result["loss"] == pytest.approx(alone(tmp_path, "loop.py")["loss"], rel=0.1)


@pytest.mark.long
def test_a_process_group_without_the_option_is_told_of_it(tmp_path):
    assert "--loss mean or --loss sum" in launch(tmp_path, "loop.py ranks", "--peers=1", code=6)


def verify(folder, command, more, code=0):
    output = launch(folder, command, f"--peers=2 --verify {more}", code)
    assert [path.name for path in folder.iterdir()] == [command.split()[0]]
    return output


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "declared", "advice"), [("sum batchnorm", "mean", "sum"), ("dropout", "sum", "mean")]
)
def test_verify_exposes_a_wrong_declaration(tmp_path, words, declared, advice):
    assert f"use --loss {advice}" in verify(tmp_path, f"loop.py {words}", f"--loss={declared}", code=1)


@pytest.mark.long
def test_verify_tells_batchnorm_from_a_wrong_declaration(tmp_path):
    output = verify(tmp_path, "loop.py batchnorm dropout", "--loss=mean")
    lines = r"gradients .*which is rounding\nupdates .*explain\nbatchnorm .* by up to \d\d+ %\nspeed-up .*\nlimit "
    assert re.search(lines, output), output


@pytest.mark.long
@pytest.mark.parametrize("words", ["rows", "deepspeed peer-1=2"])
def test_verify_compares_the_steps_of_a_trainer(tmp_path, words):
    assert "which is rounding" in verify(tmp_path, f"layouts.py {words}", "")
