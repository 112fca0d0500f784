"""How stations find the door: addresses as people type them, passwords, and encryption.

These knock at a real socket of the driver's own, on this machine's loopback address.
"""

import base64
import json
import ssl
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID
from websockets.asyncio.client import connect

from charger_agent import SharedParts, load_driver
from tests.support.drivers.setups import driver_setup

KEY = "4f43415f4f4354545f61646d696e5f74657374"
"""An `AuthorizationKey`: hexadecimal digits, as 1.6 has it."""


@asynccontextmanager
async def endpoint(scheme="ws", **options):
    """Let station CP1 in; yield where it calls, without its name."""
    shared = SharedParts()
    driver = load_driver("ocpp16")(
        driver_setup(
            options={"station": "CP1", "listen": f"{scheme}://127.0.0.1:0/ocpp", **options},
            shared=shared,
        )
    )
    await driver.open()
    try:
        yield shared.doors[0].url.rstrip("/")
    finally:
        await driver.close()


async def heartbeat(url, *, subprotocols=("ocpp1.6",), **options):
    """Call as a station does, and return the answer to a heartbeat."""
    async with connect(url, subprotocols=subprotocols, proxy=None, **options) as line:
        await line.send('[2,"1","Heartbeat",{}]')
        return json.loads(await line.recv())


@pytest.mark.parametrize(
    "path",
    [
        "/CP1",
        "/%43P1",
        "/CP1?token=1",
        "/CP1/",
        "//CP1",
        "/cp1",
        "/CP1/CP1",
    ],
)
async def test_station_is_recognised_despite_extra_slashes_case_or_encoding_in_its_url(path):
    """A slash too many, small letters, or a name that the station adds to its address again.

    lbbrhzn/ocpp issues 442 and 1414; 2.0.1, Part 4, 4.1: an identity knows no case.
    """
    async with endpoint() as url:
        assert (await heartbeat(url + path))[0] == 3


@pytest.mark.parametrize("offered", [["ocpp1.5", "ocpp1.6"], ["ocpp2.0.1", "ocpp1.6"]])
async def test_station_offering_several_ocpp_versions_connects_with_the_common_one(offered):
    async with endpoint() as url:
        assert (await heartbeat(f"{url}/CP1", subprotocols=offered))[0] == 3


@pytest.mark.parametrize("secret", [KEY.encode(), bytes.fromhex(KEY)], ids=["digits", "bytes"])
async def test_basic_auth_key_is_accepted_as_hex_digits_or_raw_bytes(secret):
    """OCA test case TC_085: HTTP Basic of security profile 1."""
    coded = base64.b64encode(b"CP1:" + secret).decode()
    async with endpoint(password=KEY) as url:
        headers = {"Authorization": f"Basic {coded}"}
        assert (await heartbeat(f"{url}/CP1", additional_headers=headers))[0] == 3


@pytest.fixture(scope="module")
def certified(tmp_path_factory):
    """Return the options of a door with an RSA certificate of its own."""
    key = rsa.generate_private_key(public_exponent=65_537, key_size=2_048)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "stations")])
    today = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(today - timedelta(days=1))
        .not_valid_after(today + timedelta(days=1))
        .sign(key, hashes.SHA256())
    )
    both = tmp_path_factory.mktemp("certified") / "both.pem"
    plain = Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()
    both.write_bytes(key.private_bytes(*plain) + certificate.public_bytes(Encoding.PEM))
    return {"certificate": str(both)}


@pytest.mark.parametrize(
    "suite",
    [
        "ECDHE-RSA-AES128-GCM-SHA256",
        "AES128-GCM-SHA256",
        "AES256-GCM-SHA384",
    ],
)
async def test_station_can_connect_with_only_one_of_the_mandatory_cipher_suites(suite, certified):
    """Those that a central system SHALL support (security whitepaper, A00.FR.317 and 318)."""
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    client.maximum_version = ssl.TLSVersion.TLSv1_2
    client.set_ciphers(suite)
    async with endpoint("wss", **certified) as url:
        assert (await heartbeat(f"{url}/CP1", ssl=client))[0] == 3
