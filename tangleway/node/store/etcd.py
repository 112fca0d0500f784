"""A client for the few calls that a town makes to its etcd, with API v3.

The numbers of the messages' fields are those of etcd's `rpc.proto` and `kv.proto`.
"""

import json
import ssl
import time
from collections import defaultdict
from collections.abc import Mapping
from contextlib import closing, suppress
from http.client import HTTPException, HTTPSConnection
from typing import Any, NamedTuple

from ledger_core import DamagedError
from tangleway.node.errors import StoreError, StoreUnavailableError
from tangleway.node.settings import EtcdSettings
from tangleway.node.store.grpc_link import GrpcLink, decode_fields, encode_fields

# One call may take the first; all attempts together outlast an election in etcd. [s]
CALL_S = 2.0
PATIENCE_S = 8.0

RETRY_S = 0.1

BARRIER = b"/tangleway/barrier"

BY_REVISION = 2
"""The target `MOD` of a comparison."""


class EtcdKey(NamedTuple):
    value: str
    revision: int
    """When it was last written; 0 if it is absent."""
    lease: int


class Etcd:
    """This machine's etcd, for one thread.

    Calls raise `StoreUnavailableError` if it does not answer, or lacks a majority of the machines.

    Raises:
        StoreError: The certificate cannot be used.
    """

    def __init__(self, settings: EtcdSettings) -> None:
        self._settings = settings
        self._tls = _tls(settings, "h2")
        self._link: GrpcLink | None = None

    def get(self, key: str) -> EtcdKey:
        for found in map(decode_fields, self._call("KV/Range", (1, key.encode()))[2]):
            return EtcdKey(b"".join(found[5]).decode(), sum(found[3]), sum(found[6]))
        return EtcdKey("", 0, 0)

    def catch_up(self) -> None:
        """Make the next read current, by a write: after a pause, etcd's reads can be stale."""
        self._call("KV/Put", (1, BARRIER))

    def swap(self, key: str, value: str, *, unchanged: Mapping[str, int], lease: int = 0) -> int:
        """Write a key if some keys still have these revisions. Return its new one, or else 0."""
        put = encode_fields((1, key.encode()), (2, value.encode()), (3, lease))
        if revision := self._call_if(unchanged, encode_fields((2, put))):
            return revision
        now = self.get(key)  # An earlier attempt may have succeeded without a reply.
        return now.revision if now.value == value else 0

    def delete(self, key: str, *, revision: int) -> None:
        """Delete a key if it still has a revision."""
        self._call_if({key: revision}, encode_fields((3, encode_fields((1, key.encode())))))

    def started_members(self) -> set[str]:
        """Return the names of the members that have ever run."""
        members = map(decode_fields, self._call("Cluster/MemberList")[2])
        return {b"".join(each[2]).decode() for each in members if each[4]}

    def has_met_all(self) -> bool:
        """Return whether all members have once run together; until then, etcd claims to be 3.0."""
        tls = _tls(self._settings, "http/1.1")
        link = HTTPSConnection("127.0.0.1", self._settings.port, timeout=CALL_S, context=tls)
        with closing(link), suppress(OSError, HTTPException, ValueError, KeyError):
            link.request("GET", "/version")
            return not json.load(link.getresponse())["etcdcluster"].startswith(("3.0.", "not"))
        return False

    def close(self) -> None:
        if self._link is not None:
            self._link.close()
            self._link = None

    def _call_if(self, unchanged: Mapping[str, int], operation: bytes) -> int:
        """Carry out an operation if some keys have these revisions; return its revision, or 0."""
        conditions = (
            (1, encode_fields((2, BY_REVISION), (3, key.encode()), (6, revision)))
            for key, revision in unchanged.items()
        )
        reply = self._call("KV/Txn", *conditions, (2, operation))
        return sum(decode_fields(b"".join(reply[1]))[3]) if any(reply[2]) else 0

    def _call(self, method: str, *fields: tuple[int, int | bytes]) -> defaultdict[int, list[Any]]:
        """Return the fields of the reply to a call, which is repeated until it gets one."""
        end_s = time.monotonic() + PATIENCE_S
        request = encode_fields(*fields)
        while True:
            try:
                if self._link is None:
                    self._link = GrpcLink(self._settings.port, self._tls, timeout_s=CALL_S)
                return decode_fields(self._link.call(f"/etcdserverpb.{method}", request))
            except (OSError, DamagedError) as error:
                self.close()
                if time.monotonic() > end_s:
                    raise StoreUnavailableError(
                        f"etcd cannot be used ({error}): start ledger run on most of the machines,"
                        " or read logs/etcd.log."
                    ) from error
            time.sleep(RETRY_S)


def _tls(settings: EtcdSettings, protocol: str) -> ssl.SSLContext:
    try:
        tls = ssl.create_default_context(cafile=settings.certificate_file)
        tls.load_cert_chain(settings.certificate_file, settings.key_file)
    except OSError as error:
        raise StoreError(
            f"{settings.certificate_file} or its key cannot be used ({error.strerror}): copy both"
            " from another of the town's machines."
        ) from error
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT  # It wants extensions that only a chain needs.
    tls.set_alpn_protocols([protocol])
    return tls
