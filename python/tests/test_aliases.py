"""The module paths of earlier releases."""

import importlib
import pathlib
import pickle
import subprocess
import sys

import pytest
import starling
from starling._aliases import ALIASES

HERE = pathlib.Path(__file__).parent
RELEASED = [line.split() for line in (HERE / "testdata" / "released-names.txt").read_text().splitlines()[1:]]


@pytest.mark.parametrize("line", RELEASED, ids=lambda line: line[0])
def test_an_old_path_is_the_new_module_with_the_old_names(line):
    old, *names = line
    module = importlib.import_module(f"starling.{old}")
    assert module is getattr(starling, old) is sys.modules[f"starling.{ALIASES[old]}"]
    assert module.__name__ == module.__spec__.name == f"starling.{ALIASES[old]}"
    assert [name for name in names if not hasattr(module, name)] == []
    assert not hasattr(module, "unknown")


def test_importing_does_not_import_pytorch():
    subprocess.run([sys.executable, HERE / "scripts" / "imports_numpy_only.py"], check=True)


def test_a_pickle_with_an_old_path_loads():
    assert pickle.loads(b"cstarling.sharding\nshard\n.") is starling.shard


def test_an_unknown_path_fails_as_usual():
    with pytest.raises(ModuleNotFoundError, match="starling.unknown"):
        importlib.import_module("starling.unknown")
