"""Lets all peers open one MLflow store and create one experiment in it, which a script expects to do alone."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any
from urllib.parse import urlparse

from .._hooks.patches import around


def mlflow(module: Any) -> None:
    """Patch the client behind all of MLflow's interfaces."""
    opened: set[str] = set()

    def open_store(original: Callable[..., Any], client: Any, tracking_uri: str, *args: Any, **options: Any) -> Any:
        if tracking_uri in opened:  # MLflow makes a client for every call
            return original(client, tracking_uri, *args, **options)
        opened.add(tracking_uri)
        with _exclusive(tracking_uri):
            return original(client, tracking_uri, *args, **options)

    def create(original: Callable[..., Any], client: Any, name: str, *args: Any, **options: Any) -> Any:
        try:
            with _exclusive(client.tracking_uri):
                return original(client, name, *args, **options)
        except sys.modules["mlflow"].MlflowException as error:
            existing = error.error_code == "RESOURCE_ALREADY_EXISTS" and client.get_experiment_by_name(name)
            if not existing or existing.lifecycle_stage != "active":
                raise
            return existing.experiment_id

    def find(original: Callable[..., Any], client: Any, name: str) -> Any:
        with _exclusive(client.tracking_uri):
            return original(client, name)

    around(module.TrackingServiceClient, "__init__", open_store)
    around(module.TrackingServiceClient, "create_experiment", create)
    around(module.TrackingServiceClient, "get_experiment_by_name", find)


@contextmanager
def _exclusive(uri: str) -> Iterator[None]:
    """Exclude the other peers of this host from a store in files, which has no transactions while it is created.

    The store may not exist yet, so the lock is on a file of MLflow itself.
    """
    with open(str(sys.modules["mlflow"].__file__), "rb") as file:
        if sys.platform != "win32" and urlparse(str(uri)).scheme in ("", "file", "sqlite"):
            import fcntl

            with suppress(OSError):  # the file system has no locks
                fcntl.flock(file, fcntl.LOCK_EX)
        yield
