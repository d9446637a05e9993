"""Finds objects that a script has created but does not pass to Starling, among all live objects."""

from __future__ import annotations

import gc
import traceback
from collections.abc import Callable
from typing import Any

from .hook import Hook

DATASETS = Hook(
    "find the script's datasets",
    "peers may not be warned of different splits, so give random_split and train_test_split a seed",
)
PREPROCESSORS = Hook("find the script's tokenizer", "exports lack it, so call its save_pretrained in the script")
TRAINING = Hook(
    "find the script's optimizers and schedulers",
    "the schedule misses skipped steps, so compute the learning rate from the step number",
)


class _Probe:
    """An object that a working search must find."""


def datasets(*classes: type) -> list[Any]:
    """Return the instances of exactly these classes."""
    with DATASETS.guard():
        probe = _Probe()
        return _select(gc.get_referrers(_Probe, *classes), probe, classes.__contains__)
    return []


def preprocessors(wanted: Callable[[type], bool]) -> list[Any]:
    """Return the objects whose class is wanted."""
    with PREPROCESSORS.guard():
        probe = _Probe()
        return _select(gc.get_objects(), probe, wanted)
    return []


def training_objects(*classes: type) -> list[Any]:
    """Return the instances of these classes and of their subclasses."""
    with TRAINING.guard():
        probe = _Probe()
        return _select(gc.get_objects(), probe, lambda cls: issubclass(cls, classes))
    return []


def release(error: BaseException) -> None:
    """Free the tensors of the calls that an error has ended. Its traceback keeps its text."""
    traceback.clear_frames(error.__traceback__)
    gc.collect()


def _select(objects: list[Any], probe: _Probe, wanted: Callable[[type], bool]) -> list[Any]:
    classes = set(map(type, objects))
    if type(probe) not in classes:
        raise LookupError("the garbage collector does not list a live object")
    classes = set(filter(wanted, classes))
    return [each for each in objects if type(each) in classes]
