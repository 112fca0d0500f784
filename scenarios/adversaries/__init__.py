"""Adversaries: agents that cheat, for scenarios and tests. The product never imports them.

Each adversary is an honest agent in which one part cheats: its wallet, its connection to the node,
or its messages (`tampering`). So they test how honest partners react, and that honest partners lose
nothing. `scenarios.schema.behaviours` lists them; `meddles` has no partner and attacks every
socket.

- cars: `double_spends`, `stops_paying`, `replays_vouchers`, `floods_calls`, `charges_on_many_keys`;
- chargers: `over_reads`, `forges_bills`, `keeps_holds`;
- gates: `denies_payment`;
- the node and its validators: `false_node`, `lying_validator`.
"""
