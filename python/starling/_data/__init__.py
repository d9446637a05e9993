"""Gives each peer its own samples: shards of a data set, and the order of data loaders."""
