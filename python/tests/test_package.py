"""What an index shows of the package."""

from __future__ import annotations

import pathlib
import re


def test_links_lead_somewhere_from_an_index() -> None:
    readme = (pathlib.Path(__file__).parents[1] / "README.md").read_text()
    links = re.findall(r"\]\((.+?)\)", readme)
    assert links
    assert [link for link in links if not link.startswith("https://")] == []


def test_nothing_asks_an_index_for_the_names_of_other_projects() -> None:
    root = pathlib.Path(__file__).parents[2]
    patterns = "*.md", "docs/**/*.md", "python/*.md", "python/starling/**/*.py", "cmd/**/*.go", "internal/**/*.go"
    files = [file for pattern in patterns for file in root.glob(pattern) if not file.name.endswith("_test.go")]
    bare = re.compile(r"""pip3? install (-\S+ )*["']?starling(-ml)?(?![-\w]|(\[\S*\])? @)""")
    assert bare.search('pip install -U "starling-ml[trl]"')
    assert [str(file) for file in files if bare.search(file.read_text())] == []
