"""Predicts whether a script will freeze or unfreeze layers, because a run always exchanges the same tensors."""

from __future__ import annotations

import ast
import functools
import re

from .._agent import board
from .._hooks import project

ATTRIBUTES = ("requires_grad", "trainable")
METHODS = ("requires_grad_", "unfreeze", "freeze")


@functools.cache
def is_expected() -> bool:
    """Report whether frozen parameters need the policy average. The first answer holds for all sessions.

    Runs without a speaker keep the policies of earlier releases.
    """
    if not board.exists():
        return False
    has_callback = re.search(r"\b(Backbone|Base)Finetuning\b", project.text(""))  # of Lightning
    return bool(has_callback) or any(map(_changes_layers, project.future()))


def _changes_layers(node: ast.AST) -> bool:
    if not isinstance(node, ast.Attribute):
        return False
    return node.attr in (ATTRIBUTES if isinstance(node.ctx, ast.Store) else METHODS)
