"""Lightning in the tasks of a Slurm job. Substitutes for srun and scontrol run them on this machine."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack, suppress

import pytest
from mesh import PATIENCE, SCRIPTS

ROOT = pathlib.Path(__file__).parents[3]

# It starts each task with the variables of srun --mpi=pmi2, and with a copy of its input.
SRUN = """#!/bin/bash
while [[ $1 == --* ]]; do shift; done
input=$(cat) tasks=()
for task in 0 1; do
  SLURM_PROCID=$task SLURM_NODEID=$task SLURM_LOCALID=0 PMI_RANK=$task PMI_SIZE=2 \\
    STARLING_NETWORK__LISTEN=/ip4/127.0.0.1/tcp/$((2000 + SLURM_JOB_ID))$task "$@" <<<"$input" &
  tasks+=($!)
done
wait "${tasks[0]}" && wait "${tasks[1]}"
"""


def free_job():
    """Return the ID of a job whose ports are free: those of its agents, and the one that Lightning derives."""
    for job in range(os.getpid() % 500, 1000):
        with suppress(OSError), ExitStack() as stack:
            for port in 20000 + 10 * job, 20001 + 10 * job, 15000 + job:
                stack.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return job
    raise AssertionError("no free ports")


@pytest.fixture
def submit(tmp_path):
    """Return a function that runs a batch script in a folder with a script and its data, and returns its output."""
    for name, text in {"srun": SRUN, "scontrol": "#!/bin/sh\necho 127.0.0.1\n"}.items():
        (tmp_path / "bin").mkdir(exist_ok=True)
        (tmp_path / "bin" / name).write_text(text)
        (tmp_path / "bin" / name).chmod(0o755)
    (tmp_path / "data").mkdir()
    (tmp_path / "data/numbers").write_text(json.dumps([0.5] * 8))
    shutil.copy(SCRIPTS / "lightning_task.py", tmp_path / "train.py")
    shutil.copy(ROOT / "deploy/slurm/alone.sh", tmp_path)
    subprocess.run(["starling", "init", "test", "--key", "run.key"], cwd=tmp_path, check=True, capture_output=True)
    slurm = {"JOB_ID": free_job(), "JOB_NAME": "starling", "NTASKS": 2, "NNODES": 2, "NTASKS_PER_NODE": 1}
    slurm |= {"JOB_NODELIST": "127.0.0.1", "NODELIST": "127.0.0.1"}
    env = os.environ | {f"SLURM_{name}": str(value) for name, value in slurm.items()}
    env |= {"STARLING_NETWORK__DISCOVERY__MDNS": "false", "STARLING_OBSERVE__HTTP": "127.0.0.1:0"}
    env["STARLING_TRAIN__GOAL"] = "better"  # otherwise a task that starts late may find the run finished
    env["PATH"] = os.pathsep.join([str(tmp_path / "bin"), os.path.dirname(sys.executable), env["PATH"]])

    def run(*arguments):
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        job = subprocess.Popen(["bash", *arguments], cwd=tmp_path, env=env, text=True, start_new_session=True, **pipes)
        try:
            output = job.communicate(timeout=PATIENCE)[0]
        finally:
            with suppress(ProcessLookupError):
                os.killpg(job.pid, signal.SIGKILL)
        assert job.returncode == 0, output
        return output

    return run


@pytest.mark.long
@pytest.mark.parametrize("devices", [1, 2])
def test_each_task_trains_as_if_alone(submit, tmp_path, devices):
    (tmp_path / "lightning_logs").mkdir()  # of a run without Slurm
    output = submit(ROOT / "deploy/slurm/starling.sbatch", "python3", "train.py", str(devices), "1")
    for task in "01":
        work = tmp_path / "peers" / task / "work"
        seen = json.loads((work / "seen.json").read_text())
        assert seen == {"peer": task, "ranks": devices} | ({"accelerate": 1} if devices == 1 else {})
        assert "loss" in (work / "lightning_logs/version_0/metrics.csv").read_text()
        assert list(work.glob("lightning_logs/version_0/checkpoints/*.ckpt"))
        assert list(work.parent.glob("checkpoints/ckpt-*"))
    assert not list((tmp_path / "lightning_logs").iterdir())
    assert "for ranks" not in output and "shared by all peers" not in output


def test_an_output_that_the_peers_share_is_reported(submit, tmp_path):
    (tmp_path / "model.pt").touch()
    script = "import numpy, starling; starling.session({'w': numpy.zeros(1, 'f4')}).step(); open('model.pt', 'w')"
    output = submit(ROOT / "deploy/slurm/starling.sbatch", "python3", "-c", script)
    assert re.search(r"shared by all peers.*\n\./model\.pt\n$", output), output


@pytest.mark.long
def test_the_tasks_are_one_peer_with_the_command_of_the_manual(submit, tmp_path):
    [command] = re.findall(r"(?ms)^srun bash -c .*?train\.py$", (ROOT / "docs/CLUSTERS.md").read_text())
    output = submit("-c", command + " 1 2")
    assert json.loads((tmp_path / "seen.json").read_text()) == {"peer": None, "ranks": 2}
    assert re.findall(r"(?m)^done +the script finished at step (\d+)", output) == ["4"]
