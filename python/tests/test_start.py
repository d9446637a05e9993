"""Scripts that start their own agent."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig
import urllib.request
from datetime import timedelta

import numpy as np
import pytest
import starling
from mesh import PATIENCE, SCRIPTS, Peer
from preload import python
from starling._session import own_agent
from started import LOOPBACK, Script, agents, await_no_agent, saved_steps

pytestmark = pytest.mark.slow

HANG = "print('hangs', flush=True); time.sleep(600)"
INVITATION = r'invitation="(.*)"'


@pytest.fixture
def script(tmp_path):
    """Start scripts in one folder. No agent may outlive them."""
    scripts = []

    def start(*arguments, command=None, **env):
        scripts.append(Script(tmp_path, *arguments, env={**os.environ, **LOOPBACK, **env}, command=command))
        return scripts[-1]

    yield start
    for one in scripts:
        one.kill()
    await_no_agent(tmp_path)


def test_a_script_saves_before_it_exits_and_resumes(script, tmp_path):
    output = script(10, "").output()
    assert not agents(tmp_path) and saved_steps(tmp_path) == 10
    assert "access     private" in output and output.endswith("done       the script finished at step 10\n")
    assert "begins at 10 with 10\n" in script(15, "").output()
    assert "begin anew with starling.start(..., fresh=True)" in script(15, "").output()
    assert "begins at 0 with 0\n" in script(3, "fresh=True").output()
    assert (tmp_path / ".starling/start/my-run/.gitignore").read_text() == "*\n"


def test_a_second_script_joins_by_a_variable(script, tmp_path):
    together = {"MEET": str(tmp_path / "met"), "PAUSE": "0.01"}
    first = script(40, "'lab', min_peers=2", **together)
    invitation = first.wait_for(INVITATION)
    first.wait_for("waiting +for 2 peers")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(first.wait_for(r"dashboard +(\S+)") + "/healthz") as page:
        assert page.status == 200
    assert "another process is training in" in script(1, "'lab'").output(1)

    second = script(40, "-", HANG.replace("600", "0.3"), STARLING_JOIN=f"starling join {invitation}\n", **together)
    second.wait_for("hangs")
    lines = agents(tmp_path).values()
    assert len(lines) == 2 and not any("starling1" in line for line in lines)
    assert first.wait_for("ends with (.*)") == second.wait_for("ends with (.*)")
    assert "starling1" not in second.output() + (tmp_path / ".starling/start/lab/agent.log").read_text()
    assert "averaged the model with 1" in first.output()


def test_a_variable_starts_a_run(script, tmp_path):
    assert "starling.start(invitation=" in script(4, "-", STARLING_START="lab").output()
    assert saved_steps(tmp_path, "lab") == 4


def test_an_exception_saves(script, tmp_path):
    assert "ZeroDivisionError" in script(100, "", "1 / 0").output(1)
    assert not agents(tmp_path) and saved_steps(tmp_path) == 5


def test_ctrl_c_saves(script, tmp_path):
    one = script(100, "", HANG)
    one.wait_for("hangs")
    os.killpg(one.process.pid, signal.SIGINT)
    assert "done       stopped at step 5" in one.output(-signal.SIGINT)
    assert not agents(tmp_path) and saved_steps(tmp_path) == 5


def test_sigterm_saves_before_the_script_exits(script, tmp_path):
    output = script(10**6, "", "os.kill(os.getpid(), 15)", PAUSE="0.001").output()
    assert not agents(tmp_path) and f"ends with [{saved_steps(tmp_path)}.0," in output


def test_the_agent_saves_after_sigkill_although_a_fork_lives_on(script, tmp_path):
    # The agent would wait ten seconds for the connection that the fork has inherited.
    fork = "if not os.fork(): mesh.connection.drop(); print(f'fork {os.getpid()};', flush=True)"
    one = script(100, "", fork, "time.sleep(600)")
    child = int(one.wait_for(r"fork (\d+);"))
    try:
        one.kill()
        assert "begins at 5 with 5\n" in script(6, "").output()  # which waits for the first agent
        assert not agents(tmp_path)
    finally:
        os.kill(child, signal.SIGKILL)


def test_workers_neither_start_nor_end_an_agent(script, tmp_path):
    (tmp_path / "train.py").write_text(
        "import multiprocessing, os, sys, numpy, starling\n"
        "run = starling.start('lab')\n"
        "if __name__ == '__main__':\n"
        "    with starling.session({'w': numpy.zeros(1, 'f')}) as mesh:\n"
        "        worker = multiprocessing.get_context('spawn').Process(target=print, args=['worker'])\n"
        "        worker.start(), worker.join()\n"
        "        if not os.fork():\n"
        "            sys.exit(run.stop())\n"
        "        os.wait()\n"
        "        mesh.step()\n"
    )
    output = script(command=[sys.executable, "train.py"]).output()
    assert "worker\n" in output and output.count("for this process") == 1 and "ignored" not in output
    assert saved_steps(tmp_path, "lab") == 1


def test_a_forked_process_saves_before_it_ends(script, tmp_path):
    code = (
        "import multiprocessing, numpy, starling\n"
        "def train():\n"
        "    starling.session({'w': numpy.zeros(1, 'f')}).step()\n"
        "trial = multiprocessing.get_context('fork').Process(target=train)\n"
        "trial.start(), trial.join()\n"
    )
    output = script(command=[sys.executable, "-c", code], STARLING_START="lab").output()
    assert "the script finished at step 1" in output
    assert not agents(tmp_path) and saved_steps(tmp_path, "lab") == 1


@pytest.mark.parametrize("env", [{}, {"STARLING_START": "group"}])
def test_a_process_group_has_one_agent(script, tmp_path, env):
    command = [*python("torch"), SCRIPTS / "starts_ranks.py"]
    ranks = [script(command=command, WORLD_SIZE="2", RANK=rank, GLOO_SOCKET_IFNAME="lo", **env) for rank in "01"]
    outputs = [rank.output() for rank in ranks]
    assert all("took 3 steps in group" in output for output in outputs)
    assert ["for this process" in output for output in outputs] == [True, False]
    assert saved_steps(tmp_path, "group") == 3


def test_exec_supplies_the_agent(tmp_path):
    peer = Peer(tmp_path / "a", *python(), SCRIPTS / "starts.py", 3, "'lab', min_peers=2")
    peer.end()
    assert "ignored    name, min_peers of starling.start" in peer.log.read_text()
    assert not (peer.folder / ".starling").exists()


def test_an_invitation_works_for_the_command_line(script, tmp_path):
    together = {"MEET": str(tmp_path / "met"), "PAUSE": "0.02"}
    first = script(20, "min_peers=2", **together)
    (tmp_path / "b").mkdir()
    join = ["starling", "join", "-", "--port", "0", "--", *python(), SCRIPTS / "starts.py", "20", "-"]
    joined = subprocess.run(
        join,
        input=first.wait_for(INVITATION),
        cwd=tmp_path / "b",
        env={**os.environ, **LOOPBACK, **together},
        capture_output=True,
        text=True,
        check=True,
    )
    assert first.wait_for("ends with .*") in joined.stdout
    assert "lr" not in (tmp_path / "b" / "agent.yaml").read_text().split("train:")[1].split("worker:")[0]


@pytest.fixture
def here(tmp_path, monkeypatch):
    """Let this process start agents."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "environ", {**os.environ, **LOOPBACK})
    monkeypatch.setattr(own_agent.Agent, "current", None)
    monkeypatch.setattr(starling.Mesh, "current", None)
    yield tmp_path
    if own_agent.Agent.current is not None:
        own_agent.Agent.current.end()
    assert not agents(tmp_path)


@pytest.mark.parametrize(
    ("arguments", "error", "message"),
    [
        ({"name": "starling1-" + "a" * 400}, ValueError, r"^a run's name .* starling.start\(invitation=...\)[^1]*$"),
        ({"name": "../up"}, ValueError, "a run's name"),
        ({"invitation": "hello"}, RuntimeError, "did not start: that is not an invitation: paste all"),
        ({"invitation": "starling1-aea2"}, RuntimeError, "the invitation is truncated.*: copy the whole line$"),
        ({"min_peers": -1}, RuntimeError, "train.min_peers"),
        ({"min_peers": np.int64(-1)}, RuntimeError, "train.min_peers"),
        ({"settings": {"train.stop.time": timedelta(hours=2)}}, RuntimeError, "train.stop.time"),
        ({"settings": {"train.recipee": "auto"}}, RuntimeError, "recipee"),
        ({"folder": "/dev/null/run"}, RuntimeError, "a folder that it can write"),
    ],
)
def test_bad_arguments_are_explained(here, arguments, error, message):
    with pytest.raises(error, match=message):
        starling.start(**arguments)
    assert not agents(here) and "STARLING_SOCKET" not in os.environ


def test_a_failure_after_the_start_reaches_the_script(here):
    (here / "broken.safetensors").touch()
    starling.start(settings={"train.initial": here / "broken.safetensors"})
    with pytest.raises(ConnectionError, match="the agent has ended, .*broken.safetensors"):
        starling.session({"w": np.zeros(1, np.float32)})


def test_a_port_that_is_taken_is_explained(here):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        starling.start(settings={"network.listen": [f"/ip4/127.0.0.1/tcp/{taken.getsockname()[1]}"]})
        with pytest.raises(ConnectionError, match=r"in use: .* starling.start\(..., port="):
            starling.session({"w": np.zeros(1, np.float32)})


def test_stop_saves_an_open_mesh(here):
    run = starling.start(folder="my run")
    assert starling.start(folder="my run") is run and "starling1" not in repr(run)
    model = {"w": np.zeros(1, np.float32)}
    mesh = starling.session(model)
    model["w"] += 1
    mesh.step()
    run.stop()
    assert not agents(here) and not mesh.active and run.folder == str(here / "my run")
    starling.start(folder="my run")
    with starling.session(again := {"w": np.zeros(1, np.float32)}):
        assert again["w"][0] == 1


def test_a_child_shares_the_agent_unless_it_asks_for_another_run(here):
    def child(arguments, **env):
        code = f"import starling; {arguments}; print(starling._session.own_agent.address())"
        command = [sys.executable, "-c", code]
        return subprocess.check_output(command, env={**os.environ, **env}, text=True, timeout=PATIENCE).strip()

    os.environ["STARLING_START"] = "overridden"
    run = starling.start("lab")
    parent = own_agent.address()
    assert child("pass") == child("starling.start('lab')") == parent
    assert child("starling.start('other')") not in ("", parent)
    assert child("pass", STARLING_JOIN=run.invitation) not in ("", parent)
    assert len(os.listdir(here / ".starling/start")) == 3


def test_a_second_model_is_sent_to_a_run_of_its_own(script):
    second = "mesh.close(); starling.session({'w': np.zeros(4, np.float32)})"
    assert "once for each, with a new name in starling.start." in script(6, "", second).output(1)


def test_the_printed_line_is_an_invitation(here, capsys):
    invitation = starling.start("lab").invitation
    os.environ["STARLING_JOIN"] = capsys.readouterr().err.split("keep it private:\n")[1].splitlines()[0]
    assert starling.start().name == "lab"
    with pytest.raises(RuntimeError, match="other text follows the invitation: remove it$"):
        starling.start(invitation=invitation * 2)


def test_a_later_rank_without_a_group_learns_why_it_has_no_agent(here, capsys):
    os.environ.update(RANK="1", WORLD_SIZE="2", STARLING_START="lab")
    with starling.session({"w": np.zeros(1, np.float32)}) as mesh:
        assert not mesh.active and "RANK=1 but no process group" in capsys.readouterr().err


def test_a_run_never_resumes_one_of_another_name(here):
    first, folder = starling.start("lr0.1").folder, starling.start("lr0_1").folder
    assert first != folder
    with pytest.raises(RuntimeError, match="holds the run lr0_1, not other: give each run its own folder"):
        starling.start("other", folder=folder)
    assert starling.start(folder=folder).name == "lr0_1"


def test_the_run_stays_when_the_directory_changes(here, capsys):
    run = starling.start("lab")
    (here / "data").mkdir()
    os.chdir("data")
    assert starling.start("lab") is run
    with starling.session({"w": np.zeros(1, np.float32)}) as mesh:
        mesh.step()
    run.stop()
    assert f"model export {here}/.starling/start/lab/agent.checkpoints" in capsys.readouterr().err


def test_the_agent_beside_the_interpreter_comes_first(here, monkeypatch):
    real = shutil.which("starling")
    monkeypatch.setattr(sysconfig, "get_path", lambda *_: str(here))
    old = here / "starling"
    old.write_text("#!/bin/sh\necho 'starling: unknown flag: --folder' >&2; exit 2\n")
    old.chmod(0o755)
    with pytest.raises(RuntimeError, match=f"{old} is older than this package: .*starling-mesh"):
        starling.start()
    old.unlink()
    os.environ["PATH"] = str(here)
    with pytest.raises(FileNotFoundError, match='nor on the PATH: .*"starling-mesh @ git'):
        starling.start()
    old.symlink_to(real)
    assert starling.start().name == "my-run"


def test_the_agent_of_the_distribution_comes_before_any_other(here, monkeypatch):
    for folder in "user/bin", "user/site/starling_mesh-0.3.0.dist-info":
        (here / folder).mkdir(parents=True)
    (here / folder / "RECORD").write_text("../bin/starling,,\n")
    (here / "user/bin/starling").symlink_to(shutil.which("starling"))
    (here / "starling").symlink_to(shutil.which("false"))
    monkeypatch.syspath_prepend(here / "user/site")
    monkeypatch.setattr(sysconfig, "get_path", lambda *_: str(here))
    os.environ["PATH"] = str(here)
    assert starling.start().name == "my-run"
