"""Helpers for tests of processes that start their own agent."""

import json
import pathlib
import subprocess
import sys
import time

from mesh import PATIENCE, SCRIPTS, Peer

LOOPBACK = {"STARLING_NETWORK__LISTEN": "[/ip4/127.0.0.1/tcp/0]", "STARLING_NETWORK__DISCOVERY__MDNS": "false"}


class Script(Peer):
    """A script that runs without starling exec, by default starts.py in a session of its own."""

    def __init__(self, folder, *arguments, env, command=None):
        self.folder = folder
        self.log = folder / f"log{len(list(folder.glob('log*')))}"
        apart = command is None  # a preloaded script cannot join the group of another session
        command = command or [sys.executable, SCRIPTS / "starts.py"]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [*command, *map(str, arguments)], cwd=folder, env=env, stdout=log, stderr=log, start_new_session=apart
            )

    def output(self, code=0):
        """Wait until the script has ended with an exit code, and return what it has printed."""
        assert self.process.wait(PATIENCE) == code, self.log.read_text()
        return self.log.read_text()


def agents(folder):
    """Return the command lines of the embedded agents that were started in a folder, by process ID."""
    found = {}
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (process / "cwd").readlink() == folder and "embed" in (line := (process / "cmdline").read_text()):
                found[int(process.name)] = line
        except OSError:  # it has ended, or is another user's
            continue
    return found


def await_no_agent(folder):
    until = time.monotonic() + PATIENCE
    while agents(folder):
        assert time.monotonic() < until, agents(folder)
        time.sleep(0.02)


def saved_steps(folder, run="my-run"):
    """Return the steps in the newest checkpoint."""
    newest = max((folder / ".starling" / "start" / run / "agent.checkpoints").glob("ckpt-*"))
    return json.loads((newest / "manifest.json").read_text())["steps"]
