"""The benchmark of a typical fine-tune."""
