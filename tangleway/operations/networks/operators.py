"""The addresses of a network's operators: their options, and the invitation that lists them."""

import re
import secrets
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote, urlsplit

import msgspec

from ledger_core import KeyFormatError, KeyPair, VerifierKey, validator_key
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, FileTooLargeError, read_file
from tangleway.node import NodeSettings, read_genesis, read_policy
from tangleway.node.cosigning import policy_settings
from tangleway.node.operators import Invitation, with_login
from tangleway.node.protocol import OperatorAddress
from tangleway.operations.folders.network_folder import POLICY, KnownNetwork, usual_broker
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.networks.addresses import check_broker_address
from tangleway.runtime import BrokerSettings
from tangleway.settings import SettingsError, load, text_of

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,63}")
"""Names that are valid as a folder on every system, and as a signer in a policy."""

HOST = re.compile(r"[A-Za-z0-9._-]{1,200}|\[[0-9A-Fa-f:.]+\]")

NODE = "node"
"""The node's folder; no validator can have this name."""

PORT_MAX = 65_532
"""The highest port of a node: events, broker and changes use the next three."""

VALIDATOR_PORT = 5610
"""The port of a validator's future node. It differs from a founder's, for trials on one machine."""


class NewValidator(NamedTuple):
    """The value of an option `--validator`."""

    key: VerifierKey
    key_pair: KeyPair | None = None
    """Its secret key, if that was made here."""
    address: OperatorAddress | None = None

    @classmethod
    def parse(cls, given: str) -> "NewValidator":
        """Read a name, a key, `KEY@HOST:PORT`, or a file with one of the last two."""
        if NAME.fullmatch(given):
            pair = KeyPair.generate()
            return cls(validator_key(given, pair.public_key), pair)
        try:
            text = text_of(read_file(Path(given), SETTINGS_BYTES_MAX))
        except (FileTooLargeError, UnicodeError) as error:
            raise SettingsError(f"{given}: {getattr(error, 'strerror', error)}") from error
        except (OSError, ValueError):
            text = given
        placed = re.fullmatch(r"(.+)@(.+):([0-9]{1,5})", text.strip())
        try:
            key = VerifierKey.parse(placed[1] if placed else text.strip())
        except KeyFormatError:  # Its message could quote a file with a secret key.
            raise SettingsError(
                f"{given!r} is neither a name nor a validator's key: give the line or the file"
                " NAME.pub from tangleway ledger key NAME"
            ) from None
        return cls(key, None, operator_at(key.name, placed[2], int(placed[3])) if placed else None)


def check_name(name: str) -> None:
    if not NAME.fullmatch(name):
        raise SettingsError(f"{name!r} is not a valid name: use letters, digits and dashes")


def operator_at(name: str, host: str, port: int) -> OperatorAddress:
    """Return the usual addresses of an operator whose node has a host and a port."""
    if not HOST.fullmatch(host) or not 0 < port <= PORT_MAX:
        raise SettingsError(
            f"{host}:{port} is no address for a node: give a machine's name or IP address, and a"
            f" port up to {PORT_MAX}"
        )
    return OperatorAddress(
        name=name,
        node=f"tcp://{host}:{port}",
        broker=f"mqtt://{host}:{port + 2}",
        changes=f"tcp://{host}:{port + 3}",
    )


def listening_at(address: str, *, port_offset: int = 0) -> str:
    """Return where a node must listen to be reached at an address."""
    place = urlsplit(address)
    interface = "[::]" if "[" in address else "*"
    interface = "127.0.0.1" if place.hostname in {"127.0.0.1", "localhost"} else interface
    return f"tcp://{interface}:{(place.port or 0) + port_offset}"


def with_broker(operator: OperatorAddress, own: str | None, *, login_of: str) -> OperatorAddress:
    """Return an operator with the broker of `--broker`, if any, and with the network's password."""
    if own is not None:
        check_broker_address(own, given="--broker")
        operator = msgspec.structs.replace(operator, broker=own)
        if "password_file=" in urlsplit(own).query:  # Members do not have the founder's file.
            given = BrokerSettings(url=own)
            if not given.user:
                raise SettingsError(
                    "--broker needs a user: write mqtt://USER@HOST?password_file=FILE"
                )
            return with_login(operator, of=new_login(given.user, given.password))
    return operator if own and "@" in own else with_login(operator, of=login_of)


def new_login(user: str, password: str | None = None) -> str:
    """Return the beginning of a broker's address, by default with a random password."""
    return f"mqtt://{quote(user, safe='')}:{quote(password or secrets.token_hex(16), safe='')}@"


def node_folder(folder: Path) -> Path:
    """Return the folder with `node.toml`, for that folder or the network's."""
    return folder / NODE if (folder / NODE / NODE_SETTINGS).exists() else folder


def write_invitation(
    folder: Path,
    *,
    first: OperatorAddress | None = None,
    own_broker: bool | None = None,
    joining: Iterable[OperatorAddress | None] = (),
) -> Invitation:
    """Write the invitation as the node's files have the network now, and return it.

    Args:
        folder: The network's folder, or the node's. What is not given stays as it is there.
        first: The node's own operator.
        joining: Further operators; of two with one name, the later counts.
    """
    inner = node_folder(folder)
    is_inside = inner.resolve().name == NODE and (inner / ".." / POLICY).exists()
    outer = inner / ".." if is_inside else inner
    settings = load(inner / NODE_SETTINGS, NodeSettings, environment={})
    network = KnownNetwork.read(inner)
    policy = read_policy(inner / POLICY)

    earlier = Invitation.in_folder(outer) or Invitation.in_folder(inner)
    # A network from before 0.3.0 has no invitation, and its only operator runs its broker.
    if earlier is None:
        broker = usual_broker(outer, network.node.endpoint)
        known = [OperatorAddress(name=network.name, node=network.node.endpoint, broker=broker)]
    else:
        known = list(earlier.operators)
    if own_broker is None:
        own_broker = earlier is None or earlier.own_broker
    first = first or known[0]

    names = {key.name for key in policy.validators}
    others = {each.name: each for each in (*known[1:], *joining) if each and each.name in names}
    invitation = Invitation(
        network=network.name,
        currency=settings.currency,
        genesis=read_genesis(settings.genesis_file).tobytes().hex(),
        own_broker=own_broker,
        policy=policy_settings(policy),
        operators=(first, *(with_login(each, of=first.broker) for each in others.values())),
    )
    for place in {inner, outer}:
        invitation.save(place)
    return invitation
