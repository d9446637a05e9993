"""The time and the memory in which a restarted peer takes the state of another."""
