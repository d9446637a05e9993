"""The example pretrained.py, alone and on two peers."""
