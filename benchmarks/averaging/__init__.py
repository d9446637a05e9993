"""Averaging on slow links, beside hivemind and DDP with PowerSGD."""
