"""Starts an agent that belongs to this process, and ends it."""

from __future__ import annotations

import atexit
import hashlib
import json
import logging
import multiprocessing.util
import os
import re
import secrets
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from .._agent.installation import REQUIREMENT, installed_agent
from .processes import importing_main

SOCKET, START, JOIN = "STARLING_SOCKET", "STARLING_START", "STARLING_JOIN"
INSTALL = (
    "install the wheel of starling-mesh, which contains the agent, or run "
    f"{sys.executable} -m pip install {REQUIREMENT}"
)
_UNSHOWN = re.compile(r"(listening|status|wrote|keeping) |trainer +attaches at")  # start prints what matters of them
_ARGUMENTS = {  # of start, for the flags that messages suggest
    r"starling exec --fresh --run NAME": "a new name in starling.start",
    r"(starling exec )?--fresh": "starling.start(..., fresh=True)",
    r"or port 0 for any, as in --listen [^;]+": "as in starling.start(..., port=4002)",
    r"with --peer\b": "in the setting network.peers",
    r"; if it has line breaks, repeat the command with - in its place and paste it there": "",
    r", or put -- before a training command": "",
    r"run starling invite on a member, and paste the whole line": "paste all of the one that a member has printed",
}


class Request(NamedTuple):
    """The arguments of an agent. Equal ones need no restart."""

    name: str
    invitation: str
    flags: tuple[str, ...]


class Run:
    """The run that starling.start has started or joined. Its texts are empty if the process has no agent of its own."""

    def __init__(self, reply: Mapping[str, Any] | None = None, stop: Callable[[], None] | None = None) -> None:
        reply = reply or {}
        self.name: str = reply.get("run", "")
        self.invitation: str = reply.get("invitation", "")  # holds the run key
        self.dashboard: str = reply.get("dashboard", "")  # answers once the model has joined the run
        self.folder: str = reply.get("folder", "")  # has the keys, checkpoints and log
        self._stop = stop

    def stop(self) -> None:
        """Leave the run, and wait until the agent has saved and ended. The end of the process does the same."""
        if self._stop is not None:
            self._stop()

    def __repr__(self) -> str:
        return f"<starling.Run {self.name}>" if self.name else "<starling.Run of another process's agent>"


class Agent:
    """A process of starling agent embed. It ends when the pipe to its standard input closes."""

    current: Agent | None = None  # the last one that this process, or the parent of this fork, has started

    def __init__(self, request: Request, fresh: bool) -> None:
        self.request, self.run = request, Run()
        self.socket = _socket_path(request)
        self.leave: Callable[[], None] | None = None  # closes the mesh that is attached
        self._owner, self._public = os.getpid(), False
        self._lines: deque[str] = deque(maxlen=12)
        self._program = _find_program()
        command = [self._program, "agent", "embed", *request.flags, *["--fresh"] * fresh, "--", request.name]
        env = {k: v for k, v in os.environ.items() if k not in (SOCKET, START, JOIN)}
        env["STARLING_WORKER__SOCKET"] = self.socket
        pipe = subprocess.PIPE
        # Its own session keeps Ctrl-C and a notebook's interrupt, which go to a process group, from the agent.
        self._process = subprocess.Popen(
            command, bufsize=0, stdin=pipe, stdout=pipe, stderr=pipe, env=env, start_new_session=True
        )
        self._relay = threading.Thread(target=self._show_output, name="starling agent", daemon=True)
        self._relay.start()

    @property
    def owned(self) -> bool:
        """Whether this process has started the agent."""
        return self._owner == os.getpid()

    @property
    def running(self) -> bool:
        """Whether the agent has neither ended nor been told to."""
        return self._process.poll() is None and not (self._process.stdin and self._process.stdin.closed)

    def await_start(self) -> None:
        """Wait for as long as the agent lives and does not listen for the script."""
        assert self._process.stdin and self._process.stdout
        with suppress(BrokenPipeError):  # the agent has ended already
            self._process.stdin.write(self.request.invitation.encode(errors="replace") + b"\n")
        with self._process.stdout as replies:
            reply = replies.readline()
        while not (reply and os.path.exists(self.socket)):
            if self._process.poll() is not None:
                raise RuntimeError(f"the agent did not start: {self.last_words()}")
            time.sleep(0.01)
        fields = json.loads(reply)
        self.run, self._public = Run(fields, self.stop), fields["public"]

    def introduce(self) -> None:
        """Print where the run is, and how another machine joins it."""
        run = self.run
        lines = [f"agent      runs {run.name} for this process; its files are in {run.folder}"]
        if run.dashboard:
            lines.append(f"dashboard  {run.dashboard}   opens once the model has joined the run")
        if run.invitation and not self.request.invitation:
            where = "another machine" if self._public else "another machine in the same network"
            lines.append(f"invite     {where} joins with this line; it holds the run key, so keep it private:")
            lines.append(f'           starling.start(invitation="{run.invitation}")')
        _show("\n".join(lines))

    def last_words(self) -> str:
        """Return why the agent has ended, or nothing if it goes on."""
        try:
            code = self._process.wait(2)  # it closes the script's connection before it reports the error
        except subprocess.TimeoutExpired:
            return ""
        self._relay.join(2)
        text = "\n".join(self._lines)
        if re.search(r'unknown command "embed"|unknown flag|unknown command "agent"', text):
            return f"{self._program} is older than this package: {INSTALL}"
        _, found, error = f"\n{text}".rpartition("\nstarling: ")
        if code < 0:
            return f"it was killed by signal {-code}"
        return error if found else text if code else "the run is over"

    def ended(self, error: Exception) -> ConnectionError:
        """Return the error for a script that has lost this agent while it attached."""
        why = self.last_words() or str(error)
        return ConnectionError(f"the agent has ended, and starling.start starts it again: {why}")

    def release(self) -> None:
        """Close this process's end of the pipe. The agent then stops the run."""
        if self._process.stdin is not None:
            self._process.stdin.close()

    def end(self) -> int:
        """Let the agent save and end. If the wait is interrupted, it does so by itself."""
        self.release()
        if os.environ.get(SOCKET) == self.socket:
            del os.environ[SOCKET]
        code = self._process.wait()
        self._relay.join(2)
        with suppress(OSError):
            os.unlink(self.socket)  # a killed agent leaves it behind
        return code

    def stop(self) -> None:
        """Close the mesh, so that the agent gets its last state, and end the agent."""
        if not self.owned:
            return
        was_running, leave, self.leave = self.running, self.leave, None
        try:
            if leave is not None:
                leave()
        finally:
            code = self.end()
        if code and was_running:
            raise RuntimeError(f"the agent has failed: {self.last_words()}")

    def _show_output(self) -> None:
        """Pass the agent's lines to sys.stderr, which a notebook shows, unlike the file descriptor."""
        assert self._process.stderr
        with self._process.stderr as pipe:  # it has no buffer, whose lock a fork could inherit
            for raw in pipe:
                line = reword(raw.decode(errors="replace").rstrip("\n"))
                self._lines.append(line)
                if not _UNSHOWN.match(line):
                    _show(line)


def start(
    name: str = "",
    *,
    invitation: str = "",
    min_peers: int = 0,
    fresh: bool = False,
    port: int = 0,
    folder: str | os.PathLike[str] = "",
    settings: Mapping[str, Any] | None = None,
) -> Run:
    """Start a private run, or join one by invitation, with an agent that saves and ends when this process does.

    Call it before wrap or session. A run that has files in folder, by default below .starling, resumes unless fresh is
    set. min_peers holds the first step until that many peers are ready. port is the one to listen on. settings holds
    keys of the agent's configuration, as in {"train.stop.time": "2h"}. $STARLING_JOIN supplies a missing invitation,
    and $STARLING_START a missing name.

    A second call with the same arguments keeps the agent, even from another working directory. If $STARLING_SOCKET
    names an agent, none is started, unless a parent process has started that one with another name or invitation.
    """
    if importing_main():
        return Run()
    _disinherit(name, invitation)
    if _is_later_rank():
        return Run()
    previous = Agent.current if Agent.current is not None and Agent.current.owned else None
    if os.environ.get(SOCKET, "") not in ("", previous and previous.socket):
        keys = "name", "invitation", "min_peers", "fresh", "port", "folder", "settings"
        values = name, invitation, min_peers, fresh, port, folder, settings
        if ignored := [key for key, value in zip(keys, values) if value]:
            _show(f"ignored    {', '.join(ignored)} of starling.start: this script already has an agent ({SOCKET})")
        return Run()
    name, invitation = _with_environment(name, invitation)
    request = Request(_checked_name(name), invitation, _flags(min_peers, port, os.fspath(folder), settings or {}))
    if previous is not None and previous.running and previous.request == request and not fresh:
        agent = previous
    else:
        if previous is not None:
            previous.stop()
        agent = _launch(request, fresh)
    os.environ[SOCKET] = agent.socket  # also for the ranks that this process may spawn
    agent.introduce()
    return agent.run


def requested() -> bool:
    """Report whether the environment names an agent, or asks for one."""
    return any(os.environ.get(name) for name in (SOCKET, START, JOIN))


def address() -> str:
    """Return the socket of this process's agent, or nothing. It starts the agent that the environment asks for."""
    _disinherit("", "")
    if requested() and not os.environ.get(SOCKET):
        start()
    if not os.environ.get(SOCKET) and _is_later_rank() and _group_rank() is None:
        _show(
            f"warning    only rank 0 starts an agent, and this process has RANK={os.environ['RANK']} but no process "
            "group: call init_process_group first, or unset RANK to make it a peer of its own"
        )
    return os.environ.get(SOCKET, "")


def at(socket: str) -> Agent | None:
    """Return the agent at a socket if this process has started it."""
    agent = Agent.current
    return agent if agent is not None and agent.owned and agent.socket == socket else None


def reword(text: str) -> str:
    """Replace the flags in a message by arguments of start."""
    for flag, argument in _ARGUMENTS.items():
        text = re.sub(flag, argument, text)
    return text


def _reword_warning(record: logging.LogRecord) -> bool:
    if Agent.current is not None and Agent.current.running:
        record.msg = reword(str(record.msg))
    return True


def _launch(request: Request, fresh: bool) -> Agent:
    Agent.current = agent = Agent(request, fresh)
    try:
        agent.await_start()
    except BaseException:
        agent.end()
        raise
    if multiprocessing.parent_process() is not None and multiprocessing.get_start_method() != "spawn":
        multiprocessing.util.Finalize(None, agent.stop, exitpriority=0)  # a forked process skips atexit
    return agent


def _with_environment(name: str, invitation: str) -> tuple[str, str]:
    """Return the name and the invitation, each from its variable if it is missing."""
    invitation = "".join((invitation or os.environ.get(JOIN, "")).split())
    printed = re.fullmatch(r'starling\.start\(invitation="(.+)"\)', invitation)  # the whole line of introduce
    return name or os.environ.get(START, ""), printed[1] if printed else invitation


def _tag(name: str, invitation: str) -> str:
    """Return a digest of the run that a process asks for."""
    name, invitation = _with_environment(name, invitation)
    return hashlib.sha256((invitation or name).encode(errors="replace")).hexdigest()[:6]


def _disinherit(name: str, invitation: str) -> None:
    """Forget the agent of a parent process if this one asks for another run, or for a peer of its own."""
    socket = os.environ.get(SOCKET, "")
    tags = re.fullmatch(r"starling-(\w{6})-(\w{6})-\w{12}\.sock", os.path.basename(socket))
    asks = any(_with_environment(name, invitation))
    if tags and asks and at(socket) is None and _tag(name, invitation) not in tags.groups():
        del os.environ[SOCKET]


def _checked_name(name: str) -> str:
    """Keep an invitation, even a damaged one, out of the command line and of the error."""
    if name and not re.fullmatch(r"\w[\w.-]{0,63}", name, re.ASCII):
        raise ValueError(
            "a run's name has up to 64 letters, digits, dots and dashes; to join a run, call "
            f"starling.start(invitation=...) or set {JOIN}"
        )
    return name


def _flags(min_peers: int, port: int, folder: str, settings: Mapping[str, Any]) -> tuple[str, ...]:
    values = dict(settings)
    if min_peers:
        values["train.min_peers"] = min_peers
    if port:
        hosts, transports = ("/ip4/0.0.0.0", "/ip6/::"), (f"/tcp/{port}", f"/udp/{port}/quic-v1")
        values["network.listen"] = [host + transport for host in hosts for transport in transports]
    texts = {key: v if isinstance(v, str) else json.dumps(v, default=_plain) for key, v in values.items()}
    folder = folder and os.path.abspath(os.path.expanduser(folder))
    return f"--folder={folder}", *(f"--set={key}={text}" for key, text in texts.items())


def _plain(value: Any) -> Any:
    """Convert a NumPy value. Any other becomes text, so that the agent names the key if it does not fit."""
    return value.tolist() if hasattr(value, "tolist") else str(value)


def _group_rank() -> int | None:
    """Return this process's rank, or None if it is in no process group."""
    distributed = sys.modules.get("torch.distributed")
    if distributed is not None and distributed.is_available() and distributed.is_initialized():
        return int(distributed.get_rank())
    return None


def _is_later_rank() -> bool:
    """Report whether this process is in a group whose rank 0 has the agent."""
    if (rank := _group_rank()) is not None:
        return rank > 0
    return os.environ.get("WORLD_SIZE", "1") != "1" and os.environ.get("RANK", "0") != "0"


def _find_program() -> str:
    """Return the agent that was installed with the package, or else one beside the interpreter or on the PATH."""
    if os.name != "posix":
        raise RuntimeError("Python has no unix sockets here: on Windows, run the script in WSL")
    scripts = sysconfig.get_path("scripts")
    program = installed_agent() or shutil.which("starling", path=os.pathsep.join([scripts, *os.get_exec_path()]))
    if program is None:
        raise FileNotFoundError(f"the program starling is neither in {scripts} nor on the PATH: {INSTALL}")
    return program


def _socket_path(request: Request) -> str:
    """Return a short path on a local disk. The run's folder may be too deep for a socket, or on a network drive.

    The name tells child processes which run the arguments have asked for, and which one the variables.
    """
    name = f"starling-{_tag(request.name, request.invitation)}-{_tag('', '')}-{secrets.token_hex(6)}.sock"
    folder = tempfile.gettempdir()
    return os.path.join(folder if len(os.fsencode(folder)) < 60 else "/tmp", name)


def _show(text: str) -> None:
    with suppress(OSError, ValueError, AttributeError):  # the stream is closed or missing; agent.log has the lines
        sys.stderr.write(text + "\n")
        sys.stderr.flush()


@atexit.register  # before any mesh does, so that it runs after they have closed
def _end_at_exit() -> None:
    if Agent.current is not None and Agent.current.owned:
        with suppress(KeyboardInterrupt):
            Agent.current.end()


def _after_fork() -> None:
    if Agent.current is not None:
        Agent.current.release()  # a worker that outlives its parent must not keep the agent running


logging.getLogger("starling").addFilter(_reword_warning)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
