"""The report, which users paste into bug reports."""

from __future__ import annotations

import getpass
import itertools
import platform
import re
from contextlib import suppress
from typing import Any

from .checks import CHECKS


def anonymous(text: str) -> str:
    """Remove folders, and the names of this machine and its user, from a message."""
    text = re.sub(r"(?<![\w.])/(?:[^/\s'\"][^/'\":]*/)+", ".../", text)
    names = [platform.node(), platform.node().partition(".")[0]]
    with suppress(KeyError, OSError):  # a container's user may have no name
        names.append(getpass.getuser())
    for name in names:
        text = re.sub(rf"\b{re.escape(name)}\b", "...", text) if len(name) > 1 else text
    return text


def as_text(report: dict[str, Any]) -> str:
    """Format the report for reading."""
    lines = [f"{key:<10} {report[key]}" for key in ("starling", "package", "python", "pytorch", "system")]
    for device in report["devices"]:
        lines += ["", f"{device['device']:<10} {device['name']}", *(f"  {line}" for line in _device(device))]
    failed = [device["device"] for device in report["devices"] if not device["ok"]]
    return "\n".join([*lines, "", f"{'result':<10} " + (f"failed on {', '.join(failed)}" if failed else "ok")])


def _device(device: dict[str, Any]) -> list[str]:
    rows = [["", *CHECKS]]
    for run, checks in itertools.groupby(device["checks"], lambda c: f"{c['recipe']} {c['type']}"):
        rows.append([run, *(check["result"] for check in checks)])
    lines = [(f"{row[0]:<18}" + "".join(f"{cell:<10}" for cell in row[1:])).rstrip() for row in rows]
    lines.append(f"{'shared batches':<18}{device['sharing']['result']}")
    lines.append(f"{'reading layers':<18}{device['reading']['result']}")
    for times in device["overhead"]:
        steps = f"{times['with_agent_s'] * 1000:.2f} ms a step, {times['alone_s'] * 1000:.2f} ms without an agent"
        lines.append(f"{'overhead ' + times['recipe']:<18}{times['ratio']:.2f}x: {steps}")
    judged = *device["checks"], device["sharing"], device["reading"]
    faults = [f"{c['check']}, {c['recipe']} {c['type']}: {c['detail']}" for c in judged if c["detail"]]
    return lines + [f"failed: {fault}" for fault in [*faults, device["error"]] if fault]
