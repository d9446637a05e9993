"""Lets a script pass values to its test."""

import json


def show(name, value):
    """Print a line in one piece, because the agent writes to the same file."""
    print(f"\n{name} {json.dumps(value)}\n", end="", flush=True)
