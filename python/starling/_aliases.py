"""Keeps the module paths of earlier releases importable. Each path gives the same object as the module's new path."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

# Old path: new path. A key with a dot is a name that has since left its module, or was renamed.
ALIASES = {
    "accelerate": "_hooks.wrappers",
    "archive": "_agent.archive",
    "base": "_torch.base",
    "callbacks": "_frameworks.callbacks",
    "channel": "_distributed.channel",
    "combined": "_distributed.combined",
    "combined.SHARD": "_distributed.combined.SLICE",
    "copies": "_averaging.copies",
    "division": "_distributed.division",
    "division.Shard": "_distributed.division.Slice",
    "fingerprints": "_checks.fingerprints",
    "follower": "_distributed.follower",
    "holdings": "_distributed.local",
    "loaders": "_data.loaders",
    "optimizers": "_torch.optimizers",
    "policies": "_torch.policies",
    "pretrained": "_torch.pretrained",
    "randomness": "_session.generators",
    "randomness.separate": "_data.loaders.separate",
    "ranks": "_torch.ranks",
    "remote": "_distributed.remote",
    "result": "_session.result",
    "sharding": "_data.sharding",
    "shares": "_data.shares",
    "spans": "_agent.spans",
    "splits": "_checks.splits",
    "stopping": "_session.stopping",
    "stopping.caller_checks": "_hooks.bytecode.caller_checks",
    "stream": "_agent.stream",
    "succession": "_session.second_model",
    "survey": "_distributed.checks",
    "termination": "_hooks.signals",
    "watch": "_checks.watch",
    "zero": "_agent.zero",
}


class _Importer:
    """Finds and loads the old paths. It imports a module only on demand, because many import PyTorch."""

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> ModuleSpec | None:
        package, _, old = name.rpartition(".")
        loader: Any = self
        return ModuleSpec(name, loader) if package == __package__ and old in ALIASES else None

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a placeholder. Given the real module, it would overwrite that module's __spec__."""

    def exec_module(self, placeholder: ModuleType) -> None:
        old = placeholder.__name__.rpartition(".")[2]
        module = import_module(f".{ALIASES[old]}", __package__)

        def moved(name: str) -> Any:
            if f"{old}.{name}" not in ALIASES:
                raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
            path, _, new = ALIASES[f"{old}.{name}"].rpartition(".")
            return getattr(import_module(f".{path}", __package__), new)

        vars(module)["__getattr__"] = moved
        sys.modules[placeholder.__name__] = module


def install() -> None:
    """Register the old paths. They take precedence over files that an earlier installation has left."""
    sys.meta_path.insert(0, _Importer())
