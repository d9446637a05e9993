"""Records what it chooses at random without a seed, before and during its training."""

import json
import pathlib
import random

import numpy as np
import starling

generator = np.random.default_rng()
before = [list(set("abcdefgh")), random.random(), np.random.rand(), generator.random()]
weights = np.zeros(1, np.float32)
with starling.session({"w": weights}) as mesh:
    for _ in starling.steps(4):
        weights += 1
        mesh.step()
path = pathlib.Path("result.json")
earlier = json.loads(path.read_text()) if path.exists() else []
path.write_text(json.dumps([*earlier, {"before": before, "during": generator.random()}]))
