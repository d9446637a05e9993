"""Compares the models of peers with those of one machine, on many kinds of training jobs."""
