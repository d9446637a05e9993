"""Divides the batches of a trainer's periodic evaluation among the peers. Start at the module division."""
