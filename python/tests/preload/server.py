"""Imports modules, and forks to run the script of each client: server.py LISTENER MODULE...

The script runs at the top level, so that exceptions, atexit and the exit status work as in a new interpreter.
"""

import atexit
import gc
import importlib
import marshal
import os
import runpy
import select
import signal
import socket
import sys
import threading
from contextlib import suppress

import numpy as np


def accept(listener):
    """Fork for each client, and return its connection in that fork. Exit when the tests close standard input."""
    while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
        client, _ = listener.accept()
        if os.fork() == 0:
            listener.close()
            return client
        client.close()
        with suppress(ChildProcessError):
            while os.waitpid(-1, os.WNOHANG)[0]:  # collects the forks that have ended
                pass
    os._exit(0)


def supervise(client, script):
    """Send the script's exit code to the client, or kill the script if the client is killed."""

    def kill():
        hangup = select.poll()
        hangup.register(client, select.POLLHUP)  # the script reads what the client sends
        hangup.poll()
        with suppress(ProcessLookupError):  # the client also ends when it has the exit code
            os.kill(script, signal.SIGKILL)

    threading.Thread(target=kill).start()
    try:
        client.sendall(b"%d" % os.waitstatus_to_exitcode(os.waitpid(script, 0)[1]))
    finally:
        os._exit(0)


def join(client, group):
    """Join the client's process group, and wait until the client leaves that group's signals to this process."""
    with suppress(OSError):
        os.setpgid(0, group)
        client.sendall(b".")
        if client.recv(1):
            return
    os._exit(1)  # a signal has ended the client


def replace(client):
    """Return in a fork that has the client's surroundings and its own random numbers."""
    _, files, _, _ = socket.recv_fds(client, 1, 3)
    try:
        with client.makefile("rb") as request:
            arguments, environment, folder, group = marshal.load(request)
    except EOFError:  # a signal has ended the client
        os._exit(1)
    if script := os.fork():
        supervise(client, script)
    join(client, group)
    client.close()
    for standard, file in enumerate(files):
        os.dup2(file, standard)
        os.close(file)
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    sys.argv, sys.path[0] = arguments, os.path.dirname(arguments[0])
    np.random.seed()
    if "torch" in sys.modules:
        sys.modules["torch"].seed()


def exit_early():
    """Exit after all other exit handlers. Unloading PyTorch would take longer than most scripts."""
    if "torch" in sys.modules:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(status)


status = 1  # of an uncaught exception
atexit.register(exit_early)
sys.path.append(os.path.dirname(sys.path[0]))  # for the modules of the tests
gc.disable()  # imports leave little garbage
for module in sys.argv[2:]:
    importlib.import_module(module)
gc.freeze()  # a collection in a fork would copy all of the memory
gc.enable()
replace(accept(socket.socket(fileno=int(sys.argv[1]))))
try:
    variables = runpy.run_path(sys.argv[0], run_name="__main__")  # they live until exit, like those of a main module
    status = 0
except SystemExit as error:
    status = error.code if isinstance(error.code, int) else int(error.code is not None)
    raise
