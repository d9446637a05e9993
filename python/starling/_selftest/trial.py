"""Tests one device: runs the agents and the two peers, restarts them all, and judges what they have recorded."""

from __future__ import annotations

import json
import pathlib
import re
import secrets
import sys
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np

from .checks import CHECKS, Failed, SkippedError, reading, sharing
from .plan import BLOCK, CHECKED, PEERS, READING, SHARED, TIMED, Records, Run, load, records_in, save
from .processes import Child, Processes

# The first life ends with its scripts, and the second by the run's clock. That starts at the steps of the first.
GOALS = {"first": "better", "second": "sooner"}


class Trial:
    """The test of one device."""

    def __init__(self, program: str, device: str, modules: Sequence[str], folder: pathlib.Path) -> None:
        self._program, self._device, self._modules, self._folder = program, device, modules, folder
        self._failures: dict[tuple[str, Run], str] = {}
        self._error = ""  # of a process, outside any check

    def run(self, seconds: float) -> dict[str, Any]:
        """Return the device's part of the report."""
        self._folder.mkdir()
        key = self._folder / "run.key"  # keeps other users of this machine out
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        for i, run in enumerate([*CHECKED, *TIMED, *SHARED]):
            for peer in PEERS:
                self._configure(run, peer, self._folder / f"{i}{peer}")
        for peer in PEERS:
            (self._folder / READING.folder(peer)).mkdir(parents=True)
        try:
            with Processes(seconds) as processes:
                self._say("training, mixing and ending")
                self._live(processes, "first", CHECKED, "moved")
                self._say("resuming, ending, timing, reading layers and sharing batches")
                self._live(processes, "second", [*CHECKED, *TIMED, *SHARED], "ended")
        except Failed as failure:
            self._blame(failure)
        checks = [self._judge(check, run) for run in CHECKED for check in CHECKS.values()]
        overhead = [times for run in TIMED if (times := self._overhead(run))]
        divisions = [self._judge(sharing, run) for run in SHARED]
        shared = min(divisions, key=lambda each: ["failed", "not run", "skipped", "ok"].index(each["result"]))
        read = self._judge(reading, READING)
        ok = not self._error and all(check["result"] in ("ok", "skipped") for check in (*checks, shared, read))
        results = {"checks": checks, "sharing": shared, "reading": read, "overhead": overhead}
        return {"ok": ok, "error": self._error, **results}

    def _say(self, what: str) -> None:
        print(f"{self._device:<10} {what}", file=sys.stderr, flush=True)

    def _configure(self, run: Run, peer: str, socket: pathlib.Path) -> None:
        """Write an agent's file. The socket is outside its folder, because such a path must be short."""
        train: dict[str, Any] = {"recipe": run.recipe, "min_peers": len(PEERS)}
        if run in CHECKED:
            train["local_steps"] = BLOCK
            if run.recipe == "trickle":  # or a peer that happens to be slower would keep little of its few steps
                train["weights"] = "constant"
        if run in SHARED:
            train.update(batches="shared", min_bits=32)
        settings = {
            "version": 1,
            "run": "selftest",
            "name": peer,
            "identity": {"key_file": "agent.key"},
            "access": {"key_file": "../../run.key"},
            "network": {"listen": ["/ip4/127.0.0.1/tcp/0"], "discovery": {"mdns": False}, "dead_after": "1m"},
            "train": train,
            "worker": {"kind": "attach", "socket": str(socket)},
            "checkpoint": {"dir": "checkpoints"},
            "observe": {"http": "", "events": {"file": "events.jsonl", "level": "step"}},
        }
        folder = self._folder / run.folder(peer)
        folder.mkdir(parents=True)
        (folder / "agent.yaml").write_text(json.dumps(settings, ensure_ascii=False), "utf-8")

    def _live(self, processes: Processes, life: str, runs: list[Run], record: str) -> None:
        """Run agents and scripts to their end, and export the models under the name of the scripts' record."""
        scripts = [
            processes.script(
                f"peer {peer}", "peer", [peer, self._device, life, *self._modules], self._folder / f"{peer}-{life}.log"
            )
            for peer in PEERS
        ]
        agents = []
        for run in runs:  # an agent listens only once its script has attached
            agents.append(self._agent(processes, life, run, PEERS[0]))
            address = _await(processes, agents[-1], r"listening +(/ip4/127\S+)")
            agents.append(self._agent(processes, life, run, PEERS[1], "--peer", address))
            for agent in agents[-2:]:
                _await(processes, agent, r"joined +(\w+)")
            for agent in agents[-2:]:
                save(agent.log.parent, f"linked-{life}", {})
        processes.finish(scripts)
        for peer in PEERS:
            (self._folder / f"{peer}.doing").unlink()
        for agent in agents:
            agent.process.terminate()
        processes.finish(agents)
        export = [self._program, "model", "export", "checkpoints", f"{record}-export.npz"]
        logs = [self._folder / run.folder(peer) / f"export-{life}.log" for run in CHECKED for peer in PEERS]
        processes.finish([processes.program("an export", export, log) for log in logs])

    def _agent(self, processes: Processes, life: str, run: Run, peer: str, *flags: str) -> Child:
        """Start an agent, and give its script the socket."""
        folder = self._folder / run.folder(peer)
        (folder / "agent.peers").unlink(missing_ok=True)  # another program may have the old ports now
        command = [self._program, "up", "--set", f"train.goal={GOALS[life]}", *flags]
        agent = processes.program(f"agent {peer}", command, folder / f"agent-{life}.log")
        save(folder, f"agent-{life}", {"socket": np.array(_await(processes, agent, "trainer +attaches at (.*)"))})
        return agent

    def _blame(self, failure: Failed) -> None:
        """Charge a failure to the check that its peer was working for."""
        culprit = next((peer for peer in PEERS if str(failure).startswith(f"peer {peer} ")), PEERS[0])
        doing = self._folder / f"{culprit}.doing"
        check, *run = (doing.read_text() if doing.exists() else "").split() or [""]
        if check in (*CHECKS, sharing.__name__, reading.__name__):
            self._failures[check, Run(*run)] = str(failure)
        else:
            self._error = f"{check}: {failure}" if check else str(failure)

    def _judge(self, judge: Callable[[Run, Records], None], run: Run) -> dict[str, str]:
        check = judge.__name__
        result, detail = "ok", self._failures.get((check, run), "")
        try:
            with np.errstate(all="ignore"):  # the values of a broken device need not be finite
                judge(run, records_in(self._folder, run))
        except Failed as failure:
            detail = str(failure)
        except SkippedError:
            result = "skipped"
        except FileNotFoundError:  # a process has failed before
            result = "not run"
        result = "failed" if detail else result
        chosen = self._folder / f"{PEERS[0]}.type"
        dtype = chosen.read_text() if run.kind == "16-bit" and chosen.exists() else run.kind
        return {"check": check, "recipe": run.recipe, "type": dtype, "result": result, "detail": detail}

    def _overhead(self, run: Run) -> dict[str, Any]:
        try:
            both = [load(self._folder / run.folder(peer), "seconds") for peer in PEERS]
        except FileNotFoundError:
            return {}
        alone, joined = (float(np.median([times[key] for times in both])) for key in ("alone", "joined"))
        return {"recipe": run.recipe, "ratio": joined / alone, "alone_s": alone, "with_agent_s": joined}


def _await(processes: Processes, agent: Child, line: str) -> str:
    """Wait until an agent prints a line, and return the group of its pattern."""
    pattern = re.compile(f"(?m)^{line}\\s")
    processes.wait(lambda: pattern.search(agent.output()))
    return str(pattern.findall(agent.output())[0])
