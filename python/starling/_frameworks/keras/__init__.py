"""The parts of starling.keras."""
