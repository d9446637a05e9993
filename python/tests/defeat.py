"""Checks the warnings of the patches and inspections in starling._hooks."""

from contextlib import contextmanager
from unittest import mock

from starling._hooks import hook


@contextmanager
def warning_of(*expected):
    """Check that exactly these hooks warn, once each."""
    for each in expected:
        each.warned = False
    with mock.patch.object(hook, "log") as log:
        yield
    calls = log.warning.call_args_list
    assert [call.args[1] for call in calls] == [each.purpose for each in expected], calls
    for each in expected:
        each.warned = False


def no_warning():
    return warning_of()
