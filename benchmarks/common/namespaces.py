"""Hosts in network namespaces, each behind a token bucket. Needs Linux, iproute2 and unshare, but no privileges."""

from __future__ import annotations

import os
import socket
import subprocess
import sys
from collections.abc import Callable

DEVICE = "wire"
HUB = "10.0.0.254"  # the address of the process that has entered, whose own link has no limit
_ENTERED = "BENCHMARK_HAS_NAMESPACES"


def enter(module: str, hosts: int, before: Callable[[], None] = lambda: None) -> None:
    """Run the current command again in a network of its own, which has some hosts. Only that run returns."""
    if _ENTERED not in os.environ:
        before()
        apart = ["unshare", "--map-root-user", "--net", "--mount", "--uts"]
        os.execvpe("unshare", [*apart, sys.executable, "-m", module, *sys.argv[1:]], {**os.environ, _ENTERED: "1"})
    socket.sethostname("localhost")  # the machine's own name may stand for an address outside
    _configure("mount -t tmpfs none /run", "ip link set lo up", "ip link add hub up type bridge")
    _configure(f"ip address add {HUB}/24 dev hub")
    for host in range(hosts):
        _configure(
            f"ip netns add n{host}",
            f"ip link add v{host} up master hub type veth peer name {DEVICE} netns n{host}",
            f"ip -n n{host} address add {address(host)}/24 dev {DEVICE}",
            f"ip -n n{host} link set {DEVICE} up",
            f"ip -n n{host} link set lo up",
        )


def address(host: int) -> str:
    return f"10.0.0.{host + 1}"


def limited(host: int, mbit: float) -> list[str]:
    """Limit a host's uplink and downlink, and return the prefix of a command that runs there."""
    bucket = f"root tbf rate {mbit:g}mbit burst 256k latency 100ms"
    _configure(f"tc -n n{host} qdisc replace dev {DEVICE} {bucket}")
    _configure(f"tc qdisc replace dev v{host} {bucket}")
    return ["ip", "netns", "exec", f"n{host}"]


def _configure(*commands: str) -> None:
    for command in commands:
        subprocess.run(command.split(), check=True)
