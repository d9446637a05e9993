"""Agents and scripts that come and go, as processes."""

from __future__ import annotations

import os
import pathlib
import shutil
import subprocess
import sys

import pytest
from mesh import HERE, SCRIPTS, Peer

pytestmark = [
    pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH"),
    pytest.mark.slow,
]

LOOP = SCRIPTS / "until_stopped.py"


@pytest.mark.long
def test_a_group_is_one_peer(tmp_path: pathlib.Path) -> None:
    torchrun = [sys.executable, "-m", "torch.distributed.run", "--nproc_per_node", 2]
    meet = ["--rdzv_backend", "c10d", "--rdzv_endpoint", "localhost:0"]  # at any free port
    show = ["--redirects", 1, "--tee", 1]  # PyTorch 1.13 fails without it on Python 3.11 and newer
    group = Peer(tmp_path / "group", *torchrun, *meet, *show, HERE / "group.py")
    alone = None
    try:
        alone = Peer(tmp_path / "alone", sys.executable, LOOP, beside=group)
        ranks = [group.wait_for(rf"rank {rank}: (.*)") for rank in range(2)]
        group.end()
        alone.wait_for("members +2,")
        alone.end(interrupt=True)
    finally:
        for peer in [group, alone]:
            if peer:
                peer.kill()
    parameters, samples = zip(*(rank.split(" samples ") for rank in ranks))
    assert parameters[0] == parameters[1]
    assert sum(map(int, samples)) == 4, "half of the samples are the other peer's"


def test_a_script_outlives_an_agent_that_did_not_start_it(tmp_path: pathlib.Path) -> None:
    peer = Peer(tmp_path / "a")
    socket = peer.wait_for(r"attaches at (\S+)")
    with peer.log.open("a") as log:
        script = subprocess.Popen(
            [sys.executable, LOOP], env={**os.environ, "STARLING_SOCKET": socket}, stderr=log
        )
    try:
        peer.wait_for("the session is open")
        peer.kill()
        peer.start()
        peer.wait_for("the agent is gone .* this trains alone until it is back")
        peer.wait_for("the agent is back: this trains with the other peers again")
        peer.end(interrupt=True)
        assert script.wait() == 0
    finally:
        script.kill()
        peer.kill()
