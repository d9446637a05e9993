"""Shares the steps of a loop by dividing the calls of its model. Start at divider.py.

Every peer runs the script on the whole batch, with the same random numbers. Each computes some rows of a call, and all
get the whole output, so the script's loss and counters are those of one machine. Each peer then propagates its own rows
back, and the gradients are summed when the script first uses one.
"""
