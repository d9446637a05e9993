"""The workers of a data loader leave the agent to the script."""

import shutil
import sys

import pytest
from mesh import SCRIPTS, Peer


@pytest.mark.skipif(not shutil.which("starling"), reason="the program starling is not on the PATH")
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("method", ["spawn", "forkserver"])
def test_a_worker_that_imports_the_script_does_not_join(tmp_path, method):
    peer = Peer(tmp_path / "a", sys.executable, SCRIPTS / "spawns.py", method, flags=("--set=worker.restarts=0",))
    try:
        peer.end()
    finally:
        peer.kill()
    assert peer.wait_for(r"finished at step (\d+)") == "3"
    assert "no agent" not in peer.log.read_text()
