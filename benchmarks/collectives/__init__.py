"""The time of DDP, PowerSGD and DiLoCo on shaped links."""
