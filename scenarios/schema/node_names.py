"""The names of a run's nodes. A site with its own ledger needs them without a scenario."""

NODE = "node"
"""Name and role of the ledger's process."""

SECOND_NODE = "second-node"
"""Name of the second node, if there are two."""
