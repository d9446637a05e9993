"""Find the folders of the project's copy that must come first on the PYTHONPATH, and print them as JSON.

A host may have another version of the project, as from pip install -e in a clone. A folder is not added without such a
reason, because a module of the project could hide a library of the same name.
"""

from __future__ import annotations

import importlib.util
import json
import pkgutil
import re
import sysconfig
from importlib import metadata
from pathlib import Path

LIBRARY = re.compile(rf"^{re.escape(sysconfig.get_path('stdlib'))}|\b(site|dist)-packages\b")


def installed_names() -> set[str]:
    """Return the top-level modules of an installed distribution that has the project's name."""
    files = [Path(name) for name in ("pyproject.toml", "setup.py", "setup.cfg")]
    text = "\n".join(file.read_text(errors="replace") for file in files if file.is_file())
    names = re.findall(r"""(?m)(?:^|\()\s*name\s*=\s*["']?([\w.-]+)""", text)[:1]
    found = [each for name in names for each in metadata.distributions(name=name)]
    return {file.parts[0].partition(".")[0] for each in found for file in each.files or ()}


def locate(name: str) -> Path | None:
    """Return the folder or file from which the host would import a module."""
    spec = importlib.util.find_spec(name)
    if spec and spec.submodule_search_locations:
        return Path(next(iter(spec.submodule_search_locations)))
    return Path(spec.origin) if spec and spec.origin and spec.has_location else None


def find() -> dict[str, list[str]]:
    roots, notes = [], []
    installed = installed_names()
    for root in (Path(name).absolute() for name in (".", "lib", "python", "src")):
        names = {each.name for each in pkgutil.iter_modules([str(root)])} | {path.name for path in root.glob("*/")}
        found = {name: locate(name) for name in names - {"__main__", "__pycache__"} if name.isidentifier()}
        others = {name: at for name, at in found.items() if at and (name in installed or not LIBRARY.search(str(at)))}
        others.pop("starling", None)
        compiled = [at for name, at in others.items() if any(at.rglob("*.so")) and not any((root / name).rglob("*.so"))]
        if compiled:
            notes.append(f"{compiled[0]} runs in place of the copy, which lacks its compiled modules: keep it current")
        elif others or (found and not any(found.values()) and root.name == "src"):
            roots.append(str(root))
    return {"roots": roots, "notes": notes}


if __name__ == "__main__":
    print(json.dumps(find()))
