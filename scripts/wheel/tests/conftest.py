"""Builds a release and a Git repository from the working tree. .ci/release-check installs runs these tests.

They compile with the flags of builds that other checks make anyway, so that Go finds the dependencies in its cache.
"""

import os
import pathlib
import shutil
import subprocess
import sys

import pytest

ROOT = pathlib.Path(__file__).parents[3]
UNOPTIMISED = "-gcflags=all=-N -l -dwarf=false"
SYSTEMS = [f"{system}/{arch}" for system in ("linux", "darwin", "windows") for arch in ("amd64", "arm64")]


def run(*command, cwd=ROOT, env=None, fails=False):
    """Return the output of a command that ends as expected."""
    done = subprocess.run(
        command, cwd=cwd, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False
    )
    assert (done.returncode != 0) == fails, done.stdout
    return done.stdout


def pack(folder, *systems, fails=False):
    """Run the second half of make release."""
    return run(sys.executable, "scripts/wheel/release.py", folder, *systems, fails=fails)


class Venv:
    """A new environment that sees the system's pip and NumPy, with an empty project folder and no Go on its PATH."""

    def __init__(self, folder):
        self.bin, self.project, tools = folder / "venv" / "bin", folder / "project", folder / "tools"
        run(sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", folder / "venv")
        self.project.mkdir()
        tools.mkdir()
        for name in "git", "sh":
            (tools / name).symlink_to(shutil.which(name))
        self.env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
        self.env["PATH"] = f"{self.bin}:{tools}"

    def add_go(self):
        # Nothing runs the agents for other systems here.
        unoptimised = f"""[ "$GOOS" ] && GOFLAGS="'{UNOPTIMISED}'" """
        (self.bin / "go").write_text(f'#!/bin/sh\n{unoptimised}\nexec {shutil.which("go")} "$@"\n')
        (self.bin / "go").chmod(0o755)
        # Go compiles the module's own packages again in pip's folder, which is quicker without optimisation.
        own = UNOPTIMISED.replace("all", run("go", "list", "-m").strip() + "/...")
        self.env.update(GOFLAGS=f"'{own}'", GOGC="400")

    def run(self, *command, fails=False):
        return run(*command, cwd=self.project, env=self.env, fails=fails)

    def pip(self, *arguments, fails=False):
        return self.run("python3", "-m", "pip", *arguments, fails=fails)


@pytest.fixture
def venv(tmp_path):
    return Venv(tmp_path)


@pytest.fixture(scope="session")
def repository(tmp_path_factory):
    """A repository whose one commit is the working tree, so that uncommitted changes are tested too."""
    folder = tmp_path_factory.mktemp("repository")
    run("git", "init", "-q", folder)
    git = "git", f"--git-dir={folder}/.git", "-c", "user.name=test", "-c", "user.email=test@example.org"
    run(*git, "-c", "core.compression=0", f"--work-tree={ROOT}", "add", "-A")
    run(*git, "-c", "commit.gpgsign=false", "commit", "-qm", "test")
    run("git", "checkout", "-q", ".", cwd=folder)
    return folder


@pytest.fixture(scope="session")
def wheel(tmp_path_factory):
    """The wheel for this machine, with the real agent."""
    folder = tmp_path_factory.mktemp("wheel")
    system = "/".join(run("go", "env", "GOOS", "GOARCH").split())
    program = folder / system.replace("/", "-") / "starling"
    run("go", "build", "-ldflags=-s -w", "-o", program, "./cmd/starling", env={**os.environ, "CGO_ENABLED": "0"})
    pack(folder, system)
    return next(folder.glob("*.whl"))


@pytest.fixture(scope="session")
def release(tmp_path_factory):
    """A release for all systems. Packing reads only a program's header, so an empty program stands for the agent."""
    folder = tmp_path_factory.mktemp("release")
    (folder / "starling.go").write_text("package main\n\nfunc main() {}\n")
    for system in SYSTEMS:
        goos, goarch = system.split("/")
        env = {**os.environ, "GOOS": goos, "GOARCH": goarch, "CGO_ENABLED": "0"}
        flags = [] if goos == "linux" else [UNOPTIMISED]
        run("go", "build", *flags, "-ldflags=-s -w", "-o", f"{goos}-{goarch}/", "starling.go", cwd=folder, env=env)
    pack(folder, *SYSTEMS)
    return folder
