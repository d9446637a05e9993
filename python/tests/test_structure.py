"""The rules of the package's layout."""

import ast
import pathlib
import re

import pytest

PYTHON = pathlib.Path(__file__).parents[1]
PACKAGE = PYTHON / "starling"

# A module or subpackage may import only those above it. Lazy and type-only imports count too.
ORDER = [
    "_aliases",
    "_hooks",
    "plain",
    "_agent",
    "_devices",
    "link",
    "model",
    "state",
    "_checks",
    "_clock",
    "_restore",
    "_exchange",
    "_averaging",
    "_session",
    "mesh",
    "_refusal",
    "_layers",
    "sampler",
    "_data",
    "_distributed",
    "_summing",
    "_calls",
    "_loops",
    "group",
    "_torch",
    "pytorch",
    "tree",
    "__init__",
    "_evaluation",
    "_auto",
    "_unedited",
    "_declared",
    "_frameworks",
    "_startup",
    "_selftest",
]
FRAMEWORKS = {"huggingface", "lightning", "keras"}  # these public modules count as parts of _frameworks

SOURCES = {".".join(path.relative_to(PACKAGE).with_suffix("").parts): path for path in sorted(PACKAGE.rglob("*.py"))}
TREES = {module: ast.parse(path.read_text()) for module, path in SOURCES.items()}
HOOKS = [name.removeprefix("_hooks.") for name in SOURCES if re.fullmatch(r"_hooks\.(?!hook$|__init__).*", name)]


def part(module):
    return "_frameworks" if module in FRAMEWORKS else module.partition(".")[0]


def imported(module):
    """Yield the absolute names that a module imports, anywhere in its code."""
    for node in ast.walk(TREES[module]):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            parent = ["starling", *module.split(".")][: -node.level] if node.level else []
            yield from (".".join(filter(None, [*parent, node.module, alias.name])) for alias in node.names)


def dependencies(module):
    """Yield the modules of the package that a module imports."""
    for name in imported(module):
        first, *path = name.split(".")
        if first == "starling":
            prefixes = [path[:n] + last for n in range(len(path), -1, -1) for last in ([], ["__init__"])]
            yield next(name for name in map(".".join, prefixes) if name in SOURCES)


def test_every_part_has_a_place_in_the_order():
    assert sorted(ORDER) == sorted({part(module) for module in SOURCES})


def test_imports_follow_the_order():
    rank = {name: i for i, name in enumerate(ORDER)}
    assert [(a, b) for a in SOURCES for b in dependencies(a) if rank[part(b)] > rank[part(a)]] == []


def test_only_a_framework_imports_its_own_modules():
    for framework in FRAMEWORKS:
        own = {module for module in SOURCES if framework in module.split(".")}
        assert [module for module in SOURCES.keys() - own if own.intersection(dependencies(module))] == []


def test_no_subpackage_has_an_import_circle():
    left = {module: set(dependencies(module)) for module in SOURCES}
    while leaves := [module for module, needs in left.items() if not needs & left.keys()]:
        for module in leaves:
            del left[module]
    assert list(left) == []


def test_only_mesh_uses_its_private_members():
    """Types are unknown here, so a mesh or one of its two parts is recognised by the end of the expression."""
    private = r"([Mm]esh|current|previous|\.session|\.connection)\._[a-z]\w*$"
    uses = [
        f"{module}: {ast.unparse(node)}"
        for module in SOURCES.keys() - {"mesh"}
        for node in ast.walk(TREES[module])
        if isinstance(node, ast.Attribute) and re.search(private, ast.unparse(node))
        if not (module == "state" and ast.unparse(node.value) == "previous")  # which is a State there
    ]
    assert uses == []


def test_only_the_clock_assigns_its_attributes():
    assignments = [
        f"{module}: {ast.unparse(node)}"
        for module in SOURCES.keys() - {"_clock.clock", "_data.shares"}  # a share has a counter of that name
        for node in ast.walk(TREES[module])
        if isinstance(node, ast.Attribute) and not isinstance(node.ctx, ast.Load)
        if re.search(r"[Cc]lock\.", ast.unparse(node))
    ]
    assert assignments == []


def private_members(module):
    """Return the private methods that a module defines, and the private attributes of self that it uses."""
    nodes = list(ast.walk(TREES[module]))
    names = {node.name for node in nodes if isinstance(node, ast.FunctionDef)}
    names |= {node.attr for node in nodes if isinstance(node, ast.Attribute) and ast.unparse(node.value) == "self"}
    return {name for name in names if re.match("_[a-z]", name)}


@pytest.mark.parametrize(("base", "subclass"), [("mesh", "group"), ("_session.connection", "_distributed.connection")])
def test_a_group_shares_no_private_member_with_its_base_class(base, subclass):
    assert not private_members(base) & private_members(subclass)


def test_only_hooks_inspect_the_interpreter():
    for module, path in SOURCES.items():
        if part(module) != "_hooks":
            assert not {part(name) for name in imported(module)} & {"dis", "gc", "inspect", "signal"}, module
            assert not re.search(r"_getframe|MethodType|\.__\w+__ = ", path.read_text()), module


@pytest.mark.parametrize("name", HOOKS)
def test_each_hook_is_in_the_manual_and_is_defeated_in_its_test(name):
    assert f"\n| `{name}` |" in (PYTHON.parent / "docs/reference/PYTHON-HOOKS.md").read_text()
    declared = re.findall(r"(?m)^(\w+) = Hook\(", SOURCES[f"_hooks.{name}"].read_text())
    defeated = re.findall(r"warning_of\((.*?)\)", (PYTHON / "tests" / "hooks" / f"test_{name}.py").read_text())
    assert declared and set(declared) <= set(re.findall(r"\w+", " ".join(defeated)))
