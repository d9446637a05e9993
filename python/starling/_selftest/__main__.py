"""Tests the devices in the current folder and prints the report. The program starling passes its flags as JSON.

This process imports no PyTorch, so a device that hangs or crashes cannot keep it from reporting.
"""

from __future__ import annotations

import json
import pathlib
import platform
import sys
from typing import Any

from .. import __version__
from .checks import Failed
from .processes import Processes
from .report import anonymous, as_text
from .trial import Trial

USAGE, FAILED, INTERRUPTED = 2, 4, 130  # exit codes of the program starling


def find(options: dict[str, Any], folder: pathlib.Path) -> dict[str, Any]:
    """Return PyTorch's version and the devices to test."""
    with Processes(options["seconds"]) as processes:
        processes.finish([processes.script("Python", "hardware", options["imports"], folder / "hardware.log")])
    found: dict[str, Any] = json.loads((folder / "hardware.json").read_text())
    return found


def select(devices: dict[str, str], wanted: list[str]) -> list[str]:
    """Return the devices that are wanted by name or by type, or all if none is named."""
    chosen = {name: [device for device in devices if name in (device, device.partition(":")[0])] for name in wanted}
    for name, matches in chosen.items():
        if not matches:
            raise LookupError(
                f"--device {name}: PyTorch finds only {', '.join(devices)}; choose one of them, name another Python "
                "with --python, or load a backend with --import"
            )
    return [device for device in devices if not wanted or any(device in matches for matches in chosen.values())]


def main(options: dict[str, Any]) -> int:
    """Return the exit code."""
    folder = pathlib.Path.cwd()
    try:
        found = find(options, folder)
        devices = select(found["devices"], options["devices"])
    except Failed as failure:
        advice = "check that this Python can import torch and each module of --import"
        print(f"starling: looking for devices: {failure}; {advice}", file=sys.stderr)
        return FAILED
    except LookupError as error:
        print(f"starling: {error}", file=sys.stderr)
        return USAGE
    results = []
    for i, device in enumerate(devices):
        result = Trial(options["program"], device, options["imports"], folder / str(i)).run(options["seconds"])
        result["error"] = anonymous(result["error"])
        for check in *result["checks"], result["sharing"], result["reading"]:
            check["detail"] = anonymous(check["detail"])
        results.append({"device": device, "name": found["devices"][device], **result})
    report = {
        "v": 1,
        "ok": all(result["ok"] for result in results),
        "starling": options["version"],
        "package": __version__,
        "python": platform.python_version(),
        "pytorch": found["pytorch"],
        "system": platform.platform(),
        "devices": results,
    }
    print(json.dumps(report) if options["json"] else as_text(report))
    return 0 if report["ok"] else FAILED


if __name__ == "__main__":
    try:
        sys.exit(main(json.loads(sys.argv[1])))
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
