"""Plain loops without edits or options on real peers, whose calls are divided."""

import json

import pytest
from launched import alone, launch, results

pytestmark = pytest.mark.slow
SHARED = "--set=train.batches=shared --set=train.min_bits=32"  # however busy the machine is


def assert_lone(peer, expected):
    assert peer["weights"] == pytest.approx(expected["weights"], abs=1e-5)
    assert peer["losses"] == pytest.approx(expected["losses"], abs=1e-5)


def assert_divided(folder, output, expected):
    assert "method     exact" in output and "warning" not in output, output
    for peer in results(folder):
        assert_lone(peer, expected)
    assert sum(peer["rows"] for peer in results(folder)) <= 1.3 * expected["rows"]


@pytest.mark.parametrize(
    "words",
    [
        "chain",
        *(pytest.param(each, marks=pytest.mark.long) for each in ("gan", "logits_now_and_then", "teacher", "compiled")),
    ],
)
@pytest.mark.parametrize("option", ["", pytest.param("--loss=sum", marks=pytest.mark.long)])
def test_two_peers_divide_the_rows_and_have_the_lone_losses(tmp_path, words, option):
    output = launch(tmp_path, f"calls.py {words} long paced", f"--peers=2 {SHARED} {option}")
    expected = alone(tmp_path, f"calls.py {words} long")
    assert_divided(tmp_path, output, expected)


@pytest.mark.long
def test_a_loop_with_accelerate_needs_no_known_length(tmp_path):
    output = launch(tmp_path, "endless.py", f"--peers=2 {SHARED}")
    expected = alone(tmp_path, "endless.py")
    assert_divided(tmp_path, output, expected)


@pytest.mark.long
def test_such_a_loop_averages_in_a_run_that_shares_no_batches(tmp_path):
    output = launch(tmp_path, "endless.py", "--peers=2 --set=train.batches=whole")
    first, second = results(tmp_path)
    assert "the length of this loop is unknown" in output, output
    assert first["weights"] == second["weights"] and first["losses"][0] != second["losses"][0]


@pytest.mark.long
def test_three_unequal_peers_lose_no_sample_with_a_killed_one(tmp_path):
    output = launch(tmp_path, "calls.py accumulation paced dies", f"--peers=3 {SHARED}")
    expected = alone(tmp_path, "calls.py accumulation")
    assert "method     exact" in output and "missing" not in output and len(results(tmp_path)) == 2, output
    for peer in results(tmp_path):
        assert_lone(peer, expected)


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "line"),
    [
        ("lone_call", "method     exact"),
        ("other_branch", "gets other calls"),
        ("other_inputs", "or other inputs"),
        ("other_labels", "have other data"),
    ],
)
def test_a_peer_that_differs_does_not_spoil_the_speakers_model(tmp_path, words, line):
    output = launch(tmp_path, f"calls.py {words} paced", f"--peers=2 {SHARED}")
    assert line in output, output
    assert_lone(json.loads((tmp_path / "result.json").read_text()), alone(tmp_path, f"calls.py {words}"))


@pytest.mark.long
def test_peers_whose_calls_are_too_short_to_divide_train_alone_with_the_same_result(tmp_path):
    output = launch(tmp_path, "calls.py classes longest")
    assert output.count("the fastest peer trains alone") == 1 and "warning" not in output, output
    assert_lone(json.loads((tmp_path / "result.json").read_text()), alone(tmp_path, "calls.py classes longest"))


@pytest.mark.long
def test_verify_compares_divided_calls(tmp_path):
    assert "which is rounding" in launch(tmp_path, "calls.py dropout long paced", "--peers=2 --verify")


@pytest.mark.long
def test_a_run_that_shares_no_batches_names_the_edits(tmp_path):
    output = launch(tmp_path, "calls.py classes", "--peers=2 --set=train.batches=whole", code=6)
    assert "needs peers that share batches" in output and "starling.wrap(optimizer, model)" in output, output


@pytest.mark.long
def test_a_run_that_has_failed_is_known_not_to_resume(tmp_path):
    output = launch(tmp_path, "calls.py classes fails", "--peers=1", code=6)
    assert "repeat the command with --fresh" in output and "resumes from it" not in output, output
