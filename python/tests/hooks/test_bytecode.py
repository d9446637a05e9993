"""The search for mesh.stopped in the calling code. Each caller has its own thread, so that it is alone on its stack."""

import dis
import sys
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from defeat import no_warning, warning_of
from starling._hooks import bytecode


def checks_later(run):
    return bytecode.caller_checks(run), run.stopped


def checks_through_an_attribute(run):
    optimizer = SimpleNamespace(mesh=run)
    return bytecode.caller_checks(run), lambda: optimizer.mesh.stopped


def checks_another_object(run):
    return bytecode.caller_checks(run), lambda stopper: stopper.stopped


def search(caller):
    with ThreadPoolExecutor() as thread:
        return thread.submit(caller, SimpleNamespace(stopped="")).result()[0]


def test_only_a_check_of_the_mesh_is_found():
    with no_warning():
        assert search(checks_later)
        assert search(checks_through_an_attribute)
        assert not search(checks_another_object)


@pytest.mark.parametrize(
    ("module", "name", "future"), [(dis, "get_instructions", lambda code: iter(())), (sys, "_getframe", None)]
)
def test_with_unknown_bytecode_or_no_frames_the_loop_is_interrupted(monkeypatch, module, name, future):
    monkeypatch.setattr(bytecode, module.__name__, SimpleNamespace(**{name: future}))
    with warning_of(bytecode.SEARCH):
        assert not search(checks_later)
