"""No sequence of stops and kills changes the weights, the log or the files of a script.

TEST_SEEDS=FIRST:END tries other seeds. The name of each test has its seed.
"""

import json
import os
import random
import re
import signal
import socket
import subprocess
import time
from contextlib import suppress
from functools import partial

import numpy as np
import pytest
from mesh import PATIENCE, SCRIPTS
from preload import python

FEATURES = "best", "early", "average", "scaler", "plateau", "rotation", "epochs"
FAULTS = "stop", "power cut", "all scripts", "one script", "one peer"
RECIPES = "auto", "auto", "trickle"  # the last trains in place, as for a large model
NAMES = "a", "b", "c"
SETTINGS = {"train.batches": "shared", "network.discovery.mdns": "false", "worker.speakers": f"[{','.join(NAMES)}]"}
LAST_FAULT = 36  # a step before any script stops early


def command(loop, features):
    return [*python("torch", "transformers.trainer", "lightning"), str(SCRIPTS / "featured.py"), loop, *features]


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


def steps_of(folder):
    """Return the steps that the latest process of a script has ended."""
    with suppress(OSError):
        return list(map(int, (folder / "steps").read_text().split("\n")[:-1]))
    return []


class Run:
    """Agents that keep their folders and addresses."""

    def __init__(self, folder, script, settings):
        self.folder, self.script = folder, script
        self.settings = {**SETTINGS, **settings}
        self.ports = {name: free_port() for name in NAMES}
        self.agents = {}
        for name in NAMES:
            (folder / name).mkdir()
            init = ["starling", "agent", "init", "test", "--port", "0"]
            subprocess.run(init, cwd=folder / name, check=True, capture_output=True)

    def address(self, name):
        return f"/ip4/127.0.0.1/tcp/{self.ports[name]}"

    def start(self, names, together):
        for name in names:
            flags = [f"--set={key}={value}" for key, value in {**self.settings, "name": name}.items()]
            flags += [f"--peer=127.0.0.1:{self.ports[other]}" for other in together if other != name]
            flags += ["--http=", f"--listen={self.address(name)}", f"--min-peers={len(together)}"]
            for stale in "steps", "pid", "started", "result.json":
                (self.folder / name / stale).unlink(missing_ok=True)
            with open(self.folder / name / "log", "a") as log:
                words = ["starling", "exec", *flags, "--", *self.script]
                self.agents[name] = subprocess.Popen(words, cwd=self.folder / name, stdout=log, stderr=log)

    def has_reached(self, step):
        folders = [self.folder / name for name in self.agents]
        have_started = all((folder / "started").exists() for folder in folders)
        return have_started and any(step <= each for folder in folders for each in steps_of(folder))

    def training(self):
        return [name for name in self.agents if len(steps_of(self.folder / name)) > 1]

    def wait_until(self, holds):
        deadline = time.monotonic() + PATIENCE
        while not holds():
            assert time.monotonic() < deadline and any(a.poll() is None for a in self.agents.values()), self.logs()
            time.sleep(0.005)

    def kill_script(self, name):
        with suppress(OSError, ValueError):  # it has not started yet
            os.kill(int((self.folder / name / "pid").read_text()), signal.SIGKILL)
            (self.folder / name / "pid").unlink()
        (self.folder / name / "steps").unlink(missing_ok=True)

    def kill(self, names):
        for name in names:
            self.agents[name].kill()
        for name in names:
            self.kill_script(name)
            self.agents.pop(name).wait()

    def end(self):
        """Wait for the agents, and return their names."""
        names = list(self.agents)
        for name in names:
            assert self.agents[name].wait(PATIENCE) == 0, self.logs()
            del self.agents[name]
        return names

    def inject(self, fault, draw):
        names, one = list(self.agents), draw.choice(list(self.agents))
        if fault == "stop":
            for agent in self.agents.values():
                agent.send_signal(signal.SIGINT)
            for name in names:
                self.agents.pop(name).wait(PATIENCE)
        elif fault == "power cut":
            self.kill(names)
        elif fault == "one peer":
            self.kill([one])
            return self.start([one], names)
        else:
            # An agent does not restart a script that ends before its first step.
            self.wait_until(self.training)
            chosen = self.training() if fault == "all scripts" else [draw.choice(self.training())]
            return [self.kill_script(name) for name in chosen]
        names = NAMES[: draw.randint(1, len(NAMES))]
        return self.start(names, names)

    def is_exact(self, name):
        """A peer that has always trained alone names no method."""
        return "method     approximate" not in (self.folder / name / "log").read_text().rpartition("listening")[2]

    def logs(self):
        return "".join(f"--- {log}\n{log.read_text()}" for log in sorted(self.folder.glob("*/log")))


def files_of(folder):
    return {str(path.relative_to(folder)) for path in (folder / "out").rglob("*") if path.is_file()}


def checkpoints_of(folder):
    """A peer that has missed the best checkpoint has only its model. A run that begins anew has a new version."""
    return {re.sub(r"(checkpoint-\d+)/.*|version_\d+", r"\1", name) for name in files_of(folder)}


def check(tmp_path, loop, features, faults, settings, draw):
    script = command(loop, features)
    (lone := tmp_path / "lone").mkdir()
    subprocess.run(script, cwd=lone, check=True, capture_output=True)
    run = Run(tmp_path, script, settings)
    try:
        run.start(NAMES[:2], NAMES[:2])
        for step, fault in faults:
            run.wait_until(partial(run.has_reached, step))
            run.inject(fault, draw)
        names = run.end()
    finally:
        run.kill(list(run.agents))
    # A peer that returns after the last step gets only the model.
    last = steps_of(lone)[-1]
    trained = [name for name in names if {last - 1, last} <= set(steps_of(tmp_path / name)) and run.is_exact(name)]
    for name in trained:
        result = json.loads((tmp_path / name / "result.json").read_text())
        for key, wanted in json.loads((lone / "result.json").read_text()).items():
            if "own" in features and key in ("log", "average"):  # its checkpoint lacks those, and may be the latest
                continue
            np.testing.assert_allclose(result[key], wanted, atol=1e-4, err_msg=f"{key} of {name}\n{run.logs()}")
    assert trained and "Traceback" not in run.logs(), run.logs()
    found = set().union(*(checkpoints_of(tmp_path / name) for name in NAMES))
    assert checkpoints_of(lone) <= found and not any(re.search(r"-v\d", name) for name in found)
    if {fault for _, fault in faults} <= {"stop"} and "a" in trained:
        assert files_of(tmp_path / "a") == files_of(lone)


def seeds():
    if "TEST_SEEDS" in os.environ:
        return range(*map(int, os.environ["TEST_SEEDS"].split(":")))
    return [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 10))]


@pytest.mark.parametrize("seed", seeds())
@pytest.mark.parametrize(
    "loop", [*(pytest.param(each, marks=pytest.mark.long) for each in ("trainer", "lightning")), "loop"]
)
def test_any_features_and_faults(tmp_path, loop, seed):
    draw = random.Random(f"{loop} {seed}")
    features = [name for name in FEATURES if draw.random() < 0.6]
    features += ["own"] * (loop == "trainer" and draw.random() < 0.25)
    faults = [(step, draw.choice(FAULTS)) for step in sorted(draw.sample(range(2, LAST_FAULT), draw.randint(1, 3)))]
    settings = {"checkpoint.every": draw.choice(["100ms", "400ms", "1m"]), "train.recipe": draw.choice(RECIPES)}
    print(features, faults, settings)
    check(tmp_path, loop, features, faults, settings, draw)
