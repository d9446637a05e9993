"""One process of the benchmark: python3 -m benchmarks.speedup.process TRIAL_AS_JSON IMAGES RESULT_FOLDER [PEER]"""

import importlib
import sys

from benchmarks.speedup.priority import when_idle

if __name__ == "__main__":
    # The import of PyTorch must not delay the peers that already train, so it precedes that of the loops.
    when_idle(lambda: importlib.import_module("torch"))
    from benchmarks.speedup.loops import main

    main(*sys.argv[1:])
