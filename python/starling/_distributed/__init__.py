"""Lets the ranks of a process group act as one peer. Module group has their Mesh."""
