"""Packs built programs into wheels and archives, and lists their checksums: release.py FOLDER SYSTEM/ARCH...

Each program is in FOLDER/SYSTEM-ARCH, and the results go to FOLDER. Equal inputs give equal bytes.
"""

from __future__ import annotations

import gzip
import hashlib
import io
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile

from hatchling.builders.wheel import WheelBuilder

ROOT = pathlib.Path(__file__).resolve().parents[2]
TIME = 1580601600  # of all files, as in the wheels
NOTICE = re.compile(r"(?i)((un)?licen[cs]e|copying|notice)(?!.*\.go$)")


def write_tar(path: pathlib.Path, files: dict[pathlib.Path, int]) -> None:
    """Write files with their modes."""
    with (
        gzip.GzipFile(path, "wb", compresslevel=6, mtime=TIME) as packed,
        tarfile.TarFile(fileobj=packed, mode="w") as tar,
    ):
        for file, mode in files.items():
            entry = tarfile.TarInfo(file.name)
            entry.size, entry.mode, entry.mtime = file.stat().st_size, mode, TIME
            tar.addfile(entry, io.BytesIO(file.read_bytes()))


def write_zip(path: pathlib.Path, files: list[pathlib.Path]) -> None:
    with zipfile.ZipFile(path, "w") as archive:
        for file in files:
            archive.writestr(zipfile.ZipInfo(file.name), file.read_bytes(), zipfile.ZIP_DEFLATED)


def write_notices(path: pathlib.Path, target: str) -> None:
    """Collect the licences of Go and of the modules in the program for a target, which ask to accompany it."""
    system, _, arch = target.partition("-")
    env = {**os.environ, "GOOS": system, "GOARCH": arch, "CGO_ENABLED": "0"}

    def go(*arguments: str) -> str:
        return subprocess.run(
            ["go", *arguments], cwd=ROOT, env=env, check=True, stdout=subprocess.PIPE, text=True
        ).stdout

    each = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}\n{{end}}{{end}}"
    folders = dict(
        line.split(" ", 1) for line in go("list", "-deps", "-f", each, "./cmd/starling").splitlines() if line
    )
    folders["Go"] = go("env", "GOROOT").strip()
    folders["uPlot"] = str(ROOT / "observe/dashboard/web/uplot")
    with path.open("w", encoding="utf-8") as out:
        for name, folder in sorted(folders.items()):
            files = sorted(f for f in pathlib.Path(folder).iterdir() if f.is_file() and NOTICE.match(f.name))
            if not files:
                sys.exit(f"{folder} has no licence file: add the terms of {name} to scripts/wheel/release.py")
            for file in files:
                out.write(f"==== {name}: {file.name}\n\n{file.read_text(encoding='utf-8', errors='replace')}\n")


def pack(folder: pathlib.Path, target: str) -> list[pathlib.Path]:
    """Write the archive for a target such as linux-amd64, and its wheel unless it is Windows."""
    builder = WheelBuilder(str(ROOT))
    name = f"starling-{builder.metadata.version}-{target}"
    notices = folder / target / "NOTICES"
    write_notices(notices, target)
    if target.startswith("windows"):  # Python has no Unix sockets there
        write_zip(folder / f"{name}.zip", [folder / target / "starling.exe", ROOT / "LICENSE", notices])
        return [folder / f"{name}.zip"]
    program = folder / target / "starling"
    programs = {program: 0o755}
    for other in sorted(set(folder.glob("linux-*/starling")) - {program}):  # for the hosts of starling run
        programs[shutil.copyfile(other, program.with_name(f"starling-{other.parent.name}"))] = 0o755
    os.environ["STARLING_WHEEL_AGENT"] = str(program)
    (wheel,) = builder.build(directory=str(folder), versions=["standard"])
    write_tar(folder / f"{name}.tar.gz", {**programs, ROOT / "LICENSE": 0o644, notices: 0o644})
    return [folder / f"{name}.tar.gz", pathlib.Path(wheel)]


def main(folder: pathlib.Path, systems: list[str]) -> None:
    for pattern in "starling_mesh-*.whl", "starling-*.tar.gz", "starling-*.zip", "SHA256SUMS":  # of an earlier build
        for file in folder.glob(pattern):
            file.unlink()
    files = sorted(file for system in systems for file in pack(folder, system.replace("/", "-")))
    sums = "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)
    (folder / "SHA256SUMS").write_text(sums)
    print(*(file.name for file in files), "SHA256SUMS", sep="\n")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    main(pathlib.Path(sys.argv[1]).resolve(), sys.argv[2:])
