"""Tests this folder's package, and leaves out libraries that are not there; make pytorch-newest installs them all."""

import gc
import multiprocessing
import os
import pathlib
import random
import signal
import sys
import zlib
from importlib.util import find_spec

import pytest

ROOT = str(pathlib.Path(__file__).parents[1])
sys.path.insert(0, ROOT)
os.environ["PYTHONPATH"] = ROOT  # of the processes that tests start
os.environ["HF_HUB_OFFLINE"] = "1"  # no downloads and no telemetry
os.environ.pop("PYTHONUNBUFFERED", None)  # print would write a newline separately, and an agent's line could come first
multiprocessing.set_forkserver_preload(["torch"])  # from Python 3.14, each worker of a loader would import it again

# A shell's & and nohup make a process ignore these signals. Scripts would inherit that, and tests send them.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN:
    signal.signal(signal.SIGHUP, lambda *_: None)  # unlike SIG_IGN, a handler does not outlast exec

CURRENT = ["deepspeed", "accelerate", "datasets", "jax", "keras", "lightning", "opacus", "peft", "schedulefree", "sentence_transformers", "transformers", "trl", "mlflow", "wandb"]
LIBRARIES = {"test_tree.py": ["jax"], "current": CURRENT}
collect_ignore = [path for path, libraries in LIBRARIES.items() if not all(map(find_spec, libraries))]
collect_ignore.append("devices")  # registering a device changes all of PyTorch, so they get a process of their own


@pytest.hookimpl(hookwrapper=True)
def pytest_collection():
    """Hide the libraries' objects from the garbage collector, which would visit them in each search of the heap."""
    gc.disable()
    yield
    gc.collect()
    gc.freeze()
    gc.enable()


@pytest.fixture(scope="session", autouse=True)
def hide_the_runner():
    """Keep the search of a script's variables out of pytest's objects, which would take most of a short test's time."""
    from starling._hooks import variables

    is_ours, runner = variables.is_ours, ("_pytest.", "pluggy.", "xdist.", "execnet.")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(variables, "is_ours", lambda module: is_ours(module) or str(module).startswith(runner))
        yield


@pytest.fixture(autouse=True)
def seed_by_name(request):
    """Give each test the same random numbers in every run, whichever tests have preceded it."""
    seed = zlib.crc32(request.node.name.encode())
    random.seed(seed)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(seed)
    if torch := sys.modules.get("torch"):
        torch.default_generator.manual_seed(seed)


@pytest.fixture
def group(tmp_path, monkeypatch):
    """Make this process the only rank of a process group."""
    from torch import distributed

    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo0" if sys.platform == "darwin" else "lo")
    distributed.init_process_group("gloo", (tmp_path / "group").as_uri(), rank=0, world_size=1)
    yield
    distributed.destroy_process_group()
    gc.collect()  # a later fork lacks the threads of gloo, and would crash when it collects the group
