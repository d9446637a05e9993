"""A script means the same under a real agent as it does alone."""

import json
import shlex
import shutil
import subprocess

import numpy as np
import pytest
from mesh import PATIENCE, SCRIPTS, Peer
from preload import python

pytestmark = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")


@pytest.fixture
def start(tmp_path):
    peers = []

    def start(script, *settings, beside=None):
        flags = tuple(word for setting in settings for word in ("--set", setting))
        name, *arguments = shlex.split(script)
        interpreter = python("torch") if "from linear import" in (SCRIPTS / name).read_text() else python()
        command = *interpreter, SCRIPTS / name, *arguments
        peers.append(Peer(tmp_path / str(len(peers)), *command, flags=flags, beside=beside))
        return peers[-1]

    yield start
    for peer in peers:
        peer.kill()


def shown(peer, name):
    return json.loads(peer.wait_for(rf"(?m)^{name} (.*)\n"))


def exported(peer, name):
    subprocess.run(["starling", "model", "export", "agent.checkpoints", "out.npz"], cwd=peer.folder, check=True)
    return np.load(peer.folder / "out.npz")[name].tolist()


def test_cross_validation_is_refused_without_a_restart(start):
    peer = start("cross_validation.py")
    assert peer.process.wait(PATIENCE) == 6
    peer.wait_for("the second model would inherit its weights")
    assert "starts again" not in peer.log.read_text()


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
def test_a_second_session_starts_from_the_weights_of_the_script(start, recipe):
    peer = start("three_sessions.py", f"train.recipe={recipe}")
    peer.end()
    assert shown(peer, "seen") == [1, 2, -5]
    assert exported(peer, "w") == [-4, -4]


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
@pytest.mark.parametrize(("mode", "close", "steps"), [("shared", "", 0), ("copied", "close", 0), ("sent", "", 3)])
@pytest.mark.slow
def test_changes_after_the_loop_are_exported(start, recipe, mode, close, steps):
    peer = start(f"edits_at_the_end.py {mode} {close} best", f"train.recipe={recipe}", f"train.stop.steps={steps}")
    peer.end()
    best = [float(np.float32(0.1)), 2]
    assert exported(peer, "w") == best
    if close:
        peer.start()
        peer.end()
        assert shown(peer, "begins") == best
    (peer.folder / "out.npz").unlink()
    assert exported(peer, "count") == [14 if close else 7]
    assert not list(peer.folder.glob("agent.checkpoints/.saving*"))


def test_a_broken_final_state_leaves_the_checkpoint(start):
    peer = start("edits_at_the_end.py copied close nan")
    assert peer.process.wait(PATIENCE) != 0
    peer.wait_for('tensor "w" holds a value that is not finite')
    assert exported(peer, "w") == [5, 5]


def disagreeing(start, until):
    """Start two peers that train towards 1 and 3 until a file exists."""
    a = start(f"towards.py 1 {until}")
    return a, start(f"towards.py 3 {until}", beside=a)


@pytest.mark.slow
def test_close_gives_the_script_the_exported_model(start):
    a, b = disagreeing(start, until="../end")
    b.wait_for("averaging with 1 neighbour")
    (a.folder.parent / "end").touch()
    for peer in a, b:
        peer.end()
        peer.wait_for("final +(averaged|no neighbour)")
        assert exported(peer, "w") == shown(peer, "ends")
        assert 1.1 < shown(peer, "ends")[0] < 2.9


def test_the_own_checkpoint_of_a_stopped_script_is_truthful(start):
    peer = start("never_checks.py", "train.stop.steps=7")
    peer.end()
    assert shown(peer, "saved") == [7, exported(peer, "weight")]
    assert "Traceback" not in peer.log.read_text()


def test_a_script_that_checks_once_per_epoch_reaches_its_end(start):
    peer = start("checks_each_epoch.py", "train.stop.steps=7")
    peer.end()
    assert shown(peer, "ends") == [0, 7]
    assert exported(peer, "bias") == [2]


@pytest.mark.parametrize(("loop", "grace", "want"), [(50, 600, 50), ("endless", 0.01, 7)])
def test_a_stopped_session_reaches_the_code_below_it(start, loop, grace, want):
    peer = start(f"steps_after_the_end.py {loop} {grace}", "train.stop.steps=7")
    peer.end()
    assert shown(peer, "ends") == 7
    assert exported(peer, "w") == [want]


@pytest.mark.slow
def test_equal_streams_and_unequal_splits_are_reported(start):
    a = start("wrong_seeds.py")
    b = start("wrong_seeds.py", beside=a)
    for peer in a, b:
        peer.wait_for("trained on the same samples")
        peer.wait_for("splits its data differently")
    a.end(interrupt=True)
    a.start()
    a.wait_for("split differs from that before the restart")


def test_only_real_steps_and_reported_losses_are_logged(start):
    peer = start("empty_steps.py", "train.recipe=dpsgd", "observe.events={file: events.jsonl, level: step}")
    peer.end()
    events = [json.loads(line) for line in (peer.folder / "events.jsonl").read_text().splitlines()]
    assert [e["loss"] for e in events if e["ev"] == "step"] == [0.5, None, None]


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
@pytest.mark.slow
def test_a_rerun_that_trains_nothing_keeps_the_model(start, recipe):
    peer = start("restores_the_best.py", f"train.recipe={recipe}")
    peer.end()
    peer.start()
    peer.end()
    assert exported(peer, "w") == [3]


def test_a_second_phase_has_a_new_optimizer_and_may_replace_parameters(start):
    peer = start("two_phases.py", "train.recipe=trickle")
    peer.end()
    assert shown(peer, "b") == 0
    assert exported(peer, "bias") == [1]


@pytest.mark.parametrize("recipe", ["auto", "trickle"])
@pytest.mark.slow
def test_a_second_session_keeps_saving_the_state_of_the_first(start, recipe):
    peer = start("two_states.py", f"train.recipe={recipe}")
    peer.end()
    peer.start()
    peer.end()
    assert shown(peer, "ends") == [2, 2]


def test_the_optimizer_of_an_earlier_phase_is_freed(start):
    peer = start("three_optimizers.py")
    peer.end()
    assert shown(peer, "alive") == 1


def test_a_failed_script_leaves_the_checkpoint(start):
    peer = start("edits_at_the_end.py copied close fail", "worker.restarts=0")
    assert peer.process.wait(PATIENCE) == 6
    assert exported(peer, "w") == [5, 5]


@pytest.mark.parametrize("stage", ["", "wrap", "close wrap"])
@pytest.mark.slow
def test_the_advice_for_unfreezing_covers_all_stages(start, stage):
    refused = start(f"unfreezes.py null {stage}")
    assert refused.process.wait(PATIENCE) == 6
    advice = refused.wait_for(r"pass policies=(\{.*\})")
    assert json.loads(advice) == {"0.*weight": "average", "0.*bias": "average"}
    peer = start(f"unfreezes.py {shlex.quote(advice)} {stage}")
    peer.end()
    assert exported(peer, "0.0.weight") == shown(peer, "ends")


@pytest.mark.parametrize(("between", "warns"), [("reset", True), ("normal", True), ("best", False), ("prune", False)])
@pytest.mark.slow
def test_reinitialising_within_a_run_is_reported(start, between, warns):
    peer = start(f"rewrites_weights.py {between}")
    peer.end()
    assert peer.log.read_text().count("replaced its weights after step 20,") == warns


@pytest.mark.slow
def test_a_neighbour_that_finishes_is_not_reported_as_lost(start):
    a, b = disagreeing(start, until="end")
    for peer in a, b:
        peer.wait_for("averaging with 1 neighbour")
    (a.folder / "end").touch()
    a.end()
    assert b.wait_for(r"left +\S+ has (\w+)") == "finished"
    b.wait_for("training alone.*the others have finished")
    assert "start the others again" not in b.log.read_text()


@pytest.mark.parametrize("mode", ["shared", "copied", "sent"])
@pytest.mark.parametrize(("steps", "stop"), [(7, 0), (99, 7)])
@pytest.mark.slow
def test_the_final_checkpoint_has_the_last_value_of_a_kept_tensor(start, mode, steps, stop):
    peer = start(f"counts.py {mode} {steps}", "train.recipe=dpsgd", f"train.stop.steps={stop}")
    peer.end()
    assert exported(peer, "kept") == shown(peer, "ends") == [7]
