"""The work that a Mesh does around the steps of a script, from joining to the final model."""
