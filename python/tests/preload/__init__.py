"""Runs scripts in forks of a process that has imported their libraries. Imports take most of a short test's time.

python("torch") can stand wherever sys.executable precedes a script. The command that it returns is a small client. It
passes its arguments, environment, folder, standard files and process group to a fork, and exits as that does. A test
must use sys.executable if it needs the script to be the agent's own child, another PYTHONPATH, or the interpreter's
teardown after the exit handlers.
"""

from __future__ import annotations

import atexit
import functools
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
from importlib.util import find_spec

HERE = pathlib.Path(__file__).parent


@functools.cache
def python(*modules: str) -> tuple[str, ...]:
    """Return the command that runs a script with starling and these modules imported."""
    if "torch" in modules and find_spec("torch._dynamo"):
        modules += ("torch._dynamo",)  # the first optimizer would import it, which takes seconds
    if "torch" in modules and "on_device" in sys.modules:
        modules += ("on_device",)
    folder = tempfile.mkdtemp()  # a TemporaryDirectory would be removed by any fork that drops it
    path = f"{folder}/socket"
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen()
        command = [sys.executable, HERE / "server.py", str(listener.fileno()), "starling", *modules]
        server = subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[listener.fileno()])
    atexit.register(shutil.rmtree, folder)
    atexit.register(server.wait)
    atexit.register(server.kill)
    return sys.executable, "-IS", str(HERE / "client.py"), path
