"""The option `--as`, which names the key with which a command reads a private ledger."""

from pathlib import Path
from typing import Annotated

from typer import Option

from ledger_core import KeyPair
from tangleway.settings import read_key

Reader = Annotated[
    Path | None,
    Option(
        "--as", metavar="FILE", help="For a private ledger: the card or key file that may read."
    ),
]


def reader_key(file: Path | None) -> KeyPair | None:
    """Return the key in a card file or key file."""
    if file is None:
        return None
    if file.suffix != ".toml":
        return read_key(file)
    from tangleway.buying import read_card  # A receipt is checked faster without it.

    return read_card(file).key_pair
