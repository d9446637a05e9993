"""Finds the variables in which a script's loop adds up its micro-batches."""

from __future__ import annotations

import ast

from .._hooks import source
from .._hooks.source import Block
from .counting import STEP_BRANCH, updates_in
from .syntax import assigned_in, called_name, change_of, divisions_in, is_fixed, names_in, stored_in, variables_in


def epoch_sums() -> dict[str, list[str]]:
    """Find the variables to which the calling loop adds, and whose terms the script does not count itself.

    The result has the loop's variables in the term of each.
    """
    with source.READ.guard():
        if loop := source.calling_loop():
            terms = {name: term for name, term in _terms(loop).items() if _is_epoch_sum(loop, name, term)}
            return {name: sorted(names_in(term) & assigned_in(loop)) for name, term in terms.items()}
    return {}


def step_sums() -> list[str]:
    """Name the numbers to which the calling loop adds, unless the script relates one to anything else of the loop.

    A loop that only counts its iterations has none, because it may be measuring the work of this peer.
    """
    with source.READ.guard():
        if loop := source.calling_loop():
            terms = _terms(loop)
            sums = {name for name in terms if hasattr(loop.names.get(name), "__float__")}
            others = _changing(loop) - sums
            ratios = [names_in(node) for node, _, _ in divisions_in(loop.scope) if names_in(node) & sums]
            only_counts = not ratios and all(isinstance(terms[name], ast.Constant) for name in sums)
            if not only_counts and not any(names & others for names in ratios):
                return sorted(sums)
    return []


def _is_epoch_sum(loop: Block, name: str, term: ast.expr) -> bool:
    divisions = list(divisions_in(loop.scope))
    divisors = [divisor for _, dividend, divisor in divisions if name in names_in(dividend)]
    is_divisor = any(name in names_in(divisor) for _, _, divisor in divisions)
    if is_divisor or any(names_in(each) & _own_values(loop) for each in divisors):
        return False
    if divisors and all(called_name(each) == "len" for each in divisors):
        return True
    is_reset = any(each.id == name for each in _resets(loop))
    return not is_fixed(term, assigned_in(loop)) and (bool(divisors) or is_reset or not _has_counts(loop))


def _own_values(loop: Block) -> set[str]:
    """Name the variables that may depend on which iterations this peer has taken."""
    own = _changing(loop)
    head = loop.node
    if isinstance(head, ast.For) and isinstance(head.target, ast.Tuple) and "starling.enumerate" in names_in(head.iter):
        own -= stored_in(head.target.elts[0])  # that index counts the micro-batches of all peers
    for node in ast.walk(loop.scope):
        if isinstance(node, ast.Assign) and node.lineno > loop.node.lineno and names_in(node.value) & own:
            own |= stored_in(node)
    return own


def _has_counts(loop: Block) -> bool:
    """Report whether a loop keeps anything by which its caller might divide a sum."""
    sums = {name for name, term in _terms(loop).items() if not is_fixed(term, assigned_in(loop))}
    return any(update.name not in sums for update in updates_in(loop)) or bool(_terms(loop).keys() - sums)


def _terms(loop: Block) -> dict[str, ast.expr]:
    """Return x for each variable that a loop changes only by one `name += x` or `name = name + x`, and by resets."""
    resets = _resets(loop)
    stores = [ast.unparse(n) for n in variables_in(loop.node) if isinstance(n.ctx, ast.Store) and n not in resets]
    terms = {}
    for node in ast.walk(loop.node):
        if isinstance(node, ast.AugAssign) and isinstance(node.op, ast.Add):
            terms[ast.unparse(node.target)] = node.value
        elif isinstance(node, ast.Assign) and isinstance(node.value, ast.BinOp) and isinstance(node.value.op, ast.Add):
            name = ast.unparse(node.value.left)
            if name in stored_in(node):
                terms[name] = node.value.right
    return {name: term for name, term in terms.items() if name.isidentifier() and stores.count(name) == 1}


def _resets(loop: Block) -> list[ast.Name]:
    """Return the targets of `name = 0` in the branches that run once for each optimizer step."""
    branches = (n for n in ast.walk(loop.node) if isinstance(n, ast.If) and STEP_BRANCH.search(ast.unparse(n)))
    assignments = (each for branch in branches for each in ast.walk(branch) if isinstance(each, ast.Assign))
    of_zero = (each for each in assignments if isinstance(each.value, ast.Constant) and each.value.value == 0)
    return [target for each in of_zero for target in each.targets if isinstance(target, ast.Name)]


def _changing(loop: Block) -> set[str]:
    changes = (change_of(each) for each in ast.walk(loop.node) if isinstance(each, ast.stmt))
    return assigned_in(loop) | {ast.unparse(change[0]) for change in changes if change}
