"""The build hook that puts the agent into a wheel, and tags the wheel for the system that can run that agent.

The wheel also gets the agents for Linux, which starling run copies to hosts. The hook compiles all of them, unless the
variable STARLING_WHEEL_AGENT names one that is built already, with the others beside it.
"""

from __future__ import annotations

import os
import pathlib
import platform
import re
import shutil
import struct
import subprocess
import sys
import sysconfig
import tempfile
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

ROOT = pathlib.Path(__file__).parents[2]
GOARCH = {"x86_64": "amd64", "aarch64": "arm64", "arm64": "arm64"}
ELF_MACHINES = {62: "x86_64", 183: "aarch64"}
MACH_MACHINES = {0x1000007: "x86_64", 0x100000C: "arm64"}
PT_INTERP = 3
LC_BUILD_VERSION = 0x32


class AgentHook(BuildHookInterface):
    """Adds the program starling to the scripts of a wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        self._folder = tempfile.TemporaryDirectory()
        if given := os.environ.get("STARLING_WHEEL_AGENT"):
            agent = pathlib.Path(self._folder.name, "starling")
            shutil.copyfile(given, agent)
            for other in pathlib.Path(given).parent.glob("starling-linux-*"):
                shutil.copy(other, self._folder.name)
            if (notices := pathlib.Path(given).with_name("NOTICES")).is_file():
                build_data["extra_metadata"][str(notices)] = notices.name
        else:
            agent = compile_agents(pathlib.Path(self._folder.name))
        tag = platform_tag(agent.read_bytes())
        if given and not tag:
            sys.exit(f"{given} is no static program for Linux or macOS on amd64 or arm64: build it with CGO_ENABLED=0")
        build_data["tag"] = "py3-none-" + (tag or re.sub(r"[-.]", "_", sysconfig.get_platform()))
        build_data["pure_python"] = False
        for program in sorted(agent.parent.iterdir()):
            program.chmod(0o755)
            build_data["shared_scripts"][str(program)] = program.name
        if version != "editable":  # there the module would hide the package
            build_data["force_include"][str(ROOT / "scripts" / "wheel" / "damaged.py")] = "starling.py"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._folder.cleanup()


def compile_agents(folder: pathlib.Path) -> pathlib.Path:
    """Build the agents into an empty folder, and return the one for this machine."""
    compile_agent(f"{folder}{os.sep}")
    own = next(folder.iterdir())
    for machine in ELF_MACHINES.values():
        if f"manylinux2014_{machine}" not in platform_tag(own.read_bytes()):
            compile_agent(str(folder / f"starling-linux-{GOARCH[machine]}"), GOOS="linux", GOARCH=GOARCH[machine])
    return own


def compile_agent(output: str, **target: str) -> None:
    """Build an agent, or exit with the next step."""
    needed = re.findall(r"(?m)^go (\S+)", (ROOT / "go.mod").read_text(encoding="utf-8"))[0]
    advice = (
        f"Install Go {needed} or newer from https://go.dev/dl and try again, or install a wheel, which needs no Go."
    )
    go = shutil.which("go")
    if not go:
        sys.exit(f"Go is missing: starling-mesh compiles its agent, and there is no go on the PATH.\n{advice}")
    env = {**os.environ, "CGO_ENABLED": "0", "GOWORK": "off"}  # starling run copies the agent, so it must be static
    if platform.machine() in GOARCH:  # on a Mac, Python and Go can have different architectures
        env.setdefault("GOARCH", GOARCH[platform.machine()])
    command = [go, "build", "-ldflags=-s -w", "-o", output, "./cmd/starling"]
    if subprocess.run(command, cwd=ROOT, env=env | target, check=False).returncode:
        sys.exit(f"{go} could not compile the agent. It needs the network to download Go modules.\n{advice}")


def platform_tag(program: bytes) -> str:
    """Return the platforms of a program according to its header, or nothing if it is not portable."""
    if program.startswith(b"\x7fELF\x02\x01\x01\x00"):  # 64 bits, little-endian, and not for a BSD
        return linux_tag(program)
    if program.startswith(b"\xcf\xfa\xed\xfe"):
        return macos_tag(program)
    return ""


def linux_tag(program: bytes) -> str:
    """A program without a dynamic loader runs with any C library."""
    machine, table, size, count = struct.unpack_from("<H12xQ14xHH", program, 18)
    segments = [struct.unpack_from("<I", program, table + i * size)[0] for i in range(count)]
    if machine not in ELF_MACHINES or PT_INTERP in segments:
        return ""
    return ".".join(f"{c}_{ELF_MACHINES[machine]}" for c in ("manylinux2014", "manylinux_2_17", "musllinux_1_1"))


def macos_tag(program: bytes) -> str:
    """The linker records the oldest macOS that its version of Go supports."""
    machine, count = struct.unpack_from("<I8xI", program, 4)
    at = 32
    for _ in range(count):
        command, size = struct.unpack_from("<II", program, at)
        if command == LC_BUILD_VERSION and machine in MACH_MACHINES:
            (major,) = struct.unpack_from("<H", program, at + 14)
            return f"macosx_{major}_0_{MACH_MACHINES[machine]}"
        at += size
    return ""
