"""starling selftest on the CPU, and its checks on records with faults."""

import getpass
import json
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time

import numpy as np
import pytest
from mesh import PATIENCE
from starling._selftest.checks import CHECKS, Failed
from starling._selftest.plan import CHECKED, PEERS
from starling._selftest.report import anonymous

needs_program = pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")


@pytest.fixture
def temporary(monkeypatch):
    """Return the folder in which the self-test makes its own. That of pytest is too long for sockets."""
    with tempfile.TemporaryDirectory() as folder:
        monkeypatch.setenv("TMPDIR", folder)
        yield pathlib.Path(folder)


def start(*flags, **options):
    command = ["starling", "selftest", "--python", sys.executable, *flags]
    return subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)


def selftest(*flags, **options):
    process = start(*flags, **options)
    out, err = process.communicate(timeout=PATIENCE)
    return process.returncode, out, err


def processes_in(folder):
    """Return the processes that work in a folder, on a system with /proc."""
    found = []
    for link in pathlib.Path("/proc").glob("[0-9]*/cwd"):
        try:
            found += [link.parent.name] * os.readlink(link).startswith(str(folder))
        except OSError:  # it has ended, or belongs to another user
            continue
    return found


@needs_program
@pytest.mark.slow
@pytest.mark.long
def test_the_cpu_passes_whatever_the_folder_the_environment_and_the_speeds(temporary, tmp_path, monkeypatch):
    for name in "agent.yaml", "torch.py", "json.py":
        (tmp_path / name).write_text("?")
    monkeypatch.setenv("STARLING_TRAIN__RECIPE", "none")
    monkeypatch.setenv("WORLD_SIZE", "2")
    monkeypatch.setenv("PYTHONPATH", str(pathlib.Path(__file__).parent / "scripts/slow"), prepend=os.pathsep)
    code, out, err = selftest("--device", "cpu", "--json", "--import", "slow_peer", cwd=tmp_path)
    assert code == 0, out + err
    report = json.loads(out)
    (cpu,) = report["devices"]
    assert report["ok"] and report["python"] == platform.python_version()
    assert [check["result"] for check in cpu["checks"]] == ["ok"] * 16
    assert cpu["sharing"]["result"] == "ok"
    assert {check["type"] for check in cpu["checks"]} == {"float32", "bfloat16"}
    assert [(times["recipe"], times["ratio"] > 0) for times in cpu["overhead"]] == [("auto", True), ("trickle", True)]
    assert "/" not in out.replace("linux/", "").replace("darwin/", "")
    assert (list(temporary.iterdir()), processes_in(temporary), len(list(tmp_path.iterdir()))) == ([], [], 3)


@needs_program
@pytest.mark.slow
def test_an_interrupt_leaves_nothing_behind(temporary):
    process, until = start(), time.monotonic() + PATIENCE
    while not list(temporary.glob("*/0/*/a/agent-first.npz")):  # scripts and agents run
        assert process.poll() is None and time.monotonic() < until
        time.sleep(0.02)
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=PATIENCE)
    assert (process.returncode, out, err.splitlines()[-1]) == (130, "", "interrupted")
    assert (list(temporary.iterdir()), processes_in(temporary)) == ([], [])


@needs_program
def test_the_time_limit_ends_a_process_and_keeps_the_logs(temporary):
    code, _, err = selftest("--timeout", "1ms")
    (kept,) = temporary.iterdir()
    assert code == 4 and "no result within 0.001s; --timeout" in err and f"logs are in {kept}" in err
    assert processes_in(temporary) == []


def test_devices_are_selected_by_name_or_type():
    from starling._selftest.__main__ import select

    devices = dict.fromkeys(["cpu", "cuda:0", "cuda:1", "cuda:10"], "")
    assert select(devices, []) == list(devices)
    assert select(devices, ["cuda:1", "cpu"]) == ["cpu", "cuda:1"]
    assert select(devices, ["cuda", "cuda:0"]) == ["cuda:0", "cuda:1", "cuda:10"]
    with pytest.raises(LookupError, match="--device mps: PyTorch finds only cpu, cuda:0"):
        select(devices, ["cpu", "mps"])


def test_messages_lose_paths_and_names(monkeypatch):
    monkeypatch.setattr(platform, "node", lambda: "lab-7.example.org")
    monkeypatch.setattr(getpass, "getuser", lambda: "kim")
    said = "OSError: '/Users/Kim Lee/env/libx.so' of kim on lab-7, 3/4 skimmed"
    assert anonymous(said) == "OSError: '.../libx.so' of ... on ..., 3/4 skimmed"


def sound_records():
    """Return what two peers record if nothing is wrong."""

    def model(a, b):
        return {"a.weight": np.array([1.0, 2, 3]) * a, "b.weight": np.array([3.0, -1, 2]) * b}

    records = {}
    for peer, own in zip(PEERS, [(1, 0), (0, 1)]):
        models = dict.fromkeys(["start", "joined"], (0, 0)) | dict.fromkeys(["reference", "trained", "unmixed"], own)
        models |= dict.fromkeys(["mixed", "later", "moved", "moved-export", "resumed"], (0.5, 0.5))
        models |= dict.fromkeys(["ended", "ended-export", "moved-state", "resumed-state"], (2, 2))
        records |= {(peer, name): model(*factors) for name, factors in models.items()}
    return records


@pytest.mark.parametrize("run", CHECKED, ids="-".join)
@pytest.mark.parametrize(
    ("record", "values", "check", "message"),
    [
        ("joined", [0, 0, 1], "training", "changed when it joined"),
        ("trained", [1, 0, 0], "training", "differs from the CPU's by 27%"),
        ("mixed", [0, 0, 0], "mixing", "peer b has 0% of what was learnt in a.weight after mixing"),
        ("mixed", [np.nan, 1, 1.5], "mixing", "peer b has nan%"),
        ("mixed", [2.5, 0, 1.5], "mixing", "is no average"),
        ("later", [0, 0, 0], "mixing", "0% .* after further steps"),
        ("later", [1, 2, 3], "mixing", "100% |peers differ"),
        ("resumed", [0.5, 1, 1.501], "resuming", "not restored"),
        ("resumed-state", None, "resuming", "not restored"),
        ("ended ended-export", [2, 4, 6.001], "ending", "differs between the peers"),
        ("moved", [-1, -2, -3], "ending", "remains after model.cpu"),
        ("ended-export", [0, 0, 0], "ending", "differs in the export of peer b"),
        ("moved-export", None, "ending", "differs in the export of peer b"),
    ],
)
def test_each_fault_fails_its_check(run, record, values, check, message):
    records = sound_records()
    CHECKS[check](run, lambda *key: records[key])
    for name in record.split():
        del records["b", name]["a.weight"]
        if values is not None:
            records["b", name]["a.weight"] = np.array(values)
    with pytest.raises(Failed, match=message):
        CHECKS[check](run, lambda *key: records[key])
