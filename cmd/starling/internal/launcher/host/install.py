"""Install the requirements of the project in the working directory into an environment: install.py FOLDER

A new environment also sees the packages of the Python that runs this, because a provider's PyTorch fits its driver. A
project of uv gets exactly what uv sync gives it.
"""

from __future__ import annotations

import configparser
import fcntl
import hashlib
import importlib.util
import json
import os
import re
import shutil
import site
import subprocess
import sys
import tempfile
import venv
from contextlib import ExitStack
from http.client import HTTPException
from importlib import metadata
from pathlib import Path
from typing import Any
from urllib.parse import urljoin
from urllib.request import urlopen

# Debian's Python comes without pip. This version runs on all supported Pythons.
PIP = "pip-25.2-py3-none-any.whl"
PIP_SHA256 = "6d67a2b4e7f14d8b31b8b52648866fa717f45a1eb70e83002f4331d07e953717"
INPUTS = (
    "requirements*.txt",
    "requirements/*.txt",
    "constraints*.txt",
    "pyproject.toml",
    "*.lock",
    "pylock.toml",
    "uv.toml",
)
STARLING = re.compile(r"(?i)\s*starling[-_](mesh|ml)\b|.*/starling-ml/starling\b")  # the agent brings its own package
COMMAND = """#!/usr/bin/env python
import importlib, sys
if __name__ == "__main__":
    sys.exit(importlib.import_module({!r}).{}())
"""
READ_TOML = """import json, sys
try: import tomllib
except ImportError: from pip._vendor import tomli as tomllib
print(json.dumps(tomllib.load(open(sys.argv[1], "rb")), default=str))"""


class Environment:
    """A virtual or conda environment."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.python = str(folder / "bin" / "python")

    def run(self, code: str, *arguments: str) -> str:
        return subprocess.check_output([self.python, "-I", "-c", code, *arguments], text=True).strip()

    def has(self, module: str) -> bool:
        return self.run(f"import importlib.util as u; print(bool(u.find_spec({module!r})))") == "True"

    def add_paths(self, name: str, lines: list[str]) -> None:
        packages = self.run("import sysconfig; print(sysconfig.get_path('purelib'))")
        Path(packages, f"starling-{name}.pth").write_text("\n".join(lines) + "\n")

    def create(self) -> None:
        venv.create(self.folder, symlinks=True)
        inherited = [path for path in (site.getusersitepackages(), *site.getsitepackages()) if path in sys.path]
        self.add_paths("host", [f"import site; site.addsitedir({path!r})" for path in inherited])
        # The host's own commands, such as torchrun, would run in a Python that lacks the new packages.
        for entry in (entry for each in metadata.distributions() for entry in each.entry_points):
            command = self.folder / "bin" / entry.name
            if entry.group == "console_scripts" and entry.attr and not command.exists():
                command.write_text(COMMAND.format(entry.module, entry.attr))
                command.chmod(0o755)

    def ensure_pip(self) -> None:
        if self.has("pip"):
            return
        if importlib.util.find_spec("ensurepip"):
            subprocess.check_call([self.python, "-I", "-m", "ensurepip"])
            return
        print("Downloading pip")
        (self.folder / PIP).write_bytes(download_pip())
        self.add_paths("pip", [str(self.folder / PIP)])

    def installer(self) -> list[str]:
        """Prefer uv, unless it would replace the host's PyTorch. It does not see inherited packages."""
        uv = shutil.which("uv")
        if uv and not importlib.util.find_spec("torch"):
            # A requirements.txt is written for pip, which takes the best version of all indexes.
            return [uv, "pip", "install", "--python", self.python, "--index-strategy", "unsafe-best-match"]
        self.ensure_pip()
        return [self.python, "-I", "-m", "pip", "install", "--no-input", "--disable-pip-version-check"]

    def read_toml(self, name: str) -> Any:
        if not self.has("tomllib"):
            self.ensure_pip()
        return json.loads(self.run(READ_TOML, name))

    def uv(self) -> str:
        """Return the host's uv, or install one apart from this environment's packages."""
        if found := shutil.which("uv"):
            return found
        own = Environment(self.folder / "starling-uv")
        if not (own.folder / "bin" / "uv").exists():
            venv.create(own.folder, symlinks=True)
            subprocess.check_call([*own.installer(), "uv"])
        return str(own.folder / "bin" / "uv")


def download_pip() -> bytes:
    settings = configparser.RawConfigParser()
    settings.read(["/etc/pip.conf", Path.home() / ".pip/pip.conf", Path.home() / ".config/pip/pip.conf"])
    configured = settings.get("global", "index-url", fallback="https://pypi.org/simple")
    index = os.environ.get("PIP_INDEX_URL") or configured
    try:
        with urlopen(index.rstrip("/") + "/pip/", timeout=60) as page:
            link = urljoin(page.url, re.findall(rf'href="([^"]*{PIP})', page.read().decode())[0])
        with urlopen(link, timeout=60) as file:
            wheel: bytes = file.read()
    except (OSError, IndexError, HTTPException) as error:  # its text may quote a password
        sys.exit(f"it has no pip, and {index} does not serve it ({type(error).__name__}): install pip or uv there")
    if hashlib.sha256(wheel).hexdigest() != PIP_SHA256:
        sys.exit(f"{link} has the wrong checksum: install pip or uv there")
    return wheel


def requirements(environment: Environment, cleanup: ExitStack) -> list[str]:
    """Return the arguments of the installer."""
    if Path("requirements.txt").is_file():
        raw = Path("requirements.txt").read_bytes()
        lines = raw.decode("utf-16" if b"\0" in raw else "utf-8-sig", "replace").splitlines()
        if not any(map(STARLING.match, lines)):
            return ["-r", "requirements.txt"]
        # It is beside the original, because it may include other files.
        rest = Path(f".requirements-{os.getpid()}.txt")
        rest.write_text("\n".join(line for line in lines if not STARLING.match(line)), encoding="utf-8")
        cleanup.callback(rest.unlink)
        return ["-r", str(rest)]
    project = environment.read_toml("pyproject.toml").get("project", {})
    if project and "dependencies" not in project.get("dynamic", ()) and "scripts" not in project:
        return [each for each in project.get("dependencies", ()) if not STARLING.match(each)]
    # A build leaves files, which would come back as results of the script.
    scratch = cleanup.enter_context(tempfile.TemporaryDirectory())
    return [shutil.copytree(".", os.path.join(scratch, "project"), symlinks=True)]


def locked(environment: Environment, cleanup: ExitStack) -> list[str]:
    """Return the arguments that hold the installer to the versions in a lock file of Poetry or PDM."""
    name = next(filter(os.path.isfile, ("poetry.lock", "pdm.lock")), "")
    if not name or Path("requirements.txt").is_file():
        return []
    packages = [each for each in environment.read_toml(name).get("package", ()) if not STARLING.match(each["name"])]
    versions: dict[str, set[str]] = {}
    for package in packages:
        if package.keys() & {"source", "git", "path", "url"}:
            sys.exit(f"{name} takes {package['name']} from a source of its own: export it to requirements.txt")
        versions.setdefault(package["name"], set()).add(package["version"])
    constraints = Path(cleanup.enter_context(tempfile.TemporaryDirectory()), "constraints.txt")
    # A package with several versions has one for each system, among which the installer chooses.
    constraints.write_text("".join(f"{each}=={min(found)}\n" for each, found in versions.items() if len(found) == 1))
    return ["-c", str(constraints)]


def belongs_to_uv() -> bool:
    text = Path("pyproject.toml").read_text("utf-8", "replace") if Path("pyproject.toml").is_file() else ""
    has_settings = Path("uv.lock").is_file() or Path("uv.toml").is_file() or re.search(r"(?m)^\s*\[+tool\.uv\b", text)
    return bool(has_settings and re.search(r"(?m)^\s*(dependencies\s*=|\[tool\.uv\.workspace)", text))


def install_with_uv(environment: Environment, cleanup: ExitStack) -> None:
    """Install a project of uv, or a pylock.toml. It removes no package, because the environment may be the user's."""
    uv = environment.uv()
    if not os.path.exists(environment.python):
        subprocess.check_call([uv, "venv", "--allow-existing", str(environment.folder)])
    python = ["--python", environment.python]  # without it, uv may replace the whole environment
    if belongs_to_uv():
        sync = [uv, "sync", *python, "--inexact", "--no-install-package", "starling-mesh"]
        if Path("uv.lock").is_file():
            sync.append("--frozen")
        else:  # it would come back as a result of the script
            cleanup.callback(Path("uv.lock").unlink, missing_ok=True)
        subprocess.check_call(sync, env={**os.environ, "UV_PROJECT_ENVIRONMENT": str(environment.folder)})
    else:
        subprocess.check_call([uv, "pip", "install", *python, "-r", "pylock.toml"])
    if not environment.has("numpy"):
        subprocess.check_call([uv, "pip", "install", *python, "numpy"])


def install_requirements(environment: Environment, cleanup: ExitStack) -> None:
    if not os.path.exists(environment.python):
        environment.create()
    wanted = [*requirements(environment, cleanup), *locked(environment, cleanup)]
    subprocess.check_call([*environment.installer(), "numpy", *wanted])


def install(environment: Environment) -> None:
    if not any(map(os.path.isfile, ("requirements.txt", "pyproject.toml", "pylock.toml"))):
        sys.exit("the project has no requirements.txt or pyproject.toml: list the script's packages in one")
    inputs = [file.read_bytes() for pattern in INPUTS for file in sorted(Path().glob(pattern))]
    wanted = hashlib.sha256(repr([sys.version, inputs]).encode()).hexdigest()
    environment.folder.mkdir(parents=True, exist_ok=True)
    with (environment.folder / "starling-installed").open("a+") as stamp, ExitStack() as cleanup:
        fcntl.flock(stamp, fcntl.LOCK_EX)  # hosts may share a file system
        stamp.seek(0)
        if os.path.exists(environment.python) and stamp.read() == wanted:
            return
        stamp.truncate(0)
        if belongs_to_uv() or Path("pylock.toml").is_file():
            install_with_uv(environment, cleanup)
        else:
            install_requirements(environment, cleanup)
        stamp.write(wanted)


if __name__ == "__main__":
    try:
        install(Environment(Path(sys.argv[1])))
    except subprocess.CalledProcessError:  # it has printed the cause
        sys.exit(1)
