"""The errors of tokens."""

from ledger_core import RefusedError


class ForgedTokenError(RefusedError):
    """A token, or a request for one, is invalid."""


class SpentTokenError(RefusedError):
    """Tokens are worthless: they were spent before, or have expired.

    Args:
        sentence: The reason.
        tokens: Their ids.
    """

    def __init__(self, sentence: str, tokens: tuple[bytes, ...] = ()) -> None:
        super().__init__(sentence)
        self.tokens = tokens
