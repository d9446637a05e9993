"""Explains why the package starling is gone. The wheel installs this file as starling.py, beside the package.

Python prefers the package while it has its __init__.py. Uninstalling an overlapping distribution deletes that file, and
without this module the remaining folder would import as an empty package.
"""

import shlex
import sys

raise ImportError(
    "files of the package starling are missing, as happens when starling-ml is uninstalled after starling-mesh was "
    f"installed: run {shlex.quote(sys.executable)} -m pip install --force-reinstall --no-deps with the wheel or with "
    '"starling-mesh @ git+https://github.com/starling-ml/starling"'
)
