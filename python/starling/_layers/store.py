"""The values of weights that are not on their device. They never change: a write makes a new source."""

from __future__ import annotations

import json
import math
import os
import tempfile
import weakref
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from io import FileIO
from pathlib import Path
from typing import Any

import torch

from .._agent import safetensors
from ..link import Refused
from ..model import DTYPES
from . import budget

MAX_HEADER = 100_000_000  # bytes, as in the library safetensors
_TYPES = {short: getattr(torch, name) for name, short in DTYPES.items() if hasattr(torch, name)}
_SHORT = {dtype: short for short, dtype in _TYPES.items()}


def size_of(shape: torch.Size, dtype: Any) -> int:
    """Return the bytes of a dense tensor."""
    return int(shape.numel() * dtype.itemsize)


def size_text(size: float) -> str:
    """Return a size as --memory takes it, rounded up."""
    unit, factor = next(each for each in (("GB", 1e9), ("MB", 1e6), ("kB", 1e3), ("B", 1)) if max(size, 1) >= each[1])
    return f"{math.ceil(10 * size / factor) / 10:g}{unit}"


class Failures:
    """Words the failures of files."""

    whole = 0  # bytes with which this peer would need no file

    @classmethod
    def of(cls, cause: str, remedy: str) -> Refused:
        """Return an error after which the agent does not start the script again."""
        return Refused("model", f"{cause}: {remedy}, or keep all layers, which needs {size_text(cls.whole)} of memory")


class File:
    """A file that must stay as it was found. It is open only during a read, because a model may have hundreds."""

    def __init__(self, path: str | Path) -> None:
        self.path = os.path.abspath(path)
        self.version = _version(os.stat(path))
        self.size = self.version[0]
        self._mapping: Any = None
        self._inode: int | None = None  # of that

    @contextmanager
    def opened(self) -> Iterator[FileIO]:
        """Open the file. The check follows the read, so that it also covers a write during that."""
        try:
            with FileIO(self.path) as file:
                yield file
                problem = "" if _version(os.fstat(file.fileno())) == self.version else "has changed"
        except OSError as error:
            problem = f"cannot be read ({error.strerror or error})"
        if problem:
            cause = f"{self.path} {problem}, and this peer reads layers from it"
            raise Failures.of(cause, "leave the file alone during a run")

    def check(self) -> None:
        """Raise an error if the file has changed."""
        with self.opened():
            pass

    def mapped(self) -> Any:
        """Return a storage with the bytes of the file. That outlasts a script's saving its model in the same place."""
        if self._mapping is None or _inode(self.path) == self._inode:
            self.check()
        if self._mapping is None:
            self._inode = _inode(self.path)
            self._mapping = torch.UntypedStorage.from_file(self.path, False, self.size)
        return self._mapping


def _inode(path: str) -> int | None:
    return os.stat(path).st_ino if os.path.exists(path) else None


def _version(status: os.stat_result) -> tuple[int, int]:
    return status.st_size, status.st_mtime_ns


class Source:
    """The values of one dense tensor."""

    def __init__(self, shape: torch.Size, dtype: torch.dtype) -> None:
        self.shape = shape
        self.dtype = dtype
        self.pinned: torch.Tensor | None = None  # a copy from which a device reads

    def fill(self, target: torch.Tensor) -> torch.Tensor:
        """Copy the values into a dense tensor on the host, and return that."""
        raise NotImplementedError

    def mapped(self) -> torch.Tensor:
        """Return a tensor on the host that takes no further memory. The caller must not change it."""
        raise NotImplementedError

    def pin(self, copy: torch.Tensor) -> None:
        """Keep a copy in pinned memory."""
        self.pinned = copy


class Held(Source):
    """Values in the memory of the host."""

    def __init__(self, tensor: torch.Tensor) -> None:
        super().__init__(tensor.shape, tensor.dtype)
        self._tensor = tensor.cpu().contiguous()

    def fill(self, target: torch.Tensor) -> torch.Tensor:
        return target.copy_(self._tensor)

    def mapped(self) -> torch.Tensor:
        return self._tensor

    def pin(self, copy: torch.Tensor) -> None:
        self.pinned = self._tensor = copy


class Extent(Source):
    """Values in a file."""

    def __init__(self, file: File, offset: int, shape: torch.Size, dtype: torch.dtype) -> None:
        super().__init__(shape, dtype)
        self._file = file
        self._offset = offset

    def fill(self, target: torch.Tensor) -> torch.Tensor:
        left = _bytes(target)
        with self._file.opened() as file:
            file.seek(self._offset)
            while left:
                if not (count := file.readinto(left)):
                    raise OSError("it is too short")
                left = left[count:]
        return target

    def mapped(self) -> torch.Tensor:
        end = self._offset + size_of(self.shape, self.dtype)
        storage: Any = self._file.mapped()[self._offset : end]
        return torch.empty(0, dtype=self.dtype, device="cpu").set_(storage).view(self.shape)


def _bytes(dense: torch.Tensor) -> memoryview:
    return memoryview(dense.view(-1).view(torch.uint8).numpy())


def extents(file: File) -> dict[str, Extent] | None:
    """Return the tensors of a safetensors file, or None if it is damaged or has an unknown type."""
    with file.opened() as opened:
        length = int.from_bytes(opened.read(8), "little")
        header = opened.read(min(length, file.size, MAX_HEADER))
    with suppress(AttributeError, KeyError, TypeError, ValueError):
        entries = json.loads(header).items()
        return {name: _extent(file, 8 + length, entry) for name, entry in entries if name != "__metadata__"}
    return None


def _extent(file: File, base: int, entry: dict[str, Any]) -> Extent:
    start, end = entry["data_offsets"]
    extent = Extent(file, base + start, torch.Size(entry["shape"]), _TYPES[entry["dtype"]])
    if start < 0 or end - start != size_of(extent.shape, extent.dtype) or base + end > file.size:
        raise ValueError("the tensor is not in the file")
    return extent


def folder() -> Path:
    """Return the folder for converted and changed layers. The launcher names one that starling run clean removes."""
    own = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "starling" / "layers"
    return Path(os.environ.get("STARLING_LAYER_CACHE") or own)


def write(tensors: Mapping[str, torch.Tensor], durable: bool) -> str:
    """Write a new safetensors file in the folder, and return its path."""
    path = ""
    try:
        folder().mkdir(parents=True, exist_ok=True)
        descriptor, path = tempfile.mkstemp(".tmp", dir=folder())
        with open(descriptor, "wb") as file:
            file.write(safetensors.header((name, t.shape, _SHORT[t.dtype]) for name, t in tensors.items()))
            file.writelines(_bytes(t.detach().cpu().contiguous()) for t in tensors.values())
            file.flush()
            if durable:
                os.fsync(descriptor)
    except OSError as error:
        remove(path)
        cause = f"cannot write a layer to {folder()} ({error.strerror})"
        raise Failures.of(cause, "free space there or give another --dir") from None
    budget.trim_heap()
    return path


def remove(path: str) -> None:
    """Delete a file of the folder, if it is still there."""
    with suppress(OSError):
        os.remove(path)


def spill(tensor: torch.Tensor) -> Extent:
    """Write values to a file that lasts as long as their source."""
    file = File(write({"values": tensor}, durable=False))
    weakref.finalize(file, _remove_own, file.path, os.getpid())
    return Extent(file, file.size - size_of(tensor.shape, tensor.dtype), tensor.shape, tensor.dtype)


def _remove_own(path: str, writer: int) -> None:
    if os.getpid() == writer:  # a forked worker of a loader must leave the file alone
        remove(path)
