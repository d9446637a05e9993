"""Keeps PyTorch's optimizers right while the agent averages the parameters. Start at the module exchange."""
