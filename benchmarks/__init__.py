"""Benchmarks of Starling. Run one from the root of the clone: python3 -m benchmarks.NAME --help

They measure the clone's Python package, so it does not have to be installed.
"""

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]

sys.path.insert(0, str(ROOT / "python"))
