"""The client of the preloading server stands for an interpreter, also while its script has yet to start."""

import signal
import socket
import subprocess
import sys

from mesh import PATIENCE
from preload import HERE


def test_a_signal_ends_a_client_whose_script_has_not_started(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # the path of a socket must be short
    with socket.socket(socket.AF_UNIX) as listener:
        listener.settimeout(PATIENCE)
        listener.bind("socket")
        listener.listen()
        client = subprocess.Popen([sys.executable, "-IS", HERE / "client.py", "socket", "script.py"])
        with listener.accept()[0]:
            client.terminate()
            assert client.wait(PATIENCE) == -signal.SIGTERM
