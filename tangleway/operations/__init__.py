"""What commands do with sites, networks and machines, apart from their arguments and results.

- `backups` makes and restores backups. Start at `making` and `restoring`.
- `folders` finds and reads the files of sites, networks and cards. Start at `program_files`.
- `machines` runs a town on three machines: etcd, Patroni, the ledger's head and the replicas.
  Start at `machine_runner`; `head_keeper` decides when `replica_copy` replaces a replica.
- `networks` founds and joins a network, and watches its sellers. Start at `new` and `joining`.
- `processes` starts the processes of a site or a ledger, and restarts them. `site_runner` starts
  them in order, and `part_runner` restarts any that dies.
- `sites` checks a site's settings, and prepares its data folder. Start at `seller_kinds`,
  `site_file` and `preparing`.

These names are inner ones, and may change in any release.
"""

__all__: list[str] = []
