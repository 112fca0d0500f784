"""Other systems that do the same work, on the same machine, in the same runs.

*The same work*: a payment between two of 1,024 accounts, given as a signed record of 256 bytes. The
system verifies the signature (unless stated otherwise) and the payer's balance and sequence number,
updates both accounts, stores the record under its id, and answers when all of it is durable. A
peer's description says what it cannot do, or does in memory only.

- `contract`: the interface of a peer; `payments`: the records that all of them get.
- `postgresql`, `sqlite`, `redis`, `anvil`: the peers, each used only if installed.
- `comparing`: one run after the other, together with our own node.
"""

from tangleway.lab.benchmarks.peers.comparing import run
from tangleway.lab.benchmarks.peers.contract import AbsentError, Paying, PeerSystem
from tangleway.lab.benchmarks.peers.postgresql import SignedPostgresql

__all__ = ["AbsentError", "Paying", "PeerSystem", "SignedPostgresql", "run"]
