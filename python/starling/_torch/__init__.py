"""Describes PyTorch modules to the agent, and connects PyTorch optimizers to a mesh."""
