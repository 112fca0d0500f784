"""The format of scenarios: their tables, agents, behaviours, and keys."""
