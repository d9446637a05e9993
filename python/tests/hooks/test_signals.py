"""The handler of SIGTERM. test_termination.py sends the signal to real scripts."""

import signal

import pytest
from defeat import no_warning, warning_of
from starling._hooks import signals


@pytest.fixture
def termination():
    before = signal.signal(signal.SIGTERM, signal.SIG_DFL)
    yield signals.Termination(lambda: True)
    signal.signal(signal.SIGTERM, before)


def test_the_handler_is_installed_and_removed(termination):
    with no_warning():
        termination.install()
    assert signal.getsignal(signal.SIGTERM) is termination
    termination.release(stopped=False)
    assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL


def test_the_handler_of_a_script_stays(termination):
    signal.signal(signal.SIGTERM, print)
    termination.install()
    assert signal.getsignal(signal.SIGTERM) is print


def test_an_interpreter_that_refuses_handlers_keeps_the_default(termination, monkeypatch):
    with monkeypatch.context() as patch, warning_of(signals.SIGTERM):
        patch.setattr(signal, "signal", None)
        termination.install()
        termination.release(stopped=False)
    assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
