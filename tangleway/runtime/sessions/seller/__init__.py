"""A seller's sessions.

An agent implements `interface`, and runs `main_loop`. The `dispatcher` passes each message to its
`sale`, which uses the other modules.
"""
