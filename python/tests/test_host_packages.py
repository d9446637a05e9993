"""starling run --install takes each package from where the project's own tool would."""

import os
import pathlib
import subprocess
import venv
import zipfile

import pytest

INSTALL = pathlib.Path(__file__).parents[2] / "cmd/starling/internal/launcher/host/install.py"
PROJECT = 'name = "job"\nversion = "1"\ndependencies = ["fast", "plain"]\n'
SOURCE = """[tool.uv]
sources = {fast = {index = "second"}}
index = [{name = "second", url = "SECOND", explicit = true}]
"""


def publish(index, *releases):
    for release in releases:
        name, version = release.split("-")
        wheel = index / name / f"{release}-py3-none-any.whl"
        wheel.parent.mkdir(parents=True, exist_ok=True)
        with zipfile.ZipFile(wheel, "w") as archive:
            archive.writestr(
                f"{release}.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}"
            )
            archive.writestr(f"{release}.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
            archive.writestr(f"{release}.dist-info/RECORD", "")
        with (wheel.parent / "index.html").open("a") as page:
            page.write(f'<a href="{wheel.name}">wheel</a>')
    return index.as_uri()


@pytest.mark.parametrize(
    ("files", "wanted"),
    [
        ({"pyproject.toml": "[project]\n" + PROJECT + SOURCE}, "fast-2+gpu numpy-2 plain-2"),
        ({"requirements.txt": "--extra-index-url SECOND\nfast\nplain"}, "fast-2+gpu numpy-2 plain-2"),
        (
            {"pyproject.toml": "[project]\n" + PROJECT, "poetry.lock": 'package = [{name = "plain", version = "1"}]'},
            "fast-2 numpy-2 plain-1",
        ),
    ],
)
def test_sources_and_lock_files(tmp_path, files, wanted):
    uv = pathlib.Path(pytest.importorskip("uv").find_uv_bin())
    first = publish(tmp_path / "first", "fast-2", "plain-1", "plain-2", "numpy-2")
    second = publish(tmp_path / "second", "fast-2+gpu", "plain-1")
    project = tmp_path / "project"
    project.mkdir()
    for name, text in files.items():
        (project / name).write_text(text.replace("SECOND", second))
    venv.create(tmp_path / "host", symlinks=True)
    variables = {"PATH": f"{uv.parent}:{os.defpath}", "HOME": tmp_path, "UV_DEFAULT_INDEX": first, "UV_OFFLINE": "1"}
    subprocess.run([tmp_path / "host/bin/python", INSTALL, tmp_path / "env"], cwd=project, env=variables, check=True)
    assert sorted(each.stem for each in tmp_path.glob("env/lib/*/*/*.dist-info")) == wanted.split()
    assert set(os.listdir(project)) == set(files)
