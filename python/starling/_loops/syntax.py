"""Questions about the syntax tree of a script's loop."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from .._hooks.source import Block

SIZES = ("len", "size", "numel")


def divisions_in(scope: ast.AST) -> Iterator[tuple[ast.AST, ast.expr, ast.expr]]:
    """Yield each division, with its dividend and divisor."""
    for node in ast.walk(scope):
        if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div):
            yield node, node.left, node.right
        elif isinstance(node, ast.AugAssign) and isinstance(node.op, ast.Div):
            yield node, node.target, node.value


def change_of(statement: ast.stmt) -> tuple[ast.expr, ast.expr] | None:
    """Return the variable and the right side of x += ..., x = f(x, ...) or x.append(...)."""
    if isinstance(statement, ast.AugAssign):
        return statement.target, statement.value
    if isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) in names_in(statement.value):
        return statement.targets[0], statement.value
    call = statement.value if isinstance(statement, ast.Expr) else None
    if isinstance(call, ast.Call) and isinstance(call.func, ast.Attribute) and call.func.attr == "append":
        return call.func.value, call
    return None


def is_fixed(node: ast.AST, varying: set[str]) -> bool:
    """Report whether an expression has about the same value in each iteration."""
    if called_name(node) in SIZES or isinstance(node, ast.Attribute) and node.attr == "shape":
        return True
    if isinstance(node, ast.Call) and called_name(node) not in ("min", "max"):
        return False
    if isinstance(node, (ast.Name, ast.Attribute)) and ast.unparse(node) in varying - {"self"}:
        return False
    return all(is_fixed(child, varying) for child in ast.iter_child_nodes(node))


def assigned_in(block: Block) -> set[str]:
    """Name the variables that a block assigns, and its arguments."""
    return stored_in(block.node) | {node.arg for node in ast.walk(block.node) if isinstance(node, ast.arg)}


def stored_in(tree: ast.AST) -> set[str]:
    """Name the variables that a tree assigns."""
    return {ast.unparse(node) for node in variables_in(tree) if isinstance(node.ctx, ast.Store)}


def names_in(tree: ast.AST) -> set[str]:
    """Name the variables that a tree reads or assigns."""
    return set(map(ast.unparse, variables_in(tree)))


def variables_in(tree: ast.AST) -> Iterator[ast.Name | ast.Attribute | ast.Subscript]:
    """Yield the names, attributes and elements in a tree."""
    return (node for node in ast.walk(tree) if isinstance(node, (ast.Name, ast.Attribute, ast.Subscript)))


def called_name(node: ast.AST) -> str:
    """Return the last part of the name of a called function, or an empty string for other nodes."""
    return ast.unparse(node.func).rpartition(".")[2] if isinstance(node, ast.Call) else ""
