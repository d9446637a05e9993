"""Each way to install Starling, outside the checkout."""

import json
import pathlib
import shutil
import struct

import numpy as np
import pytest

TRAIN = pathlib.Path(__file__).with_name("train.py")
WHERE = "import starling; print(starling.__file__, starling.__version__)"


def url(repository):
    return f"git+file://localhost{repository}"  # after a name, pip wants a host


def check_package(venv):
    """Return the version of the package, which must be that of the environment."""
    path, version = venv.run("python3", "-c", WHERE).split()
    assert path.startswith(str(venv.bin.parent))
    assert not list(pathlib.Path(path).parents[1].rglob("*.go"))
    return version


def check_two_peers_train(venv):
    assert json.loads(venv.run("starling", "version", "--json"))["version"] == check_package(venv)
    shutil.copy(TRAIN, venv.project)
    output = venv.run("starling", "run", "--peers", "2", "--", "python3", "train.py")
    assert "has version" not in output
    assert (venv.project / ".starling").is_dir()
    file = (venv.project / "model.safetensors").read_bytes()
    (length,) = struct.unpack_from("<Q", file)
    start, _ = json.loads(file[8 : 8 + length])["w"]["data_offsets"]
    assert np.frombuffer(file, "<f4", 2, 8 + length + start) == pytest.approx([2, -3], abs=0.05)


def test_the_wheel_trains_without_go(venv, wheel):
    venv.pip("install", "--no-index", wheel)
    check_two_peers_train(venv)


def test_the_git_url_builds_the_agent_and_trains(venv, repository):
    venv.add_go()
    venv.pip("install", url(repository))
    check_two_peers_train(venv)
    built = venv.run("go", "version", "-m", *venv.bin.glob("starling*"))
    assert "GOARCH=amd64" in built and "GOARCH=arm64" in built


def test_the_git_url_says_that_go_is_missing(venv, repository):
    output = venv.pip("install", f"starling-mesh @ {url(repository)}", fails=True)
    assert "Go is missing" in output
    assert "https://go.dev/dl" in output
    assert "Traceback" not in output


def test_the_folder_python_installs_without_go(venv, repository):
    venv.pip("install", "--no-deps", f"{repository}/python[torch]")
    check_package(venv)


def test_the_earlier_distribution_installs_and_its_removal_is_explained(venv, repository, wheel):
    venv.pip("install", "--no-deps", f"starling-ml[torch] @ {url(repository)}#subdirectory=python")
    version = check_package(venv)
    venv.pip("install", "--no-index", "--no-compile", wheel)
    output = venv.run("python3", "-c", f"from starling._agent.installation import check; check({version!r})")
    assert "starling-mesh and starling-ml each provide the package" in output
    venv.pip("uninstall", "-y", "starling-ml")
    assert "pip install --force-reinstall --no-deps" in venv.run("python3", "-c", WHERE, fails=True)
    venv.pip("install", "--no-index", "--no-compile", "--force-reinstall", "--no-deps", wheel)
    assert check_package(venv) == version
