"""Parameter sweeps: `grid` lists the cases, `case` runs one, and `workers` distributes them."""
