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
    "link",
    "model",
    "state",
    "_session",
    "mesh",
    "sampler",
    "_data",
    "_distributed",
    "group",
    "_torch",
    "pytorch",
    "tree",
    "__init__",
    "_callbacks",
    "huggingface",
    "lightning",
]

SOURCES = {".".join(path.relative_to(PACKAGE).with_suffix("").parts): path for path in sorted(PACKAGE.rglob("*.py"))}
TREES = {module: ast.parse(path.read_text()) for module, path in SOURCES.items()}
HOOKS = [name.removeprefix("_hooks.") for name in SOURCES if re.fullmatch(r"_hooks\.(?!hook$|__init__).*", name)]


def part(module):
    return module.partition(".")[0]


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


def test_no_subpackage_has_an_import_circle():
    left = {module: set(dependencies(module)) for module in SOURCES}
    while leaves := [module for module, needs in left.items() if not needs & left.keys()]:
        for module in leaves:
            del left[module]
    assert list(left) == []


def test_only_mesh_and_its_subclass_use_its_private_members():
    """Types are unknown here, so a mesh is any expression that ends in mesh, Mesh or current."""
    uses = [
        f"{module}: {ast.unparse(node)}"
        for module in SOURCES.keys() - {"mesh", "group"}
        for node in ast.walk(TREES[module])
        if isinstance(node, ast.Attribute) and re.search(r"([Mm]esh|current)\._[a-z]\w*$", ast.unparse(node))
    ]
    assert uses == []


def test_only_hooks_inspect_the_interpreter():
    for module, path in SOURCES.items():
        if part(module) != "_hooks":
            assert not {part(name) for name in imported(module)} & {"dis", "gc", "inspect", "signal"}, module
            assert not re.search(r"_getframe|MethodType|\.__\w+__ = ", path.read_text()), module


@pytest.mark.parametrize("name", HOOKS)
def test_each_hook_is_in_the_manual_and_is_defeated_in_its_test(name):
    assert f"\n| `{name}` |" in (PYTHON.parent / "docs" / "PYTHON-HOOKS.md").read_text()
    declared = re.findall(r"(?m)^(\w+) = Hook\(", SOURCES[f"_hooks.{name}"].read_text())
    defeated = re.findall(r"warning_of\((.*?)\)", (PYTHON / "tests" / "hooks" / f"test_{name}.py").read_text())
    assert declared and set(declared) <= set(re.findall(r"\w+", " ".join(defeated)))
