"""The command `tangleway`: its verbs, one-sentence error messages, and exit codes.

Each verb is a function, in a module with the verb's name: `ledger prune` is in `ledger.prune`. If
several verbs share a module, `command` says which.

A verb parses its arguments, calls `tangleway.operations` or another package, and prints the result.
"""

__all__: list[str] = []
