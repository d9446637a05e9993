"""The folder that starling run adds to PYTHONPATH."""
