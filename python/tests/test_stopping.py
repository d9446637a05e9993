"""How a process ends that does not catch Stopped."""

import subprocess
import sys

import pytest

SCRIPT = """
import atexit, sys, starling
atexit.register(lambda: print(hasattr(sys, "last_value")))
try:
    raise starling.Stopped
except KeyboardInterrupt:
    raise {}
"""


@pytest.mark.parametrize(("error", "has_failed"), [("starling.Stopped", False), ("ValueError", True)])
def test_only_another_exception_is_a_failure(error, has_failed):
    ended = subprocess.run([sys.executable, "-c", SCRIPT.format(error)], capture_output=True, text=True, check=False)
    assert ended.returncode == int(has_failed)
    assert ended.stdout == f"{has_failed}\n"
    assert ("Traceback" in ended.stderr) == has_failed
