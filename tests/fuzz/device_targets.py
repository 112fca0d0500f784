"""Decoders of what devices, stations and data channels say, and of what people look for."""

import contextlib
import json

import msgspec

from charger_agent.drivers.everest_messages import PowerMeter
from charger_agent.drivers.ocpp.connection import payloads, wire
from charger_agent.errors import CallRefusedError
from ledger_core import KeyPair, PolicyChange
from ledger_core.engines.lanes.curve import decode
from parking_agent.drivers.sensing import meaning_of
from parking_agent.plates import Plate
from tangleway.dashboard.drawing.query import parse as parse_query
from tangleway.devices import fields_of, time_of, value_at
from tangleway.extras.channels import Channel
from tangleway.extras.channels.absences import Absence, parse_absences
from tangleway.extras.channels.annex import SIGNATURE_SIZE, Annex, seal_topics, sign_payload
from tangleway.extras.channels.evidence import (
    ReceiptEvidence,
    SliceEvidence,
    decode_line,
    encode_line,
)
from tangleway.extras.channels.frames import (
    KeyReader,
    ReadersKey,
    SealedMessage,
    SignedSlice,
    SliceKey,
    joined_messages,
    seal_message,
    split_messages,
)
from tangleway.extras.channels.history_pages import NAME_SIZE, NO_KEY, HistoryPage, HistoryRequest
from tangleway.extras.till.blind_signatures import BITS, PublicKey as TillKey
from tangleway.operations.sites.supply import GridSupply
from tangleway.settings.quantities import UNITS, quantity
from tangleway.settings.texts import text_of, unfenced
from tangleway.table_readers import read_prices, read_sessions
from tests.fuzz.target import Target
from tests.support.ledger.operators import KEY_CHANGE

__all__ = ["device_targets"]

TOWN = KeyPair.from_seed(bytes([5] * 32))
CHANNEL = Channel("berlin", "air", TOWN.public_key)

CALL = [2, "1", "StatusNotification", {"connectorId": 1, "errorCode": "NoError", "info": "é"}]
METERED = {"timestamp": "2026-05-01T12:00:00Z", "energy_Wh_import": {"total": 1.5}}
SENSED = {"time": "2026-05-01T12:00:00Z", "object": {"bays": [{"occupied": True}]}}


SESSIONS = """\
A site;;
Start;End;kWh
21.12.2018 10:20;21.12.2018 18:26;29,87
"""
PRICES = "Datetime (UTC),Price (EUR/MWh)\n2018-12-21 10:00:00,45.4\n2018-12-21 11:00:00,-5\n"


def device_targets() -> list[Target]:
    """Return all decoders of devices, channels, typed words and a site's past."""
    return [*_devices(), *_channels(), *_channel_history(), *_typed(), *_past()]


def _past() -> list[Target]:
    record = {"start_date_time": "2018-12-21T10:20:00Z", "end_date_time": "2018-12-21T18:26:00Z"}
    records = json.dumps([record | {"total_energy": 29.87}]).encode()
    return [
        Target(
            name="past sessions", read=lambda data: read_sessions(_text(data)),
            samples=[SESSIONS.encode(), records], weight=2,
        ),
        Target(
            name="past prices", read=lambda data: read_prices(_text(data)),
            samples=[PRICES.encode()],
        ),
    ]  # fmt: skip


def _devices() -> list[Target]:
    def call(data: bytes) -> None:
        with contextlib.suppress(CallRefusedError):  # It is answered to the station.
            wire.parse(data)

    def sensed(data: bytes) -> None:
        with contextlib.suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            document = msgspec.json.decode(data)
            time_of(value_at(document, "time"))
            meaning_of(value_at(document, "object.bays.0.occupied"), present=(True,), absent=())

    def plate(data: bytes) -> None:
        if isinstance(text := fields_of(data).get("plate"), str):
            Plate.of_text(text, key=b"k")

    return [
        Target(name="number plate", read=plate, samples=['{"plate": "TÜ-AB 123"}'.encode()]),
        Target(name="OCPP frame", read=call, samples=[json.dumps(CALL).encode()], weight=2),
        Target(
            name="OCPP time", read=lambda data: payloads.parse_time(_text(data)),
            samples=[b"2026-05-01T12:00:00Z", b"2026-05-01T12:00:00.123+02:00"],
        ),
        Target(name="EVerest meter", read=PowerMeter.read, samples=[msgspec.json.encode(METERED)]),
        Target(name="parking sensor", read=sensed, samples=[msgspec.json.encode(SENSED)]),
    ]  # fmt: skip


def _channels() -> list[Target]:
    key = SliceKey.draw(CHANNEL, 3, TOWN)
    message = seal_message(CHANNEL, key, b"21.5", place=0)
    signed = SignedSlice(3, 1, key.digest, (message.digest,)).sign(CHANNEL, TOWN)
    shared = ReadersKey.draw(3)
    return [
        Target(
            name="channel", read=lambda data: Channel.parse(_text(data)),
            samples=[CHANNEL.encode().encode()],
        ),
        Target(
            name="readers of a channel",
            read=lambda data: ReadersKey.parse(CHANNEL, data, KeyReader(TOWN)),
            samples=[shared.encode(CHANNEL, TOWN, (TOWN.public_key,))],
        ),
        Target(
            name="keys of a channel", read=lambda data: SliceKey.parse(CHANNEL, data, shared),
            samples=[key.encode(None), key.encode(shared)],
        ),
        Target(name="key of a till", read=TillKey.decode, samples=[b"\xff" * (BITS // 8)]),
        Target(name="message of a channel", read=SealedMessage.parse, samples=[message.data]),
        Target(
            name="supply", read=lambda data: GridSupply.parse(_text(data)),
            samples=[b"3 x 63 A, 230/400 V"],
        ),
        Target(
            name="messages of a channel", read=lambda data: list(split_messages(data)),
            samples=[joined_messages([message, message])],
        ),
        Target(
            name="slice of a channel", read=lambda data: SignedSlice.parse(CHANNEL, data),
            samples=[signed],
        ),
    ]  # fmt: skip


def _channel_history() -> list[Target]:
    """Annexes and pages are signed after their mutation, or none would get past the signature."""
    key = SliceKey.draw(CHANNEL, 3, TOWN)
    message = seal_message(CHANNEL, key, b"21.5", place=0)
    signed = SignedSlice(3, 1, key.digest, (message.digest,))
    topics = seal_topics(CHANNEL, key, ["air/temperature"])
    annex = Annex.of(signed, None, has_history=True, topics=topics).sign(CHANNEL, TOWN)
    note = signed.sign(CHANNEL, TOWN).decode()
    line = encode_line(
        SliceEvidence(note=note, key=key.encode(None), messages=(message.data, None), annex=annex)
    )
    receipt = encode_line(ReceiptEvidence(slices=bytes(32), receipt="proof"))
    requests = [HistoryRequest(bytes(NAME_SIZE), each, 3) for each in (TOWN.public_key, NO_KEY)]
    pages = [
        HistoryPage(
            request=each, lines=line, next_start=4, latest=3, has_more=False, is_withheld=False
        ).sign(CHANNEL, TOWN)
        for each in requests
    ]

    def annex_topics(payload: bytes) -> tuple[list[str], list[Absence]]:
        data = sign_payload(CHANNEL, TOWN, payload, kind="annex")
        entries = Annex.parse(CHANNEL, data).topics(CHANNEL, key)
        return entries, parse_absences(entries)

    def absence(payload: bytes) -> list[Absence]:
        return parse_absences([payload.decode(errors="replace")])

    def page(payload: bytes) -> HistoryPage:
        data = sign_payload(CHANNEL, TOWN, payload, kind="history")
        return HistoryPage.parse(CHANNEL, data, KeyReader(TOWN))

    return [
        Target(name="absence", read=absence, samples=[Absence(1, 2).encode().encode()]),
        Target(name="annex of a slice", read=annex_topics, samples=[annex[:-SIGNATURE_SIZE]]),
        Target(
            name="request for slices", read=HistoryRequest.parse,
            samples=[each.encode() for each in requests],
        ),
        Target(
            name="page of slices", read=page, samples=[each[:-SIGNATURE_SIZE] for each in pages]
        ),
        Target(
            name="receipt of slices", read=ReceiptEvidence.parse,
            samples=[(32).to_bytes(4, "big") + bytes(32) + b"proof"],
        ),
        Target(
            name="line of evidence", read=decode_line, samples=[line, receipt, line[:40] + receipt]
        ),
    ]  # fmt: skip


def _typed() -> list[Target]:
    def quantities(data: bytes) -> None:
        for unit in UNITS.values():
            with contextlib.suppress(ValueError):  # The settings' checker names the key.
                quantity(_text(data), unit, is_whole=True)

    def text(data: bytes) -> None:
        with contextlib.suppress(UnicodeError):  # Whoever reads the file names it.
            unfenced(text_of(data))

    return [
        Target(
            name="change of policy", read=lambda data: PolicyChange.parse(_text(data)),
            samples=[KEY_CHANGE.text().encode()],
        ),
        Target(
            name="what is looked for", read=lambda data: parse_query(_text(data)),
            samples=[b"car !state:live"],
        ),
        Target(name="point", read=lambda data: decode(data[:32]), samples=[TOWN.public_key]),
        Target(name="quantity", read=quantities, samples=[b"22 kW", b"1.234,5 kWh", b"0.42"]),
        Target(name="text file", read=text, samples=["```toml\nname = 'ü'\n```".encode("utf-16")]),
    ]  # fmt: skip


def _text(data: bytes) -> str:
    """Return any bytes as a text, as a terminal or a file would give it."""
    return data.decode("utf-8", "replace")
