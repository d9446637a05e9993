"""Finds PyTorch's devices. Run as a program with the modules to import, it writes them to hardware.json."""

from __future__ import annotations

import functools
import json
import pathlib
import platform
import sys
from importlib import import_module
from typing import Any

import torch


def devices() -> dict[str, str]:
    """Return the product name of each device."""
    found = {"cpu": _processor()}
    accelerator = getattr(getattr(torch, "accelerator", None), "current_accelerator", lambda: None)()
    private = getattr(torch._C, "_get_privateuse1_backend_name", str)()
    for kind in dict.fromkeys(["cuda", "mps", "xpu", getattr(accelerator, "type", ""), private]):
        backend: Any = getattr(torch, kind, None)
        if kind == "mps":  # it has one device, and older versions have no torch.mps.is_available
            found.update({"mps:0": "Apple GPU"} if torch.backends.mps.is_available() else {})
        elif getattr(backend, "is_available", bool)():
            for i in range(backend.device_count()):
                found[f"{kind}:{i}"] = backend.get_device_name(i) if hasattr(backend, "get_device_name") else kind
    return found


def select(device: torch.device) -> None:
    """Make a device the current one, so that this process takes no memory on another."""
    backend: Any = getattr(torch, device.type, None)
    if device.index and hasattr(backend, "set_device"):
        backend.set_device(device.index)


@functools.cache
def half_type(device: torch.device) -> torch.dtype:
    """Return bfloat16 if the device can train with it, and otherwise float16."""
    try:
        layers = torch.nn.Sequential(torch.nn.Linear(2, 2), torch.nn.BatchNorm1d(2)).to(device, torch.bfloat16)
        layers(torch.ones(2, 2).to(device, torch.bfloat16)).sum().backward()
    except (RuntimeError, TypeError):
        return torch.float16
    return torch.bfloat16


def _processor() -> str:
    info = pathlib.Path("/proc/cpuinfo")
    lines = info.read_text().splitlines() if info.exists() else []
    return next((line.partition(":")[2].strip() for line in lines if line.startswith("model name")), platform.machine())


def _version() -> str:
    toolkits = {"CUDA": torch.version.cuda, "ROCm": torch.version.hip}
    return ", ".join([torch.__version__, *(f"{name} {version}" for name, version in toolkits.items() if version)])


if __name__ == "__main__":
    for module in sys.argv[1:]:
        import_module(module)
    pathlib.Path("hardware.json").write_text(json.dumps({"pytorch": _version(), "devices": devices()}))
