"""Models that do not fit."""
