"""Shares the batches of an unedited loop over a DataLoader, whose loss the user has declared with starling run --loss.

The script takes all its steps. Each batch holds only this peer's rows, and the gradients are summed when the script
first uses one. Nothing here reads the script's source or searches its objects.
"""
