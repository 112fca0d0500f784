"""The invitation: the one file with which sellers and validators join a network.

It has no secret key, but the brokers' password. Members keep it beside their policy file.
"""

from pathlib import Path
from typing import Annotated, Self

import msgspec

from ledger_core import Policy, network_origin
from tangleway.basics.private_files import private_files
from tangleway.basics.whole_files import write_whole
from tangleway.node.cosigning import PolicySettings, policy_from
from tangleway.node.protocol import OPERATORS_MAX, OperatorAddress
from tangleway.settings import CurrencyCode, SettingsError, dump, load

INVITATION = "invitation.toml"


class Invitation(msgspec.Struct, frozen=True, kw_only=True):
    """A network, its policy and its operators."""

    network: str
    currency: CurrencyCode | None = None
    genesis: Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{512}\Z")]
    """The genesis record, hexadecimal."""
    own_broker: bool = False
    """Whether the first operator runs a broker of its own, so that `ledger run` starts none."""
    policy: PolicySettings
    operators: Annotated[
        tuple[OperatorAddress, ...], msgspec.Meta(min_length=1, max_length=OPERATORS_MAX)
    ]
    """The first one orders the records; the others can take over."""

    @classmethod
    def read(cls, file: Path) -> Self:
        """Read an invitation. Keys that later releases add are ignored.

        Raises:
            InputError: The file is missing or invalid.
        """
        found = load(file, cls, environment={}, is_part=True)
        if policy_from(found.policy, path=file).log.name != network_origin(found.network):
            raise SettingsError(f"{file} has the policy of another network: get the file again")
        return found

    @classmethod
    def in_folder(cls, folder: Path) -> Self | None:
        """Return the invitation in a folder; None if it has none."""
        return cls.read(folder / INVITATION) if (folder / INVITATION).exists() else None

    @private_files()
    def save(self, folder: Path) -> None:
        write_whole(folder / INVITATION, dump(self).encode())

    @property
    def trusted(self) -> Policy:
        return policy_from(self.policy, path=INVITATION)

    @property
    def public_operators(self) -> tuple[OperatorAddress, ...]:
        """The operators without the brokers' password."""
        return tuple(with_login(each, of="") for each in self.operators)


def broker_place(url: str) -> str:
    """Return the host and port in a broker's address."""
    return url.partition("://")[2].partition("?")[0].rpartition("@")[2].rstrip("/")


def with_login(operator: OperatorAddress, *, of: str) -> OperatorAddress:
    """Return an operator whose broker has the user and password of another broker's address."""
    address, mark, query = of.partition("://")[2].partition("?")
    login, at, _ = address.rpartition("@")
    scheme = operator.broker.partition("://")[0]
    place = broker_place(operator.broker)
    return msgspec.structs.replace(operator, broker=f"{scheme}://{login}{at}{place}{mark}{query}")
