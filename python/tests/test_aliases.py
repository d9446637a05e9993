"""The module paths, names and parameters of earlier releases."""

import dis
import importlib
import inspect
import pathlib
import pickle
import re
import subprocess
import sys
from importlib.util import find_spec

import pytest
import starling
from starling._aliases import ALIASES

HERE = pathlib.Path(__file__).parent
RELEASED = [line.split(" ", 1) for line in (HERE / "testdata" / "released-names.txt").read_text().splitlines()[1:]]
LIBRARIES = {"huggingface": "transformers", "lightning": "lightning", "tree": "jax"}
INSTALLED = sorted({old for old, _ in RELEASED if old not in LIBRARIES or find_spec(LIBRARIES[old])})


def has_attribute(owner, name):
    """Also accept an attribute that a class declares, or that its methods assign."""
    classes = [cls for cls in getattr(owner, "__mro__", ()) if cls.__module__.startswith("starling")]
    methods = [each for cls in classes for each in vars(cls).values() if inspect.isfunction(each)]
    return (
        hasattr(owner, name)
        or any(name in getattr(cls, "__annotations__", ()) for cls in classes)
        or any(i.opname == "STORE_ATTR" and i.argval == name for each in methods for i in dis.get_instructions(each))
    )


def accepts(function, released):
    """Report whether every call that fits the released parameters fits the function."""
    then, now = inspect.signature(eval(f"lambda {released}: None")), inspect.signature(function)
    old, new = then.parameters.values(), now.parameters
    ordered = [p.name for p in old if p.kind is p.POSITIONAL_OR_KEYWORD]
    return (
        list(new)[: len(ordered)] == ordered
        and all(p.name in new and new[p.name].kind in (p.kind, p.POSITIONAL_OR_KEYWORD) for p in old)
        and required(now) <= required(then)
    )


def required(signature):
    named = [p for p in signature.parameters.values() if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    return {p.name for p in named if p.default is p.empty}


def remains(module, entry):
    cls, name, parameters = re.fullmatch(r"(?:(\w+)\.)?(\w+)(?:\((.*)\))?", entry).groups()
    owner = getattr(module, cls, None) if cls else module
    if parameters is None or not hasattr(owner, name):
        return parameters is None and has_attribute(owner, name)
    function = getattr(owner, name)
    return accepts(getattr(function, "__func__", function), parameters)


@pytest.mark.parametrize("old", INSTALLED)
def test_released_names_and_parameters_remain(old):
    module = starling if old == "__init__" else importlib.import_module(f"starling.{old}")
    assert [entry for path, entry in RELEASED if path == old and not remains(module, entry)] == []


@pytest.mark.parametrize("old", [old for old in ALIASES if "." not in old])
def test_an_old_path_is_the_new_module(old):
    module = importlib.import_module(f"starling.{old}")
    assert module is getattr(starling, old) is sys.modules[f"starling.{ALIASES[old]}"]
    assert module.__name__ == module.__spec__.name == f"starling.{ALIASES[old]}"
    assert not hasattr(module, "unknown")


def test_importing_does_not_import_pytorch():
    subprocess.run([sys.executable, HERE / "scripts" / "imports_numpy_only.py"], check=True)


def test_a_pickle_with_an_old_path_loads():
    assert pickle.loads(b"cstarling.sharding\nshard\n.") is starling.shard


def test_an_unknown_path_fails_as_usual():
    with pytest.raises(ModuleNotFoundError, match="starling.unknown"):
        importlib.import_module("starling.unknown")
