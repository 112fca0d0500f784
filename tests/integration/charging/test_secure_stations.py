"""Stations over TLS: security profile 2, with a certificate made for the test."""

import asyncio
import base64
import logging
import socket
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from random import Random
from urllib.parse import urlsplit

import pytest
import structlog
from cryptography import x509
from websockets.asyncio.client import connect
from websockets.exceptions import InvalidHandshake, InvalidStatus
from websockets.typing import Subprotocol

from charger_agent import DriverSetup, UnknownDriverError, load_driver
from charger_agent.drivers.ocpp.charger import OcppCharger
from charger_agent.drivers.ocpp.connection import handshakes
from charger_agent.drivers.ocpp.connection.certificate import ServerCertificate, validity_of
from tests.integration.support.certificates import make_certificate
from tests.support.drivers.setups import driver_setup
from tests.support.patience import until

PASSWORD = "0123456789abcdef"


@dataclass(frozen=True)
class Site:
    """A driver that lets stations come in over TLS."""

    url: str
    certificate: Path

    async def beat(self, password: str = PASSWORD, *, trusts: bool = True) -> str:
        """Call as the station and return what a heartbeat is answered."""
        context = ssl.create_default_context(cafile=self.certificate if trusts else None)
        coded = base64.b64encode(f"CP1:{password}".encode()).decode()
        async with connect(
            self.url,
            ssl=context,
            subprotocols=[Subprotocol("ocpp1.6")],
            additional_headers={"Authorization": f"Basic {coded}"},
            proxy=None,
        ) as link:
            await link.send('[2,"1","Heartbeat",{}]')
            return str(await link.recv())


def setup(**options: object) -> DriverSetup:
    """Return what a driver of CP1 is made from."""
    listen = {"station": "CP1", "listen": "wss://127.0.0.1:0/ocpp", "contact_after_s": 60}
    return driver_setup(options=listen | options)


@pytest.fixture
async def site(tmp_path: Path) -> AsyncIterator[Site]:
    """Return a site with a certificate and a station that has a password."""
    certificate, key = make_certificate(tmp_path)
    files = {"certificate": str(certificate), "certificate_key": str(key)}
    driver = load_driver("ocpp16")(setup(password=PASSWORD, **files))
    assert isinstance(driver, OcppCharger)
    await driver.open()
    yield Site(driver.listener.url + "CP1", certificate)
    await driver.close()


async def test_connections_log_neither_a_password_nor_a_line_for_each_refusal(site, caplog):
    caplog.set_level(logging.DEBUG, logger="charger_agent")
    await site.beat()
    with pytest.raises(InvalidStatus):
        await site.beat("fedcba9876543210")
    assert [each.message for each in caplog.records if each.name == "charger_agent.stations"] == []


async def test_station_connects_over_tls_only_with_the_right_password(site: Site) -> None:
    assert site.url.startswith("wss://")
    assert (await site.beat()).startswith('[3,"1",')
    with pytest.raises(InvalidStatus) as refused:
        await site.beat("wrong")
    assert refused.value.response.status_code == 401


async def test_plaintext_or_untrusting_clients_fail_without_disturbing_the_server(
    site: Site,
) -> None:
    with pytest.raises((InvalidHandshake, OSError)):
        await connect(site.url.replace("wss:", "ws:"), proxy=None)
    with pytest.raises(ssl.SSLCertVerificationError):
        await site.beat(trusts=False)
    assert (await site.beat()).startswith('[3,"1",'), "it serves as before"


def test_cipher_suites_mandated_by_ocpp_are_enabled(tmp_path: Path) -> None:
    """That includes plain RSA, which may be all that a station has (2.0.1, A00.FR.317 and 318)."""
    certificate, key = make_certificate(tmp_path)
    names = {
        each["name"]
        for each in ServerCertificate(str(certificate), str(key), structlog.get_logger())
        .context()
        .get_ciphers()
    }
    assert {
        "AES128-GCM-SHA256",
        "AES256-GCM-SHA384",
        "ECDHE-ECDSA-AES128-GCM-SHA256",
        "ECDHE-ECDSA-AES256-GCM-SHA384",
    } <= names


def test_missing_or_invalid_certificate_options_raise_a_clear_error(tmp_path: Path) -> None:
    """It is not set, missing, invalid, without its key, or set for a plain address."""
    certificate, _ = make_certificate(tmp_path)
    wrong: list[dict[str, object]] = [
        {},
        {"certificate": str(tmp_path / "nowhere.pem")},
        {"certificate": __file__},
        {"certificate": str(certificate)},  # without its key
        {"certificate": str(certificate), "listen": "ws://127.0.0.1:0/ocpp"},
    ]
    for options in wrong:
        with pytest.raises(UnknownDriverError, match="certificate"):
            load_driver("ocpp16")(setup(**options))


async def test_a_renewed_certificate_is_served_without_a_restart(site, tmp_path):
    await site.beat()
    make_certificate(tmp_path)
    await site.beat()  # It trusts only the new one.

    (tmp_path / "key.pem").write_text("half of a renewal")
    await site.beat()


@pytest.mark.alerts("certificate-expires")
async def test_certificate_expiry_and_a_renewal_with_a_mismatched_key_raise_alerts(tmp_path):
    certificate, key = make_certificate(tmp_path, days=15, age_days=75)
    old_key = key.read_bytes()
    served = ServerCertificate(str(certificate), str(key), structlog.get_logger())

    def alert(day):
        return str(served.alert(round((time.time() + day * 86_400) * 1e6)) or "")

    assert not alert(0.9)
    assert "certificate.pem expires on" in alert(1.1)
    assert "expired on" in alert(16)
    make_certificate(tmp_path)
    assert not alert(16)
    key.write_bytes(old_key)
    assert "the key belongs to another certificate" in alert(0)


@pytest.mark.parametrize("lifetime_days", [1, 160 / 24, 45])
def test_a_short_lived_certificate_alerts_only_after_its_renewal_was_due(tmp_path, lifetime_days):
    files = make_certificate(tmp_path, days=lifetime_days, age_days=0)
    served = ServerCertificate(*map(str, files), structlog.get_logger())

    def alert(share):
        return str(served.alert(round((time.time() + share * lifetime_days * 86_400) * 1e6)) or "")

    assert not alert(0)
    assert not alert(0.7)
    assert "expires on" in alert(0.8)


def test_parsed_validity_matches_the_cryptography_library_and_damage_raises_value_error(tmp_path):
    chance = Random(1)
    for _ in range(40):
        pem = make_certificate(tmp_path, days=chance.randrange(20_000))[0].read_bytes()
        read = x509.load_pem_x509_certificate(pem)
        assert validity_of(pem) == (read.not_valid_before_utc, read.not_valid_after_utc)
        for at in range(200):
            with suppress(ValueError):
                validity_of(pem[:at] + bytes([chance.choice(b"A/g-")]) + pem[at + 1 :])


def distrust(plain):
    ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(plain, server_hostname="stations")


async def failure_of(act, url, caplog):
    """Return the only line that is logged about a station that acts so."""

    def call():
        with (
            suppress(OSError),
            socket.create_connection(("127.0.0.1", urlsplit(url).port)) as plain,
        ):
            act(plain)

    await asyncio.to_thread(call)
    await until(lambda: "a handshake failed" in caplog.text)
    (line,) = (each for each in caplog.messages if "handshake" in each)
    assert "from 127.0.0.1" in line
    return line


@pytest.mark.parametrize(
    ("act", "cause"),
    [
        (distrust, "does not trust the certificate"),
        (lambda plain: plain.send(b"GET /ocpp/CP1 HTTP/1.1\r\n"), "does not use TLS"),
        (lambda plain: plain.close(), "hung up"),
        (lambda plain: plain.recv(1), "in time"),
    ],
)
async def test_a_failed_handshake_is_logged_with_its_cause(
    site, caplog, monkeypatch, *, act, cause
):
    if cause == "in time":
        monkeypatch.setattr(handshakes, "HANDSHAKE_S", 0.01)
    assert cause in await failure_of(act, site.url, caplog)


async def test_tls_handshake_on_a_plaintext_port_is_logged_as_such(caplog):
    driver = load_driver("ocpp16")(setup(listen="ws://127.0.0.1:0/ocpp"))
    await driver.open()
    try:
        assert "uses TLS" in await failure_of(distrust, driver.listener.url, caplog)
    finally:
        await driver.close()


@pytest.mark.parametrize(
    ("scheme", "login", "cause"),
    [
        ("", "", "no login"),
        ("Bearer", f"CP1:{PASSWORD}", "not valid HTTP Basic"),
        ("Basic", f"admin:{PASSWORD}", "wrong user name"),
        ("Basic", "CP1:", "no password"),
        ("Basic", f"CP1:{PASSWORD}0", "wrong password"),
    ],
)
async def test_a_failed_login_is_logged_with_its_cause(site, scheme, login, cause):
    header = {"Authorization": f"{scheme} {base64.b64encode(login.encode()).decode()}"}
    context = ssl.create_default_context(cafile=site.certificate)
    with structlog.testing.capture_logs() as log, pytest.raises(InvalidStatus, match="401"):
        await connect(site.url, ssl=context, additional_headers=header if login else {}, proxy=None)
    assert cause in log[0]["event"]
    assert PASSWORD not in str(log)
