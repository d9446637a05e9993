"""Attaches a plain PyTorch loop that has no edits, and shares its steps by dividing its calls. Start at loop.py."""
