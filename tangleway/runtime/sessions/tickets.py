"""Tickets, with which a buyer carries the seller's memory of an offer.

A *ticket* contains a negotiation that waits for the buyer's answer, with the signed offer. The
seller attaches it to the offer and forgets both. The buyer attaches it to its acceptance or its
counter-offer. A keyed hash proves to the seller that it has written the ticket itself.

A ticket travels beside the signed frame, so journals and receipts do not contain it:
`TICKET_MARK ‖ length (2 bytes, big-endian) ‖ ticket ‖ frame`. Only a buyer that has sent
`Cfp.returns_offer` gets one, and only a seller that has sent one gets it back.
"""

import hashlib
import hmac

import msgspec

from tangleway.negotiation import Memory, Terms

TICKET_MARK = b"tangleway ticket"
"""Begins a frame with a ticket. Other frames begin with a signature, which never looks like it."""

LENGTH_SIZE = 2
"""Size of a ticket's length. [bytes]"""

TICKET_SIZE_MAX = 48 * 1_024
"""Maximum size of a ticket with its mark. Any message still fits into the same frame. [bytes]"""

PROOF_SIZE = 32
"""Size of the keyed hash at the start of a ticket. [bytes]"""


class Negotiation(msgspec.Struct, kw_only=True):
    """All that a seller knows of a dialogue before an offer is accepted."""

    memory: Memory
    frames: list[bytes] = []
    """The signed messages of both sides so far, for the journal."""
    usual_terms: Terms | None = None
    """The latest offer without the additions for this buyer, with the first offer's prices."""
    is_on_credit: bool = False
    """Whether the offer lets the buyer take a slice before it pays."""


class _Packed(msgspec.Struct, array_like=True):
    snapshot: bytes
    frames: list[bytes]
    usual_terms: Terms | None
    is_on_credit: bool


class TicketSeal:
    """Writes and reads the tickets of one seller.

    Args:
        seed: The secret of the seller's key.
    """

    def __init__(self, seed: bytes) -> None:
        self._key = hmac.digest(seed, TICKET_MARK, hashlib.sha256)

    def write(self, negotiation: Negotiation) -> bytes:
        """Return the ticket for a negotiation."""
        # The offer is the last of the frames, so the state need not repeat it.
        memory = msgspec.structs.replace(negotiation.memory, last_frame=b"", peer=b"")
        content = msgspec.msgpack.encode(
            _Packed(
                memory.encode(),
                negotiation.frames,
                negotiation.usual_terms,
                negotiation.is_on_credit,
            )
        )
        return self._proof_of(content) + content

    def read(self, ticket: bytes) -> Negotiation | None:
        """Return the negotiation in a ticket; None unless this seller has written it."""
        proof, content = ticket[:PROOF_SIZE], ticket[PROOF_SIZE:]
        if not hmac.compare_digest(proof, self._proof_of(content)):
            return None

        packed = msgspec.msgpack.decode(content, type=_Packed)
        memory = Memory.decode(packed.snapshot)
        memory.last_frame = packed.frames[-1]
        return Negotiation(
            memory=memory,
            frames=packed.frames,
            usual_terms=packed.usual_terms,
            is_on_credit=packed.is_on_credit,
        )

    def _proof_of(self, content: bytes) -> bytes:
        return hmac.digest(self._key, content, hashlib.sha256)


def attach_ticket(frame: bytes, ticket: bytes) -> bytes:
    """Return a signed frame together with a ticket; the frame itself if the ticket is empty."""
    if not ticket:
        return frame
    return TICKET_MARK + len(ticket).to_bytes(LENGTH_SIZE) + ticket + frame


def detach_ticket(received: bytes) -> tuple[bytes, bytes]:
    """Return the signed frame and the ticket, which is empty if it is missing or too large."""
    if not received.startswith(TICKET_MARK):
        return received, b""
    start = len(TICKET_MARK) + LENGTH_SIZE
    end = start + int.from_bytes(received[len(TICKET_MARK) : start])
    return received[end:], received[start:end] if end <= TICKET_SIZE_MAX else b""
