"""Installs each tool into an environment of its own. PyTorch comes from conda-forge, whose builds need no CUDA."""

from __future__ import annotations

import os
import shutil
import subprocess
import zlib
from pathlib import Path
from typing import NamedTuple

CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "starling-ci", "tools")
CURRENT = "python=3.13 pytorch-cpu=2.14"
WITH_MEDIA = "python=3.13 pytorch-cpu=2.10 torchvision torchaudio"
# The tools pin builds of these for GPUs or displays, or for an older Python.
EXCLUDED = "torch torchvision torchaudio triton xformers liger-kernel flash-attn opencv-python zstandard"
TRAINER = "transformers==5.27.* accelerate==1.16.* datasets==5.2.* peft==0.22.*"


class Environment(NamedTuple):
    """The packages of conda-forge and of PyPI. The first of PyPI is the tool."""

    pypi: str
    conda: str = CURRENT

    @property
    def folder(self) -> Path:
        return CACHE / f"{self.tool}-{zlib.crc32(repr(tuple(self)).encode())}"

    @property
    def tool(self) -> str:
        return self.pypi.partition("==")[0]

    def version(self) -> str:
        """Return the installed version of the tool."""
        (record,) = self.folder.glob(f"lib/python3.[0-9][0-9]/site-packages/{self.tool.replace('-', '_')}-*.dist-info")
        return record.stem.partition("-")[2]

    def install(self) -> None:
        """Create the environment, unless it exists."""
        if (self.folder / "installed").exists():
            return
        shutil.rmtree(self.folder, ignore_errors=True)
        create = ["micromamba", "create", "-qy", "--override-channels", "-c", "conda-forge", "-p", str(self.folder)]
        subprocess.run([*create, "uv", *self.conda.split()], check=True)
        excluded = self.folder / "excluded.txt"
        excluded.write_text("\n".join(EXCLUDED.split()))
        add = [str(self.folder / "bin/uv"), "pip", "install", "-q", "-p", str(self.folder / "bin/python")]
        subprocess.run([*add, "--excludes", str(excluded), *self.pypi.split()], check=True)
        (self.folder / "installed").touch()


TRL = Environment(f"trl==1.20.* deepspeed==0.20.* {TRAINER}")
AXOLOTL = Environment("axolotl==0.21.*", f"{CURRENT} zstandard")
LLAMAFACTORY = Environment("llamafactory==0.9.*", WITH_MEDIA)
SWIFT = Environment("ms-swift==4.6.*")
UNSLOTH = Environment("unsloth==2026.10.*", WITH_MEDIA)
ULTRALYTICS = Environment("ultralytics==8.* opencv-python-headless", WITH_MEDIA)
DIFFUSERS = Environment("diffusers==0.* accelerate==1.16.*")
