"""Everything that a run leaves behind, the invariants checked on it, and the result."""
