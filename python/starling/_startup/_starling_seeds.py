"""Makes what a script without seeds chooses at random before its training the same at all peers.

sitecustomize.py imports this module. A script's own seeds come later, and so take precedence.
"""

from __future__ import annotations

import functools
import json
import os
import random
import socket
import sys
from contextlib import suppress
from typing import Any

MAX_GENERATORS = 256
WORKER_FLAGS = ("--multiprocessing-fork", "--process-name")  # of multiprocessing and joblib, whose workers must differ

_label = ""  # from which all seeds derive; empty if this process has none
_process = 0  # whose new generators get seeds, until it trains
_generators: list[Any] = []  # those


def begin(seed: str) -> None:
    """Seed the module random. Each rank, and each training of the command, has other seeds."""
    global _label, _process
    if not any(flag in sys.argv for flag in WORKER_FLAGS):
        _label = f"{seed} {os.environ.get('RANK', '0')} {_earlier_trainings()}"
        _process = os.getpid()
        random.seed(_label)


def _earlier_trainings() -> int:
    with suppress(KeyError, OSError, ValueError), socket.socket(socket.AF_UNIX) as connection:
        connection.connect(os.environ["STARLING_GATE"])
        connection.sendall(b'{"starts": true}')
        with connection.makefile("rb") as stream:
            return int(json.loads(stream.readline())["passed"])
    return 0


def _seed(name: str, bits: int) -> int:
    return random.Random(f"{_label} {name}").getrandbits(bits)


def after_import(module: Any) -> None:
    """Seed a library's global generator."""
    if _process != os.getpid():
        return
    if module.__name__ == "torch":
        module.default_generator.manual_seed(_seed("torch", 63))
    elif module.__name__ == "numpy.random":
        module.seed(_seed("numpy", 32))
        module.default_rng = _seeding(module.default_rng)


def _seeding(create: Any) -> Any:
    @functools.wraps(create)
    def default_rng(seed: Any = None) -> Any:
        if seed is not None or _process != os.getpid() or len(_generators) == MAX_GENERATORS:
            return create(seed)
        _generators.append(create(_seed(f"generator {len(_generators)}", 128)))
        return _generators[-1]

    return default_rng


def end() -> None:
    """Give the script's own generators the entropy that it has asked for, because they may draw batches or noise."""
    global _process
    _process = 0
    while _generators:
        bits = _generators.pop().bit_generator
        bits.state = type(bits)().state
