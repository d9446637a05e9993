"""Print a JSON list with the reason for which an installed PyTorch cannot compute on a GPU, if any."""

from __future__ import annotations

import importlib
import importlib.util
import json


def problems() -> list[str]:
    if not importlib.util.find_spec("torch"):
        return []
    torch = importlib.import_module("torch")
    try:
        torch.ones(2, device="cuda").sum().item()  # is_available is also true for a GPU that the build is too old for
    except (AssertionError, RuntimeError) as error:
        cause = str(error).partition("\n")[0]
        return [f"PyTorch {torch.__version__} cannot use its GPUs ({cause}): install a build that fits their driver"]
    return []


if __name__ == "__main__":
    print(json.dumps(problems()))
