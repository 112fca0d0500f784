"""The keys of a scenario, derived from its network, its seed and a name. They are not secret."""

from functools import lru_cache
from hashlib import sha256

from ledger_core import KeyPair
from scenarios.schema.document import AGENTS_MAX, Scenario


def demo_key(scenario: Scenario, name: str) -> KeyPair:
    """Derive a key pair from a name, and from a scenario's network and seed; it is not secret."""
    return _key_of(f"tangleway demo key/{scenario.network.name}/{scenario.seed}/{name}")


@lru_cache(maxsize=2 * AGENTS_MAX)
def _key_of(text: str) -> KeyPair:
    return KeyPair.from_seed(sha256(text.encode()).digest())
