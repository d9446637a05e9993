"""The run's position and the gain, and what a step reports to move them. Start at the module clock."""
