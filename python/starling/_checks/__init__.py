"""Finds out whether a script changes its model, and takes the checksums of its data that agents compare."""
