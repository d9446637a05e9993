"""Marks the times of the last start, the last import and the first step of a run in a folder: timed.py FOLDER"""

import sys
from pathlib import Path


def main(marks):
    (marks / "started").touch()
    import numpy as np
    import starling

    (marks / "loaded").touch()
    with starling.session({"w": np.zeros(8, np.float32)}) as mesh:
        for _ in starling.steps(20):
            (marks / "stepped").open("a").close()
            mesh.step()


main(Path(sys.argv[1]))
