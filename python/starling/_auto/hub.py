"""Lets only the speaker change repositories and buckets on the Hugging Face Hub."""

from __future__ import annotations

import functools
import logging
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from .._agent import board
from .._hooks.patches import around, by_name

log = logging.getLogger("starling")

UPLOADS = ("create_commit", "upload_file", "upload_folder", "upload_large_folder", "preupload_lfs_files")
OTHER_CHANGES = ("create_tag", "delete_tag", "delete_repo", "super_squash_history")
BUCKETS = ("batch_bucket_files", "delete_bucket")


def restrict(module: Any) -> None:
    """Patch the class HfApi, and the module's functions, which are the methods of one instance."""

    def change(original: Callable[..., Any], api: Any, *args: Any, **options: Any) -> Any:
        if board.speaks():
            return original(api, *args, **options)
        _explain("the run was stopped" if board.ask().stopped else "another peer speaks for the run")
        url = f"{module.constants.ENDPOINT}/starling/withheld/commit/0"
        commit = module.CommitInfo(commit_url=url, commit_message="", commit_description="", oid="0")
        done: Future[Any] = Future()
        done.set_result(commit)
        return done if options.get("run_as_future") else commit

    def create(original: Callable[..., Any], *args: Any, **options: Any) -> Any:
        """Let any peer repeat a creation that is idempotent, because a later speaker needs the full name."""
        if options.get("exist_ok") or board.ask().speaks:
            return original(*args, **options)
        return module.RepoUrl(by_name(original, args, options)["repo_id"])

    wrappers: dict[str, Any] = {"create_repo": create, **dict.fromkeys(UPLOADS + OTHER_CHANGES + BUCKETS, change)}
    for name, wrapper in wrappers.items():
        if hasattr(module.HfApi, name):  # the versions differ
            around(module.HfApi, name, wrapper)
            setattr(module, name, getattr(module.api, name))


@functools.cache
def _explain(why: str) -> None:
    log.warning("this peer pushes nothing to the hub, because %s", why)
