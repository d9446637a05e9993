"""Saves and restores state that a script has not registered. Start at the module unregistered."""
