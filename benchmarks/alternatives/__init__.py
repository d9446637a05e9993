"""Starling beside DistributedDataParallel and hivemind."""
