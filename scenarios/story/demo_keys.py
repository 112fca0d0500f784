"""The keys of a story, derived from its network, its seed and a name. They are not secret."""

from functools import lru_cache
from hashlib import sha256

from ledger_core import KeyPair
from scenarios.story.document import AGENTS_MAX, Story


def demo_key(story: Story, name: str) -> KeyPair:
    """Derive a key pair from a name, and from a story's network and seed; it is not secret."""
    return _key_of(f"tangleway demo key/{story.network.name}/{story.seed}/{name}")


@lru_cache(maxsize=2 * AGENTS_MAX)
def _key_of(text: str) -> KeyPair:
    return KeyPair.from_seed(sha256(text.encode()).digest())
