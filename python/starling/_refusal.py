"""Ends a script that Starling cannot train correctly."""

from __future__ import annotations

from typing import NoReturn

from .link import Refused
from .mesh import Mesh


def refuse(why: str) -> NoReturn:
    """End the script, also if it catches every Exception. Its agent does not take that for the end of the run."""
    if Mesh.current is not None and Mesh.current.active:
        Mesh.current.close(Refused("model", why))
    raise SystemExit(f"starling: {why}")
