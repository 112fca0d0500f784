"""The transcript of a dialogue from both sides' journals, with each message once."""

from scenarios.reporting.books import JournalPage
from scenarios.reporting.picture import TranscriptLine
from scenarios.reporting.words import body_words
from tangleway.negotiation import ForeignVersionError, FrameError, unseal
from tangleway.runtime import JournalMessage

LINES_MAX = 400
"""Maximum number of messages in a transcript. Of a longer one, the middle is left out: faults are
usually near the beginning or the end."""

OTHER = {"buyer": "seller", "seller": "buyer"}

Key = tuple[str, int]
"""A message's sender and number."""


def transcript(pages: tuple[JournalPage, ...]) -> tuple[TranscriptLine, ...]:
    """Return a dialogue's messages in order, merged from the journals of buyer and seller.

    A message that is in both journals appears once.

    Args:
        pages: The dialogue from the buyer's journal, the seller's, or both.
    """
    found: dict[Key, JournalMessage] = {}
    keys_by_role: dict[str, list[Key]] = {}
    for page in pages:
        own = page.entry.role
        keys = keys_by_role.setdefault(own, [])
        for message in page.messages:
            key = (own if message.way == "sent" else OTHER.get(own, own), message.number)
            found.setdefault(key, message)
            keys.append(key)

    order = _merge_keys(keys_by_role.get("buyer", []), keys_by_role.get("seller", []))
    known = {role: frozenset(keys) for role, keys in keys_by_role.items()}
    lines = [_transcript_line(key, found[key], known) for key in order]
    if len(lines) > LINES_MAX:
        half = LINES_MAX // 2
        lines = [*lines[:half], *lines[-half:]]
    return tuple(lines)


def _merge_keys(first: list[Key], second: list[Key]) -> list[Key]:
    """Merge two lists of keys.

    A key that only the second list has is inserted after the key that precedes it in that list.
    """
    order = list(first)
    known = set(first)
    behind: Key | None = None
    for key in second:
        if key not in known:
            order.insert(0 if behind is None else order.index(behind) + 1, key)
            known.add(key)
        behind = key
    return order


def _transcript_line(
    key: Key, message: JournalMessage, known: dict[str, frozenset[Key]]
) -> TranscriptLine:
    sender, number = key
    try:
        content = body_words(unseal(message.frame).body)
    except (FrameError, ForeignVersionError) as error:
        content = f"not readable: {error}"
    return TranscriptLine(
        sender=sender,
        number=number,
        name=message.performative,
        words=content,
        sent=key in known.get(sender, ()),
        heard=key in known.get(OTHER.get(sender, ""), ()),
    )
