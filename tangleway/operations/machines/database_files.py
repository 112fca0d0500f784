"""Writes the settings of etcd and Patroni for each machine, with passwords and a certificate."""

import re
import secrets
from collections.abc import Sequence
from datetime import UTC, datetime
from hashlib import sha256
from importlib.resources import files
from ipaddress import ip_address
from pathlib import Path
from string import Template
from typing import NamedTuple

from ledger_core import InputError, UnavailableError
from tangleway.basics.extra_libraries import import_problem
from tangleway.basics.private_files import FOLDER_MODE, write_new_private
from tangleway.operations.machines.machine import DATABASE, Host, member_name
from tangleway.runtime import is_loopback

ETCD_SETTINGS = "etcd.yml"
PATRONI_SETTINGS = "patroni.yml"

# The ports, counted from the node's. A distribution's own servers keep their usual ones.
ETCD_CLIENTS = 5
ETCD_PEERS = 6
PATRONI_API = 7
POSTGRESQL = 8

CERTIFICATE = "town.crt"
CERTIFICATE_KEY = "town.key"

DATA = "postgresql"
"""The folder of PostgreSQL's data."""

SUPERUSER = "postgres"
NODE_USER = "tangleway"

PROMOTION = "promotion"
"""The named pipe through which `promotion_gate` answers Patroni."""

API_V3 = """\
enable-grpc-gateway: true

# Each batch of payments writes a revision. Without compaction, etcd would stop at its quota.
auto-compaction-mode: revision
auto-compaction-retention: "1000"
"""

SAFEGUARDS = f"""\
  # Only `ledger run` discards a database, and lets one be promoted.
  use_pg_rewind: false
  remove_data_directory_on_rewind_failure: false
  remove_data_directory_on_diverged_timelines: false
  pre_promote: grep -qx yes {PROMOTION}
"""
"""Patroni's local settings, which override those that it has stored."""

# The certificate is a shared secret like the passwords. Its expiry would only stop the town.
VALID_FROM = datetime(2020, 1, 1, tzinfo=UTC)
VALID_UNTIL = datetime(2120, 1, 1, tzinfo=UTC)


class Login(NamedTuple):
    user: str
    password: str


def read_login(database: Path, role: str) -> Login:
    """Return the login `superuser` or `replication` from the settings in a machine's `database`.

    Raises:
        InputError: The file is missing, or does not have it.
    """
    file = database / PATRONI_SETTINGS
    value = r"""["']?([^\s"']+)["']?"""
    text = file.read_text("utf-8") if file.exists() else ""
    if found := re.search(rf"{role}:\s+username: {value}\s+password: {value}", text):
        return Login(*found.groups())
    raise InputError(f"{file} lacks the {role}'s login: put back what ledger new wrote")


def node_settings(hosts: Sequence[Host], number: int, superuser: Login) -> dict[str, object]:
    """Return the settings by which a machine's node uses the town's own database."""
    # In towns from 0.6.0, the superuser has the usual name. The password is derived, so that their
    # machines agree on it.
    user = "tangleway_node" if superuser.user == NODE_USER else NODE_USER
    password = sha256(f"node {superuser.password}".encode()).hexdigest()[:32]
    servers = ",".join(each.at(POSTGRESQL) for each in hosts)
    return {
        "store": f"postgresql://{user}:{password}@{servers}/postgres?sslmode=verify-full",
        "etcd": {
            "port": hosts[number - 1].port + ETCD_CLIENTS,
            "certificate_file": f"{DATABASE}/{CERTIFICATE}",
            "key_file": f"{DATABASE}/{CERTIFICATE_KEY}",
        },
    }


class DatabaseFiles:
    """The files of a new database on some machines.

    Raises:
        UnavailableError: The extra `postgres` is not installed.
    """

    def __init__(self, hosts: Sequence[Host]) -> None:
        self._hosts = hosts
        self._password, self._replication_password, self._token = (
            secrets.token_hex(16) for _ in range(3)
        )
        try:
            self._key, self._certificate = _new_certificate(hosts)
        except ImportError as error:
            raise UnavailableError(
                import_problem(
                    error, "postgres", if_missing="several machines need the extra postgres"
                )
            ) from error

    def node_settings(self, number: int) -> dict[str, object]:
        return node_settings(self._hosts, number, Login(SUPERUSER, self._password))

    def write(self, folder: Path, number: int) -> None:
        """Create the folder of one machine's etcd and Patroni."""
        host = self._hosts[number - 1]
        values = {
            "member": member_name(number),
            "members": ",".join(
                f"{member_name(each)}=https://{other.at(ETCD_PEERS)}"
                for each, other in enumerate(self._hosts, 1)
            ),
            "token": self._token,
            "interface": _interface(host),
            "client_port": host.port + ETCD_CLIENTS,
            "peer_port": host.port + ETCD_PEERS,
            "peer_address": host.at(ETCD_PEERS),
            "api_port": host.port + PATRONI_API,
            "api_address": host.at(PATRONI_API),
            "database_port": host.port + POSTGRESQL,
            "database_address": host.at(POSTGRESQL),
            "api_v3": API_V3,
            "safeguards": SAFEGUARDS,
            "user": SUPERUSER,
            "password": self._password,
            "replication_password": self._replication_password,
        }
        folder.mkdir(mode=FOLDER_MODE)
        for name in (ETCD_SETTINGS, PATRONI_SETTINGS):
            template = (files(__package__) / f"{name}.template").read_text("utf-8")
            write_new_private(folder / name, Template(template).substitute(values).encode())
        write_new_private(folder / CERTIFICATE_KEY, self._key)
        write_new_private(folder / CERTIFICATE, self._certificate)


def _interface(host: Host) -> str:
    if host.name.startswith("["):
        return "[::]"
    return "127.0.0.1" if is_loopback(host.name) else "0.0.0.0"  # noqa: S104 (for other machines)


def _new_certificate(hosts: Sequence[Host]) -> tuple[bytes, bytes]:
    """Return a key and its self-signed certificate, by which all machines know each other."""
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec

    def general_name(host: str) -> x509.GeneralName:
        try:
            return x509.IPAddress(ip_address(host.strip("[]")))
        except ValueError:
            return x509.DNSName(host)

    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "Tangleway town")])
    names = dict.fromkeys(["127.0.0.1", *(each.name for each in hosts)])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(subject)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(VALID_FROM)
        .not_valid_after(VALID_UNTIL)
        .add_extension(x509.SubjectAlternativeName(map(general_name, names)), critical=False)
        .sign(key, hashes.SHA256())
    )
    secret = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return secret, certificate.public_bytes(serialization.Encoding.PEM)
