"""Shares each batch with other peers, by summing their gradients. Start at sharing.py. It imports PyTorch."""
