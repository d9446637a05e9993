"""How much sooner several peers finish than one machine."""
