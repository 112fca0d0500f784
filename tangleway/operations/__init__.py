"""What commands do with sites, networks and machines, apart from their arguments and results.

- `backups` makes and restores backups.
- `folders` finds and reads the files of sites, networks and cards.
- `machines` runs a town on three machines: etcd, Patroni, the ledger's head and the replicas.
- `networks` founds and joins a network, and watches its sellers.
- `processes` starts the processes of a site or a ledger, and restarts them.
- `sites` checks a site's settings, and prepares its data folder.

These names are inner ones, and may change in any release.
"""

__all__: list[str] = []
