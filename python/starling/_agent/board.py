"""Asks the agent which peer speaks for the run, and passes notes to the other peers' scripts.

docs/reference/SPEAKER.md has the protocol. It works in any process of a script, also before and after training.
"""

from __future__ import annotations

import json
import logging
import os
import socket
import time
from collections.abc import Mapping
from typing import Any, NamedTuple

VARIABLE = "STARLING_BOARD"
VERIFY = "STARLING_VERIFY"  # is set in the runs of starling run --verify, in which no peer publishes
MAX_NOTE = 60_000  # bytes of JSON; the agent drops a note that is much larger
TIMEOUT = 60.0
POLL = 0.05  # seconds between two looks for a note


class Reply(NamedTuple):
    """The agent's view of the run."""

    speaks: bool
    stopped: bool = False  # the user has stopped this peer
    early: bool = False  # the speaker has ended the latest loop before its total
    notes: Mapping[str, Any] = {}


GONE = Reply(speaks=False)


def exists() -> bool:
    """Report whether the run has a speaker."""
    return bool(os.environ.get(VARIABLE))


def call(address: str, request: Any, timeout: float | None) -> Any:
    """Send one request as JSON to a socket of the agent, and return the reply."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(address)
        connection.sendall(json.dumps(request).encode())
        with connection.makefile("rb") as stream:
            return json.loads(stream.readline())


def _ask(**request: Any) -> Reply:
    if not exists():
        return Reply(speaks=True)
    try:
        reply = call(os.environ[VARIABLE], request, TIMEOUT)
    except (OSError, ValueError, RecursionError):
        return GONE
    return Reply(*(reply[field] for field in Reply._fields))


def ask(**request: Any) -> Reply:
    """Send one request. A peer whose agent is gone does not speak, because another one takes over."""
    reply = _ask(**request)
    return reply._replace(speaks=False, stopped=True) if VERIFY in os.environ and reply is not GONE else reply


def post(key: str, value: Any, version: int = 0) -> None:
    """Pass a value to all peers, without waiting for them. Only a higher version replaces it.

    A note with version 0 expires when many others follow.
    """
    ask(post=[{"key": key, "value": value, "version": version}])


def read(key: str) -> Any:
    """Return the value of a note, or None if it has not arrived. The caller must check its type."""
    return ask(read=[key]).notes.get(key)


def agree(key: str, value: Any) -> Any:
    """Return the value that the speaker has given to this function, once it has. The caller must check its type.

    The script must have joined, because only then does its agent reach the others. A peer that becomes the speaker in
    the meantime decides, and one whose agent is gone keeps its own value.
    """
    while True:
        reply = _ask(read=[key])
        if key in reply.notes:
            return reply.notes[key]
        if reply.speaks:
            post(key, value, version=1)
        if reply.speaks or reply.stopped or reply is GONE:
            return value
        time.sleep(POLL)


def relay(record: logging.LogRecord) -> bool:
    """Let the agent report a warning, because the launcher shows only one peer's output. It is a filter of logging."""
    is_trouble = record.levelno >= logging.WARNING and not record.exc_info and "routine" not in vars(record)
    return not is_trouble or not exists() or ask(warn=record.getMessage()[:MAX_NOTE]) is GONE


def speaks() -> bool:
    """Report whether this peer should publish the run's results, as by an upload or a write to a shared folder.

    Under starling run, that holds for one peer at a time, and for none once the user has stopped the run. Another peer
    may take over, so ask each time. Without starling run or worker.speakers, the result is always True.
    """
    reply = ask()
    return reply.speaks and not reply.stopped


logging.getLogger("starling").addFilter(relay)
