"""The benchmark of the fine-tune in the tutorial."""
