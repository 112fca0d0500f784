"""All that outsiders can collect during a day of ten real cars.

The outsiders are a card's holder, a seller at which nobody buys, and a reader of metrics. A new
question, topic or published field fails here until somebody has decided who may read it.
"""

import asyncio
import json
import re
from typing import get_args
from unittest.mock import patch

import msgspec
import pytest

from ledger_core import TOKEN, Kind, curve_public_key
from tangleway.node import protocol as ask
from tangleway.node.protocol import Topic
from tangleway.runtime import MemoryLink
from tangleway.runtime.discovery.presence import AgentState
from tangleway.runtime.discovery.shared_news import FOR_OPERATOR, SHARED, opened_message
from tangleway.runtime.links import TopicKind
from tangleway.runtime.sessions.seller.status import SellerStatus
from tests.cars.road import AT_M, PLATES, TOLL, trip
from tests.support.node.small_street import small_street
from tests.support.node.street import HandClock
from tests.support.town.memory_ledger import TREASURY
from tests.support.town.town import key_of
from tests.visits.virtual_time import MINUTE, rarer, wait

CARS = {f"driver{number}": f"M-AB {100 + number}" for number in range(10)}
SELLERS = ("bridge", "square", "mill")

ONLY_FOR_STAFF = {
    "seller": {
        *("charge_percent", "conditions", "outlets_wh", "owed", "promised", "warnings", "story_s")
    },
    **dict.fromkeys(("session", "said", "receipt", "debts")),
}
"""The published fields that are encrypted, by the kind of message; None for all of a kind."""

REWORDED = {"faults", "open_alerts", "at_us", "kind"}

STATE_FIELDS = {"online", "boot", "status", "ended", "position_m"}

TOTALS = {"tangleway_earned_week_units"}
"""The metrics that add up the sums of all drivers."""


async def commute(road, name, number):
    await wait(20 * MINUTE * number)
    car = await road.car(name)
    await car.pass_barrier("bridge")
    await car.pass_barrier("entry", behind_m=AT_M["mill"] - AT_M["entry"])
    car.plug(1)
    await car.until(car.is_charging, 120)
    await wait(60 + 17 * number)
    car.unplug()
    await wait(MINUTE)
    await car.pass_barrier("exit")
    await wait(MINUTE)
    car.report_nothing()


def all_questions(ledger, *, sender):
    """Return each kind of question, about every account and transaction that there is."""
    ids = list(ledger.records)
    keys = [key_of(name).public_key for name in (*CARS, *SELLERS)] + [TREASURY.public_key]
    payments = [each.record.tobytes() for each in ledger.records.values()]
    own = ask.balance_permit(sender, seller=sender.public_key, until_us=2**62)
    proof = ask.key_proof(sender, connection=curve_public_key(sender.public_key))
    arguments = {
        ask.AskInfo: [{}, {"knows_privacy": True}],
        ask.AskTips: [{}, *[{"knows_privacy": True}] * 10],
        ask.AskOperators: [{}],
        ask.AskCheckpoint: [{}],
        ask.Cosign: [{}],
        ask.CosignSnapshot: [{}],
        ask.AskSnapshot: [{}],
        ask.AskLog: [{"first": 0}],
        ask.AskOwnLog: [{"first": 0}, {"first": 0, "keyring": ask.Keyring(b"", 1)}],
        ask.ProveKeys: [{"id": b"", "start": 0, "proofs": ((key, proof),)} for key in keys],
        ask.AskInclusion: [{"ids": (each,), "size": len(ids)} for each in ids],
        ask.AskReceipt: [{"id": each} for each in ids],
        ask.AskHold: [{"id": each} for each in ids],
        ask.AskTransaction: [
            {"id": it, "only_position": only} for it in ids for only in (False, True)
        ],
        ask.AskAccount: [
            *({"public_key": key, **more} for key in keys for more in ({}, {"permit": own})),
            *({"public_key": key, "has_half": True} for key in keys),
            *({"public_key": key, "payment": each} for key in keys[:2] for each in payments),
        ],
        ask.AskHistory: [
            {"public_key": key, **more}
            for key in (*keys, *ids, bytes(32), *map(ask.successor_channel, keys))
            for more in ({}, {"before": len(ids)}, {"successor_of": keys[0]})
        ],
    }
    assert set(arguments) == set(get_args(ask.Question)), "decide who may ask a new question"
    return [kind(request=1, **each) for kind, cases in arguments.items() for each in cases]


async def answers_to(readers, ledger, folder):
    """Return all that a private node with these transactions answers to each reader."""
    first, *later = ledger.records.values()
    clock = HandClock(first.at_us)
    answers = {}
    async with small_street(folder, clock=clock, genesis=first.record, is_public=False) as street:
        node = street.node
        for number, each in enumerate(later):
            while clock.now_us < each.at_us:  # A node takes a longer step for an outage.
                clock.now_us = min(clock.now_us + 10**6, each.at_us)
                node.gate.check()
            assert (await street.take([each.record])).positions == [number + 1]
        node.evidence.sign_if_due()
        for name, reader in readers.items():
            sender = curve_public_key(reader.public_key)
            answers[name] = [
                frame
                for question in all_questions(ledger, sender=reader)
                for frame in node.receive([b"peer", ask.encode(question)], sender)[1:]
            ]
            assert node.rule.admit_subscriber(sender) == (reader == TREASURY), list(Topic)
    return answers


def leaks(texts, ledger):
    """Return the drivers' accounts, names and sums that some messages contain."""
    keys = {name: key_of(name).public_key for name in CARS}
    records = [each.record for each in ledger.records.values()]
    sums = {int(each["amount"]) for each in records if each["kind"] == Kind.SETTLE}
    sums |= {ledger.ledger.balance(key) for key in keys.values()}
    sums = {each for each in sums if each % (TOKEN // 10)}  # List prices are round, and public.
    assert len(sums) >= len(CARS)
    secrets = [*keys.values(), *(key.hex()[:8].encode() for key in keys.values())]
    secrets += [each.encode() for each in (*CARS, *CARS.values())]
    found = {each for each in secrets if any(each in text for text in texts)}
    whole = b" ".join(texts)
    numbers = set(map(int, re.findall(rb"(?<![\w.])\d+(?=\.0\b|[^\w.])", whole)))
    packed = {it for it in sums if msgspec.msgpack.encode(it) in whole}
    return found | packed | (sums & numbers)


def undecided(messages):
    """Return the topics and fields of which nobody has decided who may read them."""
    found = set()
    for topic, payload in messages:
        kind = TopicKind(topic.rpartition("/")[2])
        assert kind in {TopicKind.TELEMETRY, TopicKind.STATE, TopicKind.ADVERT}
        if kind is TopicKind.TELEMETRY:
            whole = opened_message(json.loads(payload), [key_of(each) for each in SELLERS])
            hidden = ONLY_FOR_STAFF.get(whole["kind"], set())
            if hidden is not None:
                known = SHARED.get(whole["kind"], set()) | FOR_OPERATOR | REWORDED | hidden
                found |= {(whole["kind"], name) for name in whole.keys() - known}
    return found | set(AgentState.__struct_fields__) - STATE_FIELDS


@pytest.mark.heavy
@trip
async def test_outsiders_learn_no_account_name_or_sum_during_a_day_of_ten_cars(road):
    statuses, messages, metrics = [], [], []
    create = SellerStatus.__init__

    def remember(self, *arguments, **options):
        create(self, *arguments, **options)
        statuses.append(self)

    async def read_metrics():
        while True:
            families = [it for each in statuses for it in each.gather() if it.name not in TOTALS]
            metrics.append(repr([each.samples for each in families]).encode())
            await wait(2 * MINUTE)

    road.stack.enter_context(patch.dict(PLATES, CARS))
    road.stack.enter_context(patch.object(SellerStatus, "__init__", remember))
    road.stack.enter_context(rarer(TELEMETRY_S=60.0))
    listener = MemoryLink(road.town.broker)
    listener.listen("#", lambda *message: messages.append(message))
    await road.stack.enter_async_context(listener)
    await road.toll_gate()
    await road.car_park()
    await road.site()
    road.beside(read_metrics())
    for outsider in ("eve", "rival"):
        await road.town.grant(outsider, 5 * TOKEN)
    await asyncio.gather(*(commute(road, name, number) for number, name in enumerate(CARS)))
    assert road.earned("bridge") == len(CARS) * TOLL

    ledger = road.town.ledger
    readers = {"card": key_of("eve"), "seller": key_of("rival"), "treasury": TREASURY}
    answers = await answers_to(readers, ledger, road.folder / "node")
    published = [topic.encode() + b" " + payload for topic, payload in messages]
    readable = [re.sub(rb'"for_\w+":"[^"]*"', b"", each) for each in published]
    assert not leaks([*answers["card"], *answers["seller"], *readable, *metrics], ledger)
    assert not undecided(messages)

    staff = [key_of(each) for each in SELLERS]
    opened = [opened_message(json.loads(it), staff) for on, it in messages if "telemetry" in on]
    for entitled in (answers["treasury"], [json.dumps(opened).encode()]):
        assert {bytes, int} == set(map(type, leaks(entitled, ledger))), "the search finds leaks"
