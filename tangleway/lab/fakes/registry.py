"""All fake devices by name; add new ones here."""

from tangleway.lab.fakes.device import FakeKind
from tangleway.lab.fakes.errors import UnknownFakeError

BROKER_URL = "mqtt://127.0.0.1:1883"
"""A broker on this machine."""

FAKES: dict[str, FakeKind] = {
    "ocpp16": FakeKind(
        about="charging station with OCPP 1.6J",
        where="tangleway.lab.fakes.ocpp16:FakeOcpp16",
        url="ws://127.0.0.1:9016/ocpp",
        name="CP1",
    ),
    "ocpp201": FakeKind(
        about="charging station with OCPP 2.0.1",
        where="tangleway.lab.fakes.ocpp201:FakeOcpp201",
        url="ws://127.0.0.1:9201/ocpp",
        name="CP1",
    ),
    "ocpp21": FakeKind(
        about="charging station with OCPP 2.1",
        where="tangleway.lab.fakes.ocpp21:FakeOcpp21",
        url="ws://127.0.0.1:9201/ocpp",
        name="CP1",
    ),
    "openevse": FakeKind(
        about="OpenEVSE charger (MQTT)",
        where="tangleway.lab.fakes.openevse:FakeOpenEvse",
        url=BROKER_URL,
        name="openevse-7b2c",
    ),
    "goe": FakeKind(
        about="go-e charger, API v2 (MQTT)",
        where="tangleway.lab.fakes.goe:FakeGoe",
        url=BROKER_URL,
        name="012345",
    ),
    "evcc": FakeKind(
        about="evcc with one wallbox (MQTT)",
        where="tangleway.lab.fakes.evcc:FakeEvcc",
        url=BROKER_URL,
        name="evcc",
    ),
    "everest": FakeKind(
        about="charger that runs EVerest (MQTT)",
        where="tangleway.lab.fakes.everest:FakeEverest",
        url=BROKER_URL,
        name="evse_manager_consumer",
    ),
    "tasmota": FakeKind(
        about="barrier with a Tasmota relay (MQTT)",
        where="tangleway.lab.fakes.tasmota:FakeTasmota",
        url=BROKER_URL,
        name="gate",
    ),
    "shelly": FakeKind(
        about="barrier with a Shelly relay of the second generation (MQTT)",
        where="tangleway.lab.fakes.shelly:FakeShelly",
        url=BROKER_URL,
        name="shellyplus1-a8032ab12345",
    ),
    "openadr": FakeKind(
        about="grid operator's server that limits a site (OpenADR 3)",
        where="tangleway.lab.fakes.openadr:FakeOpenAdr",
        url="http://127.0.0.1:9300/openadr3/3.1.0",
        name="capacity",
    ),
}
"""The kinds of devices that `tangleway fake` knows."""


def find_fake(name: str) -> FakeKind:
    """Return the kind of fake device that has this name.

    Raises:
        UnknownFakeError: There is no such kind.
    """
    kind = FAKES.get(name)
    if kind is None:
        raise UnknownFakeError(
            f"there is no emulated device {name!r}: choose one of {', '.join(FAKES)}"
        )
    return kind
