"""The time that sharing a batch adds to a step."""
