"""Measures the memory of a device, and of this process."""

from __future__ import annotations

import ctypes
import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import torch

TIGHT_SHARE = 1 / 3
M_MMAP_THRESHOLD = -3  # of malloc.h
LARGE_BLOCK = 1 << 20
# For each version of cgroups: its folder, the file with a limit, and the figures of memory that cannot be reclaimed.
_CGROUPS = {
    "": ("sys/fs/cgroup", "memory.max", ("anon", "shmem")),
    "memory": ("sys/fs/cgroup/memory", "memory.limit_in_bytes", ("total_rss", "total_shmem")),
}


class Memory(NamedTuple):
    """Bytes of a device."""

    free: int
    total: int


def given() -> int | None:
    """Return the value of --memory."""
    return int(os.environ.get("STARLING_WEIGHT_LIMIT") or 0) or None


def users(device: torch.device) -> int:
    """Return the number of the run's peers that use a device."""
    is_own = device.type != "cpu" and "STARLING_GPU" in os.environ
    return 1 if is_own else int(os.environ.get("STARLING_HOST_PEERS") or 1)


def of(device: torch.device) -> Memory | None:
    """Return the memory of a device, or None if it does not tell. What PyTorch has cached counts as free."""
    backend: Any = getattr(torch, device.type, None)
    with suppress(ImportError, AttributeError, RuntimeError):
        if device.type == "cpu":
            return of_host()
        if device.type == "mps":
            total = backend.recommended_max_memory()
            return Memory(total - backend.current_allocated_memory(), total)
        free, total = backend.mem_get_info(device)
        return Memory(free + backend.memory_reserved(device) - backend.memory_allocated(device), total)
    return None


def of_host(root: Path = Path("/")) -> Memory:
    """Return the host's memory, within the limits of this process and its cgroups. The page cache counts as free."""
    import psutil  # accelerate needs it

    machine = psutil.virtual_memory()
    limits = [Memory(machine.available, machine.total), *_of_cgroups(root)]
    if sys.platform == "linux":  # ulimit -v and -d
        process = psutil.Process()
        used = process.memory_info()
        for kind, size in (psutil.RLIMIT_AS, used.vms), (psutil.RLIMIT_DATA, used.data):
            if (limit := process.rlimit(kind)[0]) != psutil.RLIM_INFINITY:
                limits.append(Memory(limit - size, machine.total))  # each peer has its own
    return Memory(min(each.free for each in limits), min(each.total for each in limits))


def _of_cgroups(root: Path) -> Iterator[Memory]:
    lines: list[str] = []
    with suppress(OSError):
        lines = (root / "proc/self/cgroup").read_text().splitlines()
    for _, controller, path in (line.split(":", 2) for line in lines):
        if controller not in _CGROUPS:
            continue
        top, limit_file, used = _CGROUPS[controller]
        own = Path(path.lstrip("/"))
        for group in own, *own.parents:
            with suppress(OSError, ValueError):  # a group without a limit has the word max
                limit = int((root / top / group / limit_file).read_text())
                figures = dict(line.split() for line in (root / top / group / "memory.stat").read_text().splitlines())
                yield Memory(limit - sum(int(figures.get(name, 0)) for name in used), limit)


def host_has_room(size: int) -> bool:
    """Report whether the host may keep a copy for a device, which must leave a quarter of its memory free."""
    memory = of(torch.device("cpu"))
    return memory is not None and memory.free - size >= memory.total / 4


def trim_heap() -> None:
    """Return freed memory to the system. glibc would keep the temporary tensors of many layers between small blocks."""
    _call_glibc("malloc_trim", 0)


def spare_heap(weights: int) -> None:
    """Return every large block when it is freed, if the host has little room beside some weights. That slows a step."""
    if (memory := of(torch.device("cpu"))) is not None and weights > TIGHT_SHARE * memory.free:
        _call_glibc("mallopt", M_MMAP_THRESHOLD, LARGE_BLOCK)


def _call_glibc(function: str, *args: int) -> None:
    with suppress(AttributeError, OSError, TypeError):  # another C library
        getattr(ctypes.CDLL(None), function)(*args)


def peak(device: torch.device) -> int:
    """Return the most memory that this process has had on a device. An Apple GPU tells only the current value."""
    backend: Any = getattr(torch, device.type, None)
    if device.type == "mps":
        return int(backend.driver_allocated_memory())
    if hasattr(backend, "max_memory_allocated"):
        return int(backend.max_memory_allocated(device))
    import resource

    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
