"""A peer keeps the GPU that the launcher has given to it."""

import os
import pathlib
import subprocess
import sys

import pytest
import starling

STARTUP = pathlib.Path(starling.__file__).parent / "_startup"


@pytest.mark.parametrize(("inherited", "asked", "seen"), [("1", "0", "1"), ("0", None, "1"), ("1", "", "")])
def test_a_script_cannot_take_the_gpu_of_another_peer(inherited, asked, seen):
    change = "" if asked is None else f"os.environ['CUDA_VISIBLE_DEVICES'] = {asked!r};"
    variables = {"STARLING_SOCKET": "none", "STARLING_ATTACH": "x", "STARLING_GPU": "1", "PYTHONPATH": str(STARTUP)}
    done = subprocess.run(
        [sys.executable, "-c", f"import os; {change} os.system('echo $CUDA_VISIBLE_DEVICES')"],
        env=os.environ | variables | {"CUDA_VISIBLE_DEVICES": inherited},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.strip() == seen
    assert ("ignores CUDA_VISIBLE_DEVICES=0" in done.stderr) == (seen == "1")
