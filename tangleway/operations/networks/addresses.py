"""Reads addresses and public keys from the command line."""

from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from ledger_core import InputError, KeyFormatError, KeyPair
from tangleway.basics.terminal_lines import remark

KEY_SIZE = 32
"""Size of a public key. [bytes]"""


class NodeAddress(NamedTuple):
    """The address and key of a node."""

    endpoint: str
    """The node's address for requests."""
    key: bytes
    """The node's public key, 32 bytes."""
    policy_file: Path | None = None
    """The policy whose quorum may replace the node; None if commands stay with this node."""
    reader: KeyPair | None = None
    """The key with which a command connects, which decides what a private ledger shows it."""
    receipts: Path | None = None
    """The folder of a card's receipts; a command refuses a ledger that lacks the latest one."""

    def asked_by(self, reader: KeyPair | None) -> "NodeAddress":
        return self._replace(reader=reader)

    def current(self) -> "NodeAddress":
        """Return the node that has taken over, if a program has followed it here; else this one."""
        from tangleway.node.operators import NetworkFollower

        try:
            follower = NetworkFollower(self.policy_file) if self.policy_file else None
        except InputError:  # A backup must also work with a missing or damaged policy.
            return self
        if follower is None:
            return self
        if follower.successor is None:
            return self._replace(endpoint=follower.with_all_machines(self.endpoint))
        return self._replace(endpoint=follower.successor.node, key=follower.policy.log.public_key)


def node_address(endpoint: str, key: str, *, option: str = "--node-key") -> NodeAddress:
    """Return a node's address and key from two options.

    Args:
        endpoint: The node's address, such as ``tcp://127.0.0.1:5600``.
        key: The node's public key, 64 hexadecimal digits.
        option: The option that gave the key, for the error message.

    Raises:
        KeyFormatError: The key is not valid.
    """
    return NodeAddress(endpoint, public_key(key, option=option))


def public_key(text: str, *, option: str) -> bytes:
    """Return a public key from hexadecimal digits.

    Args:
        text: The digits.
        option: The option that gave them, for the error message.

    Raises:
        KeyFormatError: They are not 64 hexadecimal digits.
    """
    try:
        key = bytes.fromhex(text)
    except ValueError:
        key = b""
    if len(key) != KEY_SIZE:
        digits = 2 * KEY_SIZE
        raise KeyFormatError(f"{option} needs a public key of {digits} hexadecimal digits")
    return key


def check_broker_address(url: str, *, given: str) -> None:
    """Refuse an invalid broker address; the error message does not contain the address's password.

    Args:
        given: The option or environment variable that contains the address, for the error message.

    Raises:
        InputError: The text is not a broker's address.
    """
    from tangleway.runtime import BrokerSettings  # the dashboard starts faster without it

    try:
        BrokerSettings(url=url)
    except ValueError as error:
        raise InputError(f"{given}: {error}") from error
    if given.startswith("--"):
        warn_of_password(url, given=given)


def warn_of_password(url: str, *, given: str) -> None:
    """Warn if an address contains a password, because other users can see it.

    Args:
        url: The address.
        given: The option with the address.
    """
    if urlsplit(url).password:
        remark(
            f"tangleway: WARNING: everybody on this machine can read the password in {given}"
            " while this runs: write it into a file, and use"
            " mqtt://user@host?password_file=FILE here"
        )
