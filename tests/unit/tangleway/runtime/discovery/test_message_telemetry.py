"""What watchers are told of messages: the meaning of each, and nothing that is worth anything."""

import msgspec
import pytest

from ledger_core import KeyPair, settle, transfer
from tangleway.negotiation import (
    Accept,
    Cancel,
    Cfp,
    Chunk,
    Counter,
    DialogueState,
    Envelope,
    Limits,
    Message,
    Meter,
    Needs,
    Propose,
    Reading,
    ReceiptMessage,
    Refuse,
    Role,
    Service,
    Start,
    Terms,
    Voucher,
)
from tangleway.runtime.discovery.message_telemetry import MessageNews, public_content
from tangleway.runtime.discovery.telemetry import Telemetry
from tangleway.runtime.journal.writer import evidence
from tangleway.runtime.links.topics import PUBLISH_OPTIONS, TopicKind
from tests.support.ledger.signing import signed
from tests.support.town.shops import tariff

pytestmark = pytest.mark.heavy

PAYER = KeyPair.from_seed(bytes(32))
HOLD = bytes([7]) * 32
SETTLE = signed(settle, PAYER, hold_id=HOLD, amount=345_000, number=3).tobytes()
TRANSFER = signed(transfer, PAYER, target=HOLD, amount=5).tobytes()
TERMS = Terms(
    dialogue=bytes(16),
    service=Service.CHARGE,
    network=1,
    buyer=bytes(32),
    seller=bytes(32),
    place="left",
    tariff=tariff(energy=400_000),
    limits=Limits(amount_max=1_000, energy_wh_max=900),
    slice_amount=200,
    start_by_us=0,
    hold_until_us=0,
)


@pytest.mark.parametrize(
    ("body", "reported"),
    [
        (
            Cfp(service=Service.CHARGE, needs=Needs(energy_wh=8_000)),
            {"service": "charge", "energy_wh": 8_000},
        ),
        (
            Propose(terms=TERMS),
            {"place": "left", "prices": {"energy": 400_000}, "amount_max": 1_000},
        ),
        (Counter(tariff=tariff(energy=350_000)), {"prices": {"energy": 350_000}}),
        (Accept(terms_digest=TERMS.digest()), {"terms": TERMS.digest().hex()}),
        (Refuse(reason="all taken"), {"reason": "all taken"}),
        (Cancel(reason="flat tyre", hold=HOLD), {"reason": "flat tyre"}),
        (Start(transfer=TRANSFER, demand_w=7), {"hold": "", "demand_w": 7}),
        (
            Meter(
                index=4,
                chunks=(Chunk(start=Reading(at_us=1), end=Reading(at_us=2, energy_wh=9), cost=3),),
                total=30,
            ),
            {"index": 4, "total": 30, "energy_wh": 9},
        ),
        (Voucher(index=4, record=SETTLE), {"index": 4, "amount": 345_000, "voucher": 3}),
        (Voucher(index=4, record=b"no record"), {"index": 4}),
        (ReceiptMessage(transaction=HOLD, position=9, amount=30), {"position": 9, "amount": 30}),
    ],
    ids=lambda value: type(value).__name__,
)
def test_each_protocol_message_is_summarised_as_compact_json(
    body: Message, reported: dict[str, object]
) -> None:
    meant = msgspec.json.decode(msgspec.json.encode(public_content(body)))
    assert {key: meant[key] for key in reported} == reported
    assert (
        len(msgspec.json.encode(meant)) < PUBLISH_OPTIONS[TopicKind.TELEMETRY].payload_size_max / 2
    )


@pytest.mark.parametrize("body", [Voucher(index=4, record=SETTLE), Start(transfer=TRANSFER)])
def test_telemetry_contains_no_signed_payment_or_signature(body: Message) -> None:
    said = msgspec.json.encode(public_content(body)).decode()
    for record in (SETTLE, TRANSFER):
        assert record.hex() not in said
        assert record[192:].hex() not in said


class _Voice(Telemetry):
    """A voice that remembers what it was to tell."""

    def __init__(self, *, reports_messages: bool) -> None:
        self.tells_messages = reports_messages
        self.told: list[tuple[str, object]] = []

    def publish(self, kind: str, /, **fields: object) -> None:
        self.told.append((kind, fields["performative"]))


@pytest.mark.parametrize(("wanted", "reported"), [(True, [("said", "refuse")]), (False, [])])
def test_message_is_published_once_and_only_if_message_telemetry_is_enabled(
    wanted: bool, reported: list[tuple[str, object]]
) -> None:
    """It is kept as evidence in either case."""
    voice = _Voice(reports_messages=wanted)
    memory = DialogueState(
        dialogue=bytes(16),
        role=Role.SELLER,
        service=Service.CHARGE,
        network=1,
        partner=bytes([1]) * 32,
    )
    news = MessageNews(memory, voice)
    envelope = Envelope(
        dialogue=bytes(16), number=2, sender=bytes(32), reply_by_us=0, body=Refuse(reason="taken")
    )
    kept = evidence("heard", envelope, b"frame")
    news.add("heard", envelope)
    assert (kept.way, kept.number, kept.frame) == ("heard", 2, b"frame")
    assert voice.told == []
    news.publish()
    news.publish()
    assert voice.told == reported
