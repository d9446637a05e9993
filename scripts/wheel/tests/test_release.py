"""The files of make release, and the source distribution."""

import os
import re
import shutil
import sys
import tarfile
import zipfile

import pytest
import tomllib
from conftest import ROOT, SYSTEMS, pack, run

LINUX = "manylinux2014_{0}.manylinux_2_17_{0}.musllinux_1_1_{0}"
TAGS = {
    "linux/amd64": LINUX.format("x86_64"),
    "linux/arm64": LINUX.format("aarch64"),
    "darwin/amd64": r"macosx_1[2-9]_0_x86_64",  # the version depends on that of Go
    "darwin/arm64": r"macosx_1[2-9]_0_arm64",
}


def system_of(program, folder):
    """Return the system that Go has recorded in a program."""
    (folder / "program").write_bytes(program)
    (folder / "program").chmod(0o755)
    found = dict(re.findall(r"(GOOS|GOARCH)=(\w+)", run("go", "version", "-m", folder / "program")))
    return f"{found['GOOS']}/{found['GOARCH']}"


def agents_beside(system):
    others = set() if "windows" in system else {"linux/amd64", "linux/arm64"} - {system}
    return {"starling-" + other.replace("/", "-"): other for other in others}


@pytest.mark.parametrize("system", TAGS)
def test_a_wheel_has_the_program_that_its_tag_names(release, system, tmp_path):
    (path,) = (
        p for p in release.iterdir() if re.fullmatch(rf"starling_mesh-[\d.]+-py3-none-{TAGS[system]}.whl", p.name)
    )
    prefix, platforms = path.stem.split("-py3-none-")
    with zipfile.ZipFile(path) as wheel:
        program = wheel.getinfo(f"{prefix}.data/scripts/starling")
        assert program.external_attr >> 16 == 0o100755
        assert system_of(wheel.read(program), tmp_path) == system
        for name, other in agents_beside(system).items():
            assert system_of(wheel.read(f"{prefix}.data/scripts/{name}"), tmp_path) == other
        tags = re.findall(r"Tag: py3-none-(.*)", wheel.read(f"{prefix}.dist-info/WHEEL").decode())
        assert tags == platforms.split(".")
        assert b"==== Go: LICENSE" in wheel.read(f"{prefix}.dist-info/extra_metadata/NOTICES")
        package = ROOT / "python" / "starling"
        sources = {str(p.relative_to(package.parent)) for p in [*package.rglob("*.py"), package / "py.typed"]}
        assert {name for name in wheel.namelist() if name.startswith("starling/")} == sources


@pytest.mark.parametrize("system", SYSTEMS)
def test_an_archive_has_the_program_and_the_licence(release, system, tmp_path):
    (path,) = release.glob(f"starling-*-{system.replace('/', '-')}.*")
    shutil.unpack_archive(path, tmp_path)
    program = tmp_path / ("starling.exe" if "windows" in system else "starling")
    assert {file.name for file in tmp_path.iterdir()} == {program.name, "LICENSE", "NOTICES", *agents_beside(system)}
    for part in "Go", "uPlot", "github.com/libp2p/go-libp2p":
        assert f"==== {part}: LICENSE" in (tmp_path / "NOTICES").read_text()
    assert "windows" in system or os.access(program, os.X_OK)
    assert system_of(program.read_bytes(), tmp_path) == system


def test_checksums_cover_every_file_and_repeat(release, tmp_path):
    assert run("sha256sum", "--check", "SHA256SUMS", cwd=release).count(": OK") == len(SYSTEMS) + len(TAGS)
    again = shutil.copytree(release, tmp_path / "again", copy_function=shutil.copy)  # with other file times
    (again / "starling_mesh-0.0.1-py3-none-any.whl").touch()
    pack(again, *SYSTEMS)
    assert (again / "SHA256SUMS").read_text() == (release / "SHA256SUMS").read_text()
    assert len(list(again.glob("*.whl"))) == len(TAGS)


def test_a_program_that_needs_the_c_library_is_not_released(tmp_path):
    (tmp_path / "linux-amd64").mkdir()
    shutil.copy(shutil.which("git"), tmp_path / "linux-amd64" / "starling")
    assert "build it with CGO_ENABLED=0" in pack(tmp_path, "linux/amd64", fails=True)


def test_the_source_distribution_has_what_a_build_reads(repository, tmp_path):
    run(sys.executable, "-m", "hatchling", "build", "-t", "sdist", "-d", tmp_path, cwd=repository)
    with tarfile.open(next(tmp_path.glob("*.tar.gz"))) as sdist:
        names = {name.partition("/")[2] for name in sdist.getnames()}
    each = "".join(f"{{{{range .{kind}Files}}}}{{{{$.Dir}}}}/{{{{.}}}}\n{{{{end}}}}" for kind in ("Go", "S", "Embed"))
    read = run("go", "list", "-deps", "-f", each, "./cmd/starling", cwd=repository).splitlines()
    ours = {os.path.relpath(path, repository) for path in read if path.startswith(str(repository))}
    assert "cmd/starling/main.go" in ours
    assert {*ours, "go.mod", "go.sum", "scripts/wheel/hook.py", "scripts/wheel/damaged.py"} - names == set()


def test_both_distributions_have_the_same_metadata():
    both, alone = (tomllib.loads((f / "pyproject.toml").read_text())["project"] for f in (ROOT, ROOT / "python"))
    for key in "name", "description", "readme":
        del both[key], alone[key]
    assert both == alone
