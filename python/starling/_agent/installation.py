"""The package's version, and warnings about an installation whose parts do not belong together."""

from __future__ import annotations

import functools
import logging
import os
import shlex
import shutil
import sys
from contextlib import suppress

log = logging.getLogger("starling")

VERSION = "0.6.0"  # a test keeps it equal to that in internal/build
REQUIREMENT = '"starling-mesh @ git+https://github.com/starling-ml/starling"'
_DISTRIBUTIONS = "starling-mesh", "starling-ml", "starling"  # the last is another project's


@functools.cache
def check(agent: str) -> None:
    """Warn once if the agent has another version, or if several distributions provide the package.

    Agents before 0.3.0 tell no version.
    """
    pip = f"{shlex.quote(sys.executable)} -m pip"
    names = _providers()
    install = f"{pip} install --upgrade {REQUIREMENT}"
    if names not in ([], ["starling-mesh"]):  # installing over another distribution would mix their files
        install = f"{pip} uninstall {' '.join(names)}, then {install}"
    if len(names) > 1:
        log.warning(
            "%s each provide the package starling, and their files may mix: run %s", " and ".join(names), install
        )
    if agent == VERSION:
        return
    advice = f"run {install}, and use the starling that it installs"
    if names == ["starling-mesh"]:
        advice = f"use the starling that was installed with this package, or upgrade both with {install}"
    log.warning(
        "the agent has version %s and this package %s, so some features are missing: %s",
        agent or "0.2.0 or older",
        VERSION,
        advice,
    )


def installed_agent() -> str:
    """Return the program that was installed with starling-mesh, or nothing."""
    from importlib import metadata

    with suppress(ImportError, OSError, ValueError):  # not installed, or with damaged metadata
        for file in metadata.files("starling-mesh") or ():
            if file.name == "starling" and (program := shutil.which(str(file.locate()))):
                return os.path.realpath(program)
    return ""


def _providers() -> list[str]:
    """Return the installed distributions that have files in the package."""
    from importlib import metadata  # slow, and a script without an agent does not need it

    def provides(name: str) -> bool:
        try:
            records = [found.read_text("RECORD") or "" for found in metadata.distributions(name=name)]
        except (OSError, ValueError):  # damaged metadata must not stop training
            return False
        return any(line.startswith("starling/") for record in records for line in record.splitlines())

    return list(filter(provides, _DISTRIBUTIONS))
