"""Lets only the speaker log to wandb and MLflow.

Any other peer gets a placeholder for the logger's run. If it takes over, it continues the speaker's run. If that is
out of reach, as with an offline logger, it starts another and repeats its own earlier figures there.
"""

from __future__ import annotations

import itertools
import re
import sys
import uuid
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from numbers import Real
from typing import Any

from .._agent import board
from .._hooks.patches import around, by_name

MAX_CALLS = 100_000  # that a placeholder keeps
WANDB_METHODS = ("log", "define_metric", "log_artifact", "log_model", "save", "alert", "finish")
MLFLOW_FIGURES = ("log_metric", "log_param", "log_batch", "set_tag")
MLFLOW_OTHERS = ("get_run", "update_run", "set_terminated", "log_inputs", "log_artifact", "log_artifacts")


def _posted_id(key: str) -> str:
    """Return the ID of the speaker's run, which a logger may use in a path."""
    posted = board.read(key)
    return posted if isinstance(posted, str) and re.fullmatch(r"[\w-]{1,128}", posted) else ""


def wandb(package: Any) -> None:
    """Patch wandb."""
    numbers = itertools.count()

    def init(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        run = _WandbRun(original, by_name(original, args, options), f"wandb/{next(numbers)}")
        return run.open() if board.ask().speaks else run.placeholder(package)

    def publish(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        return None if board.ask().stopped else original(*args, **options)

    around(package, "init", init)
    for name in "log_artifact", "log_model", "link_model":
        around(package.sdk.wandb_run.Run, name, publish)


class _WandbRun:
    """One call of wandb.init."""

    def __init__(self, init: Callable[..., Any], options: dict[str, Any], key: str) -> None:
        self._init = init
        self._options = options
        self._key = key
        self._calls: list[tuple[str, dict[str, Any]]] = []
        self._real: Any = None

    def open(self) -> Any:
        if earlier := _posted_id(self._key):
            self._options.update(id=earlier, resume="allow")
        self._real = self._init(**self._options)
        board.post(self._key, self._real.id, version=1)
        return self._real

    def placeholder(self, package: Any) -> Any:
        self._disabled = self._init(**{**self._options, "mode": "disabled"})
        self._finish = self._disabled.finish
        for name in WANDB_METHODS:
            around(self._disabled, name, partial(self._call, name))
            if name != "finish":  # which looks up the current run
                setattr(package, name, getattr(self._disabled, name))
        for name in "use_artifact", "use_model":
            around(self._disabled, name, partial(self._use, package, name))
            setattr(package, name, getattr(self._disabled, name))
        return self._disabled

    def _use(self, package: Any, method: str, _original: Any, /, *args: Any, **options: Any) -> Any:
        """Read an artifact, for which a disabled run returns None."""
        if self._real is not None:
            return getattr(self._real, method)(*args, **options)
        artifact = args[0] if args else options.get("artifact_or_name", options.get("name"))
        if isinstance(artifact, str):
            place = {key: self._options[key] for key in ("entity", "project") if self._options.get(key)}
            artifact = package.Api(overrides=place).artifact(artifact)
        if method == "use_artifact":
            return artifact
        return artifact.file() if len(artifact.manifest.entries) == 1 else artifact.download()

    def _call(self, method: str, original: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        if self._real is None and board.ask().speaks:
            self._take_over()
        if self._real is not None:
            return getattr(self._real, method)(*args, **options)
        if method in ("log", "define_metric") and len(self._calls) < MAX_CALLS:
            call = by_name(getattr(sys.modules["wandb.sdk.wandb_run"].Run, method), (None, *args), options)
            del call["self"]
            if method == "log":  # tensors and images would stay in memory
                call["data"] = {name: value for name, value in call["data"].items() if isinstance(value, Real)}
            self._calls.append((method, call))
        return original(*args, **options)

    def _take_over(self) -> None:
        self._options["config"] = dict(self._disabled.config)
        self._finish()
        self.open()
        for method, call in self._calls:
            if method != "log" or not self._real.resumed:
                getattr(self._real, method)(**call)
        self._calls = []


def mlflow(module: Any) -> None:
    """Patch the client behind all of MLflow's interfaces."""
    numbers = itertools.count()
    placeholders: dict[str, _MlflowRun] = {}

    def create(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        run = _MlflowRun(original, by_name(original, args, options), f"mlflow/{next(numbers)}")
        if board.ask().speaks:  # also after a restart, because a run refuses other values for its parameters
            return run.create()
        placeholders[run.id] = run
        return run.placeholder()

    def use(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        call = by_name(original, args, options)
        if run := placeholders.get(call["run_id"]):
            return run.call(original, call)
        return original(*args, **options) if original.__name__ == "get_run" or board.ask().speaks else None

    around(module.TrackingServiceClient, "create_run", create)
    for name in *MLFLOW_FIGURES, *MLFLOW_OTHERS:
        around(module.TrackingServiceClient, name, use)


def mlflow_models(module: Any) -> None:
    """Patch the method behind each flavour's log_model."""
    around(module.Model, "log", lambda log, /, *args, **options: log(*args, **options) if board.speaks() else None)


class _MlflowRun:
    """One call of create_run."""

    def __init__(self, create: Callable[..., Any], options: dict[str, Any], key: str) -> None:
        self.id = uuid.uuid4().hex  # of the placeholder
        self._create = create
        self._client = options.pop("self")
        self._options = options
        self._key = key
        self._calls: list[Callable[..., Any]] = []
        self._real: Any = None

    def _take_over(self) -> Any:
        if earlier := _posted_id(self._key):
            with suppress(sys.modules["mlflow"].MlflowException):
                return self._client.get_run(earlier)
        return self.create()

    def create(self) -> Any:
        run = self._create(self._client, **self._options)
        board.post(self._key, run.info.run_id, version=1)
        for repeat in self._calls:
            repeat(run_id=run.info.run_id)
        return run

    def placeholder(self) -> Any:
        entities = sys.modules["mlflow.entities"]
        fields = {"run_id": self.id, "experiment_id": self._options["experiment_id"], "lifecycle_stage": "active"}
        info = entities.RunInfo.from_proto(sys.modules["mlflow.protos.service_pb2"].RunInfo(**fields))
        return entities.Run(info, entities.RunData())

    def call(self, method: Callable[..., Any], arguments: dict[str, Any]) -> Any:
        call = partial(method, arguments.pop("self"), **arguments)
        if self._real is None and board.ask().speaks:
            self._real = self._take_over()
        if self._real is not None:
            return call(run_id=self._real.info.run_id)
        if method.__name__ in MLFLOW_FIGURES and len(self._calls) < MAX_CALLS:
            self._calls.append(call)
        return self.placeholder() if method.__name__ == "get_run" else None
