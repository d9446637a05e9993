"""Runs whose hosts compute different things, and runs whose hosts only seem to."""

import json
import re

import pytest
from launched import alone, launch

pytestmark = pytest.mark.slow
LONG_LOOPS = [pytest.param(loop, marks=pytest.mark.long) for loop in ("trainer", "declared", "accumulate", "plain")]


def run(folder, loop, words, peers=2, code=0):
    flags = f"--peers={peers} --set=train.batches=shared --set=train.min_bits=32"
    is_plain = loop in ("declared", "plain")  # the script names a Trainer, so only the option makes those attach
    return launch(folder, f"audited.py {loop} {words}", flags + " --loss=mean" * is_plain, code)


def assert_lone_weights(folder, loop, words=""):
    weights = json.loads((folder / "result.json").read_text())["weights"]
    assert weights == pytest.approx(alone(folder, f"audited.py {loop} {words}")["weights"], abs=1e-5)


def warnings(output):
    return re.findall(r"^warning +peer-\d: (.*)", output, re.MULTILINE)


def method(output):
    return re.search(r"^method +(.*)", output, re.MULTILINE)[1]


@pytest.mark.long
@pytest.mark.parametrize(
    ("fault", "cause"), [("tanh", "its gradient differs"), ("collator", "other calls or other inputs")]
)
def test_a_host_whose_calls_compute_something_else_never_counts(tmp_path, fault, cause):
    output = run(tmp_path, "plain", f"peer-2:{fault}")
    (line,) = (line for line in warnings(output) if "initial weights" not in line)
    assert cause in line, output
    assert_lone_weights(tmp_path, "plain")


@pytest.mark.parametrize("loop", LONG_LOOPS[:3])
@pytest.mark.parametrize(("fault", "cause"), [("tanh", "another loss"), ("collator", "other data")])
def test_a_host_that_computes_something_else_never_counts(tmp_path, loop, fault, cause):
    output = run(tmp_path, loop, f"peer-2:{fault}")
    (line,) = (line for line in warnings(output) if "initial weights" not in line)
    assert line.startswith("peer-2 has failed its audits") and cause in line, output
    assert method(output).startswith("suspect: peer-2 failed the audits, but has spoiled no step"), output
    assert_lone_weights(tmp_path, loop)


@pytest.mark.long
def test_a_wrong_host_that_begins_first_never_counts(tmp_path):
    output = run(tmp_path, "plain", "peer-1:late peer-2:tanh")
    assert "the next step waits for more scripts" in output, output
    assert method(output).startswith("suspect: peer-2 failed the audits, but has spoiled no step"), output
    assert_lone_weights(tmp_path, "plain")


@pytest.mark.long
@pytest.mark.parametrize("loop", ["plain", "declared"])
def test_a_wrong_host_with_moments_from_its_first_step_never_counts(tmp_path, loop):
    output = run(tmp_path, loop, "momentum peer-2:tanh")
    assert method(output).startswith("suspect: peer-2 failed the audits, but has spoiled no step"), output
    assert_lone_weights(tmp_path, loop, "momentum")


@pytest.mark.long
@pytest.mark.parametrize("loop", ["plain", "declared"])
def test_a_host_whose_first_step_rounds_otherwise_is_audited_and_trains(tmp_path, loop):
    output = run(tmp_path, loop, "momentum peer-2:bfloat16")
    assert not warnings(output) and re.match(r"(exact|declared): .* \([1-9] audits?\)", method(output)), output
    assert int(re.search(r"peer-2 trained (\d+) %", output)[1]) > 0, output


@pytest.mark.parametrize("loop", ["declared", *LONG_LOOPS[::2]])
def test_a_device_that_begins_to_fail_is_named_with_its_steps(tmp_path, loop):
    output = run(tmp_path, loop, "peer-2:noise")
    assert [line[:27] for line in warnings(output)] == ["peer-2 has failed its audit"], output
    assert re.match(r"suspect: peer-2 failed the audits, and may have spoiled steps \d to [89]", method(output)), output
    if loop != "declared":  # which cannot train the portion of an outlier again
        assert_lone_weights(tmp_path, loop)


@pytest.mark.parametrize("loop", LONG_LOOPS)
def test_the_run_has_the_first_hosts_weights_and_no_loss_scale(tmp_path, loop):
    output = run(tmp_path, loop, "peer-2:weights peer-2:scaler")
    (line,) = warnings(output)
    assert "initial weights differ" in line, output
    assert re.match(r"(exact|declared): .* \([1-9] audits?\)", method(output)), output
    assert_lone_weights(tmp_path, loop)


@pytest.mark.parametrize("loop", LONG_LOOPS)
@pytest.mark.parametrize(
    ("words", "verdicts"),
    [
        ("dropout peer-2:bfloat16", "exact declared unchecked"),
        ("dropout", "exact declared"),
        ("augments", "unchecked"),
        ("batchnorm", "approximate"),
    ],
)
def test_there_is_no_false_alarm(tmp_path, loop, words, verdicts):
    output = run(tmp_path, loop, words)
    if loop == "plain" and words == "augments":  # its peers must have the same inputs
        assert warnings(output) and all("other calls or other inputs" in line for line in warnings(output)), output
        return
    assert not warnings(output) and method(output).partition(":")[0] in verdicts, output


@pytest.mark.long
def test_three_hosts_that_all_disagree_end_before_they_train(tmp_path):
    output = run(tmp_path, "trainer", "peer-2:tanh peer-3:sigmoid", peers=3, code=6)
    assert "each of the 3 hosts differs from most others" in output and "progress" not in output, output
