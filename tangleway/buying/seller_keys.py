"""Follows a seller that has replaced its key.

A buyer accepts only the key that it knows under a seller's name. When the seller changes its key,
the old key announces its *successor* on the ledger (`tangleway key site`). From then on, the buyer
accepts only the successor, so a thief with the old key can no longer sell to it.
"""

from tangleway.buying.buyer import SELLER_NOTE
from tangleway.buying.sellers import KEY_DIGITS
from tangleway.runtime import Runtime
from tangleway.runtime.journal.note_kinds import NoteKind

SUCCESSOR_NOTE = NoteKind("successor/", bytes, encoding="bytes")
"""Prefix of the journal keys for successors, which a node may prune; the replaced key follows,
hexadecimal."""


async def follow_seller(
    runtime: Runtime, seller: str, *, seen: bytes | None = None, asks_node: bool = True
) -> str:
    """Return a seller's name with the digits of its new key; unchanged if it has no new key.

    Args:
        runtime: The buyer's connections and journal.
        seller: The seller's name, which may be followed by `@` and the first digits of a key.
        seen: The key in the seller's advert, in case the buyer has not bought there yet.
        asks_node: Whether to look for successors that the journal does not have yet.

    Raises:
        UnavailableError: The node is offline.
    """
    name, _, digits = seller.partition("@")
    journal = runtime.journal
    bought_from = (await journal.notes(SELLER_NOTE + name)).get(SELLER_NOTE + name)
    successors = await successor_keys(runtime)
    known = (bought_from, seen, *(successors if digits else ()))
    first = next((key for key in known if key and key.hex().startswith(digits.lower())), None)
    if first is None:
        return seller

    keys = [first]
    while (saved := successors.get(keys[-1])) and saved not in keys:
        keys.append(saved)
    for succession in await runtime.questions.successions(keys[-1]) if asks_node else ():
        await journal.note(SUCCESSOR_NOTE + keys[-1].hex(), succession.key)
        keys.append(succession.key)
    if len(keys) == 1:
        return seller

    if bought_from in keys[:-1]:
        await journal.note(SELLER_NOTE + name, keys[-1])
    return f"{name}@{keys[-1].hex()[:KEY_DIGITS]}"


async def successor_keys(runtime: Runtime) -> dict[bytes, bytes]:
    """Return the successors that a buyer has followed, by the keys that they replace."""
    notes = await runtime.journal.notes(SUCCESSOR_NOTE)
    return {bytes.fromhex(name.removeprefix(SUCCESSOR_NOTE)): key for name, key in notes.items()}
