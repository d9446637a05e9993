"""The time lost to a kill and to a freeze, beside torchft and torchrun."""
