"""Import the named modules of the package. Only a missing third-party library is no error."""

import importlib
import sys

for name in sys.argv[1:]:
    try:
        importlib.import_module(f"starling.{name}")
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] == "starling":
            raise
