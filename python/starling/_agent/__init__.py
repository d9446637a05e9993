"""The formats in which tensors and saved state pass between a script and its agent."""
