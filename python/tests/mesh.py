"""Real meshes for tests: agents that run training scripts."""

from __future__ import annotations

import pathlib
import re
import signal
import subprocess
import time
from contextlib import suppress

from preload import python

HERE = pathlib.Path(__file__).parent
SCRIPTS = HERE / "scripts"
PATIENCE = 300  # seconds; more is a failure, however busy the machine is
APART = ["--listen", "/ip4/127.0.0.1/tcp/0", "--http", "", "--set", "network.discovery.mdns=false"]


class Peer:
    """An agent in a folder of its own."""

    def __init__(
        self, folder: pathlib.Path, *script: object, beside: Peer | None = None, flags: tuple[str, ...] = ()
    ) -> None:
        """Run a script, or wait for one that attaches. The peer can know another one."""
        self.folder, self.log = folder, folder / "log"
        folder.mkdir()
        init = ["starling", "agent", "init", "test", "--port", "0"]
        subprocess.run(init, cwd=folder, check=True, capture_output=True)
        known = ["--peer", beside.wait_for(r"(?m)^listening +(/ip4/127\S+)")] if beside else []
        how = (
            ["exec", *APART, *known, *flags, "--", *map(str, script)]
            if script
            else ["up", *APART, "--set", "worker.kind=attach"]
        )
        self._command = ["starling", *how]
        self.start()

    def start(self) -> None:
        """Start the agent, or start it again."""
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self._command, cwd=self.folder, stdout=log, stderr=log)

    def wait_for(self, pattern: str) -> str:
        """Return what the agent or the script says."""
        until = time.monotonic() + PATIENCE
        while True:
            ended = self.process.poll() is not None
            found = re.findall(pattern, self.log.read_text())
            if found:
                return str(found[-1])
            assert not ended, self.log.read_text()
            assert time.monotonic() < until, self.log.read_text()
            time.sleep(0.05)

    def end(self, interrupt: bool = False) -> None:
        """Wait until the agent has ended as it should."""
        if interrupt:
            self.process.send_signal(signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            self.process.wait(PATIENCE)
        assert self.process.returncode == 0, self.log.read_text()

    def kill(self) -> None:
        """End the agent as a power cut would."""
        self.process.kill()
        self.process.wait()


def train(folder: pathlib.Path, slows: list[float], *command: object) -> list[Peer]:
    """Train with one peer for each factor of slowness until the run has finished."""
    peers: list[Peer] = []
    try:
        for i, slow in enumerate(slows):
            script = [*python("torch"), HERE / "peer.py", folder / "go", slow, *command]
            peers.append(Peer(folder / str(i), *script, beside=peers[0] if peers else None))
        for peer in peers:
            peer.wait_for(f"members +{len(peers)},")
        (folder / "go").touch()
        for peer in peers:
            peer.end()
    finally:
        for peer in peers:
            peer.kill()
    return peers
