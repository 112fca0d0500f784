"""The dialogue between a buyer and a seller: its messages, its rules, and its result.

Everything is computed from arguments: nothing here opens a socket or a file, or reads a clock.

Each purchase is one *dialogue* between a buyer and a seller. The modules:

- **messages**: `messages` (one struct for each performative, and the signed envelope around it);
- **the reasons**: `endings` (the facts that an end reports) and `received_reasons`; decisions
  depend on codes, never on sentences;
- **the agreement**: `services` (a description of each), `terms` with a `Tariff`, and `rates`
  (tariffs that depend on the time of day); a seller's other answers are in `results`;
- **the delivery**: `bill` (meter readings, when to trust them, and the chunks of a bill);
- **the risk**: `exposure` (how much a buyer pays in advance, and a seller delivers unpaid);
- **the payment**: `vouchers` (checks whether a signed record matches the agreement, and proves a
  buyer's cheating), `session_receipts` (the proof of what was agreed, billed and paid);
- **the states**: the six `states`, and the finer `state_names` that journals and exports show;
- **the two sides**: `buyer` and `seller`, each a `dialogue` with a table of transitions, and a
  `memory` that survives a crash; their methods return `commands`, which the agent carries out.

Naming: a method named by a participle (`quoted`, `metered`, `held`) tells the dialogue what has
happened; one named by a verb (`accept`, `stop`) makes it send a message. Every method is
deterministic and takes the current `Instant` as an argument. It either follows the table or raises
an error and changes nothing.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
