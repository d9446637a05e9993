"""The warning of a hook that fails."""

import pytest
from starling._hooks.hook import Hook


def test_a_failure_is_one_warning_with_its_cause_and_the_default(caplog):
    hook = Hook("count the steps", "the count stays at 0")
    for _ in range(2):
        with hook.guard():
            raise KeyError("steps")
    assert caplog.messages == ["starling cannot count the steps (KeyError: 'steps'): the count stays at 0"]


def test_an_interrupt_is_not_a_failure():
    with pytest.raises(KeyboardInterrupt), Hook("wait", "it does not").guard():
        raise KeyboardInterrupt
