"""What the exchanges of a large model cost, and how well they average, in a run with a clock."""
