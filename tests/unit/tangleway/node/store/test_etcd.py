"""Our client of etcd, against the real server and its own JSON gateway."""

import json
import ssl
import subprocess
from base64 import b64decode, b64encode
from contextlib import closing, suppress
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

import pytest
from hypothesis import given, strategies as st

from ledger_core import DamagedError
from tangleway.node.errors import StoreUnavailableError
from tangleway.node.settings import EtcdSettings
from tangleway.node.store import Etcd, etcd as client
from tangleway.node.store.grpc_link import decode_fields, encode_fields
from tangleway.operations.machines.database_files import DatabaseFiles
from tangleway.operations.machines.machine import Host
from tests.integration.support.town_machines import machine_ports
from tests.integration.support.whole_site import wait_for

FIELDS = st.tuples(st.integers(1, 300), st.integers(0, 2**64 - 1) | st.binary(max_size=200))


@pytest.mark.heavy
@given(st.lists(FIELDS, unique_by=lambda field: field[0]))
def test_protobuf_fields_round_trip(fields):
    assert decode_fields(encode_fields(*fields)) == {number: [value] for number, value in fields}


@given(st.binary(max_size=40))
def test_arbitrary_bytes_decode_to_fields_or_raise_damaged_error(message):
    with suppress(DamagedError):
        assert sum(map(len, decode_fields(message).values())) <= len(message) // 2


@pytest.mark.heavy
def test_compare_and_swap_succeeds_only_if_the_revision_is_unchanged(
    tmp_path, server_program, monkeypatch
):
    host, folder = Host("127.0.0.1", machine_ports()), tmp_path / "database"
    DatabaseFiles([host]).write(folder, 1)
    certificate, key = str(folder / "town.crt"), str(folder / "town.key")
    settings = EtcdSettings(port=host.port + 5, certificate_file=certificate, key_file=key)
    tls = ssl.create_default_context(cafile=certificate)
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    tls.load_cert_chain(certificate, key)

    def gateway(path, body):
        opener = build_opener(ProxyHandler({}), HTTPSHandler(context=tls))
        with opener.open(f"https://{host.at(5)}/v3/{path}", json.dumps(body).encode()) as reply:
            return json.load(reply)

    command = [server_program("etcd"), "--config-file", "etcd.yml"]
    with subprocess.Popen(command, cwd=folder) as server, closing(Etcd(settings)) as etcd:
        try:
            wait_for(etcd.has_met_all, "etcd")
            assert etcd.started_members() == {"machine-1"}
            lease = int(gateway("lease/grant", {"TTL": 600})["ID"])
            revision = 0
            for number in range(150):  # More than HTTP/2's first window, in both directions.
                value = f"{number} {'é' * 300}"
                revision = etcd.swap("a", value, unchanged={"a": revision, "b": 0}, lease=lease)
                assert etcd.get("a") == (value, revision, lease)
            [stored] = gateway("kv/range", {"key": b64encode(b"a").decode()})["kvs"]
            assert b64decode(stored["value"]).decode() == value
            assert (int(stored["mod_revision"]), int(stored["lease"])) == (revision, lease)

            assert etcd.swap("a", "late", unchanged={"a": revision - 1}) == 0
            assert etcd.swap("a", "first", unchanged={"a": 0}) == 0
            etcd.delete("a", revision=revision - 1)
            assert etcd.get("a").value == value
            etcd.delete("a", revision=revision)
            assert etcd.get("a") == ("", 0, 0)

            monkeypatch.setattr(client, "PATIENCE_S", 0)
            with pytest.raises(StoreUnavailableError, match="refused the call"):
                etcd.swap("a", "x", unchanged={}, lease=lease + 1)
        finally:
            server.kill()
        with pytest.raises(StoreUnavailableError, match="etcd cannot be used"):
            etcd.get("a")
