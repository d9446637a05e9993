"""Runs the scripts of scripts/unchanged under starling run."""

import json
import os
import pathlib
import runpy
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).parent
Hub = runpy.run_path(str(HERE.parents[1] / "benchmarks/unchanged/hub.py"))["Hub"]


def launch(folder, command, flags="--peers=2", code=0, traces=False, **variables):
    """Return the launcher's output. The command begins with the name of a script. traces allows it to fail once."""
    script, *arguments = command.split()
    if not (folder / script).exists():
        shutil.copy(HERE / "scripts/unchanged" / script, folder)
    words = ["starling", "run", "--http=", "--set=worker.restarts=0", *flags.split(), "--", sys.executable, script]
    try:
        done = subprocess.run(
            words + arguments,
            cwd=folder,
            env=os.environ | variables,
            text=True,
            capture_output=True,
            timeout=240,
            check=False,
        )
    finally:
        subprocess.run(["starling", "run", "stop"], cwd=folder, capture_output=True, check=False)
    logs = "".join(log.read_text() for log in folder.glob(".starling/logs/*"))
    assert done.returncode == code, done.stdout + done.stderr + logs
    assert "starling cannot" not in logs and (code or traces or "Traceback" not in logs), logs
    return done.stdout + done.stderr


def alone(folder, command):
    """Run a script without Starling, and return its result.json."""
    script, *arguments = command.split()
    (folder := folder / ".starling/alone").mkdir(parents=True)
    subprocess.run([sys.executable, HERE / "scripts/unchanged" / script, *arguments], cwd=folder, check=True)
    return json.loads((folder / "result.json").read_text())


def results(folder):
    """Return the result.json of each peer."""
    return [json.loads(path.read_text()) for path in sorted(folder.glob(".starling/peers/*/project/result.json"))]
