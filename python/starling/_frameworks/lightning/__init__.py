"""The parts of starling.lightning."""
