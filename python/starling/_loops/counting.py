"""Finds what a script's loop counts by itself, and would get wrong if the clock skipped some of its iterations.

A *counter* changes by a fixed amount in each iteration, and a *sum* by any amount. A counter is harmless if the loop
only prints it, divides a sum by it, or tests for one of the first indexes. A sum is harmless unless it is divided by a
number that skipping does not change.
"""

from __future__ import annotations

import ast
import os
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .._hooks import source
from .._hooks.source import Block
from .syntax import SIZES, assigned_in, called_name, change_of, divisions_in, is_fixed, names_in, stored_in

MAX_DEPTH = 3  # of the calls that are followed
FIRST_STEPS = 10  # that a peer takes in any case
PRINTS = re.compile(r"print|info|debug|warning|write|display|format|set_description|set_postfix\w*")
PURE = (*SIZES, "item", "float", "int", "round", "sum", "mean", "exp", "time", "perf_counter", "get_last_lr")
# The source of a branch or of its condition, if it runs once for each optimizer step.
STEP_BRANCH = re.compile(r"sync_gradients|zero_grad\(|(opt\w*|scaler|mesh)\.step\(")


class Count(NamedTuple):
    """Something that needs every iteration."""

    why: str  # for the user, with the change that would allow more speed
    per_step: bool  # it needs only every optimizer step, and not each of its micro-batches


class Update(NamedTuple):
    """A variable that each iteration changes."""

    name: str
    statement: ast.stmt
    is_counter: bool
    per_step: bool


def find(over_epochs: bool, summed: Sequence[str] = ()) -> Count | None:
    """Examine the loop that is asking for its first item. The peers add up the variables in summed."""
    with source.READ.guard():
        if loop := source.calling_loop():
            counts = [*_counters(loop, over_epochs), *_means(loop, summed)]
            return min(counts, key=lambda count: count.per_step) if counts else None
    return None


def text_of(loop: Block) -> str:
    """Return the source of a loop, and of the script's functions that it calls."""
    blocks = loop, *_callees(loop, loop.node.body, MAX_DEPTH, always=False)
    return "\n".join(ast.unparse(block.node) for block in blocks)


def _counters(loop: Block, over_epochs: bool) -> Iterator[Count]:
    numbers = "the index of starling.enumerate(loader)" if over_epochs else "the number that starling.steps yields"
    callees = list(_callees(loop, loop.node.body, MAX_DEPTH, always=False))
    for block in loop, *_callees(loop, loop.node.body, MAX_DEPTH, always=True):
        updates = list(updates_in(block))
        sums = {each.name for each in updates if not each.is_counter}
        for update in updates:
            readers = [_outermost(block), *(each.node for each in (loop, *callees) if _shares(each, update.name))]
            if update.is_counter and any(_steers(node, update, sums) for node in readers):
                place = _place(block, update.statement)
                why = f"it counts them in `{update.name}` ({place}); for more speed, compute that from {numbers}"
                yield Count(why, update.per_step)


def _means(loop: Block, summed: Sequence[str]) -> Iterator[Count]:
    updates = {each.name: each for each in updates_in(loop)}
    updates |= {name: Update(name, ast.Pass(), is_counter=False, per_step=True) for name in summed}
    inside = set(ast.walk(_outermost(loop)))
    for node, dividend, divisor in divisions_in(loop.scope):
        is_size = any(called_name(each) == "len" for each in ast.walk(divisor))
        if names_in(divisor) & updates.keys() or not (is_size or node in inside):
            continue
        for update in updates.values():
            divides_terms = is_size and node in ast.walk(update.statement) and not names_in(divisor) & assigned_in(loop)
            if not update.is_counter and (update.name in names_in(dividend) or divides_terms):
                what = f"it divides the sum `{update.name}` by `{ast.unparse(divisor)}` ({_place(loop, divisor)})"
                yield Count(f"{what}; for more speed, count the terms and divide by that count", update.per_step)


def _always(body: Sequence[ast.stmt], per_step: bool = False) -> Iterator[tuple[ast.stmt, bool]]:
    """Yield the simple statements that run in each iteration or, with True, in each that has an optimizer step."""
    for statement in body:
        if isinstance(statement, (ast.With, ast.Try, ast.For)):
            yield from _always(statement.body, per_step)
        elif isinstance(statement, ast.If) and STEP_BRANCH.search(ast.unparse(statement)):
            yield from _always(statement.body, True)
        elif not hasattr(statement, "body"):
            yield statement, per_step


def _callees(block: Block, body: Sequence[ast.stmt], depth: int, always: bool) -> Iterator[Block]:
    for statement in [each for each, _ in _always(body)] if always else body:
        for node in ast.walk(statement) if depth else ():
            if isinstance(node, ast.Call) and (callee := source.callee(node, block)):
                yield callee
                yield from _callees(callee, callee.node.body, depth - 1, always)


def updates_in(block: Block) -> Iterator[Update]:
    """Yield the variables that a block changes in each iteration, and does not set anew."""
    statements = list(_always(block.node.body))
    fresh = {name for statement, _ in statements if not change_of(statement) for name in stored_in(statement)}
    fresh |= {name for node in ast.walk(block.node) if isinstance(node, ast.For) for name in stored_in(node.target)}
    varying = assigned_in(block)
    for statement, per_step in statements:
        if change := change_of(statement):
            target, amount = change
            name = ast.unparse(target)
            is_local = isinstance(block.node, ast.FunctionDef) and not _shares(block, name)
            is_element = bool((names_in(target) - {name}) & (varying - {"self"}))
            is_number = issubclass(type(source.value_of(target, block)), (int, float, type(None)))
            if name not in fresh and not is_local and not is_element:
                is_counter = is_number and not isinstance(statement, ast.Expr) and is_fixed(amount, varying - {name})
                yield Update(name, statement, is_counter, per_step)
    if isinstance(block.node, ast.For) and isinstance(block.node.target, ast.Tuple) and _enumerates(block, block.node):
        yield Update(ast.unparse(block.node.target.elts[0]), block.node, is_counter=True, per_step=False)


def _enumerates(block: Block, loop: ast.For) -> bool:
    """Report whether the built-in enumerate numbers the items, perhaps in a progress bar that has a variable."""
    sources = [loop.iter]
    for node in ast.walk(block.scope):
        if isinstance(node, ast.Assign) and ast.unparse(loop.iter) in stored_in(node):
            sources.append(node.value)
    return "enumerate" not in block.names and any("enumerate" in names_in(each) for each in sources)


def _steers(node: ast.AST, counter: Update, sums: set[str]) -> bool:
    """Report whether code reads a counter for more than its own update, a message or a mean."""
    is_update = not isinstance(node, ast.For) and node.__class__ is counter.statement.__class__
    if is_update and ast.dump(node) == ast.dump(counter.statement) or _only_prints(node):
        return False
    if _is_early(node) and isinstance(counter.statement, ast.For):  # the script may reset a counter of its own
        return False
    if isinstance(node, (ast.Name, ast.Attribute, ast.Subscript)) and _is_same(ast.unparse(node), counter.name):
        return isinstance(node.ctx, ast.Load)
    children: list[ast.AST] = list(ast.iter_child_nodes(node))
    if any(whole is node and names_in(dividend) & sums for whole, dividend, _ in divisions_in(node)):
        children.pop()
    elif isinstance(node, ast.If) and _is_phase(node):
        children.remove(node.test)
    elif isinstance(node, ast.For) and node is not counter.statement and counter.name in names_in(node.target):
        return False  # another loop with the same index
    return any(_steers(child, counter, sums) for child in children)


def _is_early(node: ast.AST) -> bool:
    """Report whether a node is a test such as i == 0, for work that is due once, at the beginning."""
    if not isinstance(node, ast.Compare) or not isinstance(node.left, ast.Name) or not isinstance(node.ops[0], ast.Eq):
        return False
    value = node.comparators[0]
    return isinstance(value, ast.Constant) and value.value in range(FIRST_STEPS)


def _is_same(read: str, counter: str) -> bool:
    """Compare two variables. A method has another name for its object than its caller."""
    return read == counter or counter.startswith("self.") and read.endswith(counter.removeprefix("self"))


def _is_phase(branch: ast.If) -> bool:
    """Report whether a branch takes an optimizer step after every few iterations. Skipping keeps that ratio."""
    return "%" in ast.unparse(branch.test) and STEP_BRANCH.search(ast.unparse(branch)) is not None


def _only_prints(node: ast.AST) -> bool:
    """Report whether a node is a message, or a branch that only computes and prints one."""
    if not isinstance(node, ast.If):
        return PRINTS.fullmatch(called_name(node)) is not None
    rest = [each for each in (*node.body, *node.orelse) if not _only_prints(getattr(each, "value", None) or each)]
    prints = len(rest) < len(node.body) + len(node.orelse)
    jumps = any(isinstance(each, (ast.Break, ast.Continue, ast.Return, ast.AugAssign)) for each in rest)
    calls = any(name and name not in PURE and not PRINTS.fullmatch(name) for name in map(called_name, ast.walk(node)))
    is_periodic = "%" in ast.unparse(node.test)
    sets_state = any(not (is_periodic and name.isidentifier()) for each in rest for name in stored_in(each))
    return prints and not jumps and not calls and not sets_state


def _shares(block: Block, name: str) -> bool:
    """Report whether a name in a block can mean a variable of another block."""
    declarations = (node for node in ast.walk(block.node) if isinstance(node, (ast.Global, ast.Nonlocal)))
    return not name.isidentifier() or name not in assigned_in(block) or any(name in each.names for each in declarations)


def _outermost(block: Block) -> ast.AST:
    """Return the outermost loop around a block in its function, or else the block."""
    loops = (node for node in ast.walk(block.scope) if isinstance(node, (ast.For, ast.While)))
    return next((loop for loop in loops if block.node in ast.walk(loop)), block.node)


def _place(block: Block, node: ast.stmt | ast.expr) -> str:
    return f"{os.path.basename(block.file)}:{node.lineno}"
