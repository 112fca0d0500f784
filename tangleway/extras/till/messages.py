"""The messages between cars and tills: one request, one answer, in MessagePack.

Repeating a request with the same bytes gives the same answer, so a car that has missed it asks
again. Answers name their request. In names, a request is a *question*.
"""

from hashlib import sha256
from typing import Annotated

import msgspec

from ledger_core import RefusedError
from tangleway.extra_settings.till import TOKENS_MAX

TEXT = b"tangleway token"
"""The text at the end of each token's message; it is the same for all tokens."""


class Token(msgspec.Struct, frozen=True, array_like=True):
    """Anonymous money. Its value is paid to the first account for which it is presented."""

    message: bytes
    """The signed message: its prefix, then `TEXT`."""
    signature: bytes
    """The till's signature."""
    issue: int = 0
    """The token's key epoch, see `tangleway.extras.till.key_epochs`; 0 is the till's first one."""
    is_change: bool = False
    """Whether this is a piece of change instead of a whole token."""

    @property
    def id(self) -> bytes:
        """The token's id, 16 bytes. The till recognises a spent token by it."""
        return sha256(self.message).digest()[:16]


class Purchase(msgspec.Struct, frozen=True, tag="buy"):
    """A request to sign tokens that are paid for."""

    payment: bytes
    """A signed TRANSFER of the tokens' value to the till; its digest covers all hidden messages."""
    blinded: tuple[bytes, ...]
    """The tokens to sign, hidden from the till."""
    issue: int = 0
    """The tokens' key epoch."""
    change: tuple[bytes, ...] = ()
    """The change to sign, hidden from the till."""


class Redemption(msgspec.Struct, frozen=True, tag="redeem"):
    """A request to exchange tokens for money, which is paid to an account."""

    tokens: tuple[Token, ...]
    """The tokens to spend."""
    account: Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]
    """The receiving account, 32 bytes."""


Question = Purchase | Redemption


class Signed(msgspec.Struct, frozen=True, tag="signed"):
    """The answer to a `Purchase`: the till has received the payment and signed the tokens."""

    question: bytes
    """Id of the request."""
    signatures: tuple[bytes, ...]
    """The signatures, in the order of the hidden messages; those for the change come last."""


class Paid(msgspec.Struct, frozen=True, tag="paid"):
    """The answer to a `Redemption`: the account was paid."""

    question: bytes
    """Id of the request."""
    payment: bytes
    """The TRANSFER that the ledger has accepted."""


class RequestRefused(msgspec.Struct, frozen=True, tag="refused"):
    """The answer to a request that is refused permanently. Repeating the request does not help."""

    question: bytes
    """Id of the request."""
    reason: str
    """The reason, in one sentence."""
    worthless: tuple[bytes, ...] = ()
    """Ids of tokens in the request that are worthless."""


Answer = Signed | Paid | RequestRefused


def request_id_of(frame: bytes) -> bytes:
    """Return the id of a request, as used in its answer.

    Args:
        frame: The request's message.
    """
    return sha256(frame).digest()[:16]


def digest_of(blinded: tuple[bytes, ...]) -> bytes:
    """Return the digest that a payment for tokens must contain.

    Args:
        blinded: The hidden tokens.
    """
    return sha256(b"tangleway tokens 1\n" + b"".join(blinded)).digest()


def digest_of_tokens(tokens: tuple[Token, ...]) -> bytes:
    """Return the digest of a till's payment, which names the spent tokens.

    Args:
        tokens: The spent tokens.
    """
    return sha256(b"tangleway handed in 1\n" + b"".join(each.id for each in tokens)).digest()


def read_question(frame: bytes) -> Question:
    """Decode a request.

    Raises:
        RefusedError: The request is invalid or too long.
    """
    question: Question
    try:
        question = msgspec.msgpack.decode(frame, type=Question)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise RefusedError("this is not a request to a till") from error
    tokens = (
        question.blinded + question.change if isinstance(question, Purchase) else question.tokens
    )
    if not 0 < len(set(tokens)) == len(tokens) <= TOKENS_MAX:
        raise RefusedError(
            "the request has no trip tokens, a repeated one, or too many: send 1 to"
            f" {TOKENS_MAX} different tokens"
        )
    return question
