"""The cost of a large model in memory, time and checkpoints."""
