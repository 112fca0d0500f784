"""Each adversary against honest agents: what it does costs them one slice at most, or nothing.

The town's physics, not the adversary's journal, says what was delivered. Each bound is also shown
to break where the honest side leaves out the check that holds it.
"""

from collections import Counter
from contextlib import AsyncExitStack
from pathlib import Path

import msgspec
import pytest

from charger_agent import OutletSettings
from ledger_core import Hold, Kind
from parking_agent.car_parks.stays import PARKED_NOTE, ParkedCar
from scenarios import find_scenario
from scenarios.adversaries import settles_first
from scenarios.adversaries.double_spends import accomplice
from scenarios.schema.behaviours import BEHAVIOURS, StrangerSettings
from tangleway.negotiation import (
    DialogueState,
    ElementKind,
    SellerDialogue,
    Shortfall,
    State,
    buyer,
)
from tangleway.runtime import AgentSettings, Entry
from tangleway.runtime.ledger.checks import LedgerChecks
from tests.support.town.cars import MILL, car
from tests.support.town.shops import TOLL, car_park, charger, gate
from tests.support.town.town import GRANT, LEDGER, Town, key_of
from tests.support.town.villains import memories, running_agent
from vehicle_agent import Charge, Drive, Itinerary, Park

CHARGE: Itinerary = (Charge(budget=20_000, energy_wh=5_000),)
PARK: Itinerary = (Park(budget=20_000, duration_s=1_800, near="home"),)
THROUGH_THE_GATE: Itinerary = (Drive(to="far"),)

STRONG = OutletSettings(name="left", power_w_max=150_000)
"""An outlet that could give three times what the car takes: its rating shows no lie."""


async def play(town: Town, *cast: tuple[AgentSettings, str, str]) -> None:
    """Play until the vehicles among the cast have ended, and the honest sellers have closed."""

    async def scenario() -> None:
        async with AsyncExitStack() as stack:
            tasks = [
                await stack.enter_async_context(running_agent(town, settings, role, behaviour))
                for settings, role, behaviour in cast
            ]
            for task, (_, role, _) in zip(tasks, cast, strict=True):
                if role == "vehicle":
                    await task
            for settings, role, behaviour in cast:
                while behaviour == "honest" and role != "vehicle" and await is_busy(settings.name):
                    await town.clock.sleep(0.1)

    async def is_busy(name: str) -> bool:
        return not all(entry.ended for entry in await town.entries(name))

    await town.play(scenario(), limit_s=3_600)
    minted, found = town.ledger.minted_and_found
    assert minted == found


async def unpaid(town: Town, seller: str) -> tuple[int, int]:
    """Return the most that a seller delivered unpaid in a dialogue, and its slice. [base units]"""
    found = await memories(town, seller)
    assert town.balance(seller) == GRANT + sum(entry.paid for entry, _ in found)
    slices = [memory.terms.slice_amount for _, memory in found if memory.terms is not None]
    return max(memory.delivered - entry.paid for entry, memory in found), max(slices)


async def overpaid(town: Town, buyer: str, seller: str) -> tuple[int, int]:
    """Return what a buyer lost beyond what it was given, and the slice. [base units]"""
    found = await memories(town, seller)
    given = sum(memory.delivered for _, memory in found)
    slices = [memory.terms.slice_amount for _, memory in found if memory.terms is not None]
    return GRANT - town.balance(buyer) - given, max(slices)


async def test_double_spending_car_gets_no_energy_and_no_crossing(town: Town) -> None:
    """The seller loses nothing."""
    thief = car("mallory", itinerary=(*CHARGE, *THROUGH_THE_GATE), place="square")
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (gate("gate"), "toll", "honest"),
        (thief, "vehicle", "double_spends"),
    )
    assert town.balance("mill") == town.balance("gate") == GRANT
    assert Kind.SETTLE not in town.ledger.kinds()
    assert Kind.HOLD not in town.ledger.kinds()
    assert town.ledger.ledger.balance(accomplice(key_of("mallory")).public_key) >= 2
    charges, tolls = await memories(town, "mill"), await memories(town, "gate")
    assert charges
    assert tolls
    assert {entry.state for entry, _ in charges} == {State.FAILED}
    assert {memory.delivered for _, memory in charges} == {0}
    assert {entry.state for entry, _ in tolls} == {State.UNPAID}
    assert "SEQUENCE_USED" in tolls[0][0].reason


async def test_seller_that_skips_checking_the_reserved_funds_loses_more_than_one_micropayment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An injected bug, to show that the check is needed."""

    async def believed(self: LedgerChecks, hold: bytes, until_us: int) -> Hold | None:
        found = await memories(town, "mill")
        terms = found[-1][1].terms
        assert terms is not None
        return Hold(
            id=hold,
            payer=terms.buyer,
            payee=terms.seller,
            amount=terms.limits.amount_max,
            digest=terms.digest(),
            ends_at=terms.hold_until_us,
        )

    monkeypatch.setattr(LedgerChecks, "open_hold", believed)
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (car("mallory", itinerary=CHARGE), "vehicle", "double_spends"),
    )
    lost, one_slice = await unpaid(town, "mill")
    assert lost > one_slice


@pytest.mark.parametrize("behaviour", ["stops_paying", "replays_vouchers"])
@pytest.mark.parametrize("service", ["charge", "park"])
async def test_non_paying_car_costs_the_seller_at_most_one_micropayment(
    town: Town, behaviour: str, service: str
) -> None:
    """The seller ends the delivery, and fetches what it has good vouchers for.

    A car that is inside by then stays there until it has paid the rest.
    """
    shops = {
        "charge": (charger("mill", position_m=MILL), "charger", CHARGE),
        "park": (car_park("square", position_m=(0.0, 0.0)), "car_park", PARK),
    }
    shop, role, itinerary = shops[service]
    await play(
        town,
        (shop, role, "honest"),
        (car("mallory", itinerary=itinerary), "vehicle", behaviour),
    )
    found = await memories(town, shop.name)
    assert town.balance(shop.name) == GRANT + sum(entry.paid for entry, _ in found)
    stopped = found[:1] if service == "park" else found
    for entry, memory in stopped:
        assert memory.terms is not None
        assert 0 < memory.delivered - entry.paid <= memory.terms.slice_amount
        assert memory.unpaid_max <= memory.terms.slice_amount
        assert entry.ended
        # A car that is silent keeps its outlet, without power, until its hold ends.
        is_paused = (service, behaviour) == ("charge", "stops_paying")
        assert ("the hold ends soon" if is_paused else "voucher") in entry.reason
    if service == "park":
        await check_bought_out(town, found)


async def check_bought_out(town: Town, found: list[tuple[Entry, DialogueState]]) -> None:
    """Check that a car whose stay was stopped got out by paying all of it, in one more dialogue."""
    (first, before), (entry, memory) = found
    assert memory.terms is not None
    debt = memory.terms.tariff.elements[0]
    assert debt.kind is ElementKind.FLAT
    assert debt.price >= before.delivered - first.paid
    assert (entry.state, entry.paid) == (State.SETTLED, memory.delivered)
    (note,) = (await town.journals["square"].notes(PARKED_NOTE)).values()
    parked = msgspec.msgpack.decode(note, type=ParkedCar)
    assert parked.is_out
    assert parked.paid == first.paid + entry.paid


async def test_buyer_that_settles_its_own_hold_early_is_detected_and_blocked(town: Town) -> None:
    """The ledger lets a payer close its hold; the seller stops, proves it, and bars the key.

    The vouchers until then are lost, but not a slice more.
    """
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (car("mallory", itinerary=CHARGE), "vehicle", "settles_first"),
    )
    (entry, memory), *more = await memories(town, "mill")
    assert not more
    assert memory.terms is not None
    assert (entry.state, entry.paid) == (State.UNPAID, memory.bill.until(1).total)
    assert "closed the hold itself" in entry.reason
    assert memory.vouched <= settles_first.VOUCHERS + 2, "it was seen at the next voucher"
    assert memory.delivered <= memory.vouched_amount + memory.terms.slice_amount
    proof = Shortfall.parse(town.receipts["mill"].kept[f"{entry.dialogue}.shortfall.json"])
    assert proof.buyer == key_of("mallory").public_key
    assert proof.amount == memory.vouched_amount - entry.paid > 0
    again = [each for each in await town.entries("mallory") if not each.agreed]
    assert again
    assert all("because you closed a hold for less" in each.reason for each in again)
    await unpaid(town, "mill")


async def test_seller_that_does_not_monitor_the_hold_keeps_delivering_unpaid(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An injected bug, to show that the check is needed."""

    async def never(self: LedgerChecks, hold: bytes) -> bool:
        return False

    monkeypatch.setattr(LedgerChecks, "is_closed", never)
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (car("mallory", itinerary=CHARGE), "vehicle", "settles_first"),
    )
    (entry, memory), *_ = await memories(town, "mill")
    assert entry.state == State.UNPAID
    assert memory.vouched > settles_first.VOUCHERS + 2


async def test_seller_that_skips_voucher_checks_loses_more_than_one_micropayment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An injected bug, to show that the check is needed."""
    monkeypatch.setattr(SellerDialogue, "_check_voucher", lambda *_: None)
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (car("mallory", itinerary=CHARGE), "vehicle", "replays_vouchers"),
    )
    (_, memory), *_ = await memories(town, "mill")
    assert memory.terms is not None
    assert GRANT + memory.delivered - town.balance("mill") > memory.terms.slice_amount


@pytest.mark.parametrize("behaviour", ["over_reads", "forges_bills"])
async def test_car_stops_paying_for_an_implausible_or_forged_bill(
    town: Town, behaviour: str
) -> None:
    """It gives the reason, and loses at most one slice, or nothing for a forged price."""
    shop = charger("mill", position_m=MILL, outlets=(STRONG,), site_power_w=150_000)
    await play(
        town,
        (shop, "charger", behaviour),
        (car("anna", itinerary=CHARGE), "vehicle", "honest"),
    )
    lost, one_slice = await overpaid(town, "anna", "mill")
    assert lost <= (one_slice if behaviour == "over_reads" else 0)
    (entry, memory), *_ = await memories(town, "anna")
    assert "possible" in entry.reason or "costs" in entry.reason
    assert memory.vouched_amount == entry.paid
    assert not [hold for hold in town.ledger.holds.values() if hold.open]


async def test_car_that_skips_checking_meter_readings_overpays_by_more_than_one_micropayment(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An injected bug, to show that the check is needed."""
    monkeypatch.setattr(buyer, "check_demand", lambda *_, **__: None)
    shop = charger("mill", position_m=MILL, outlets=(STRONG,), site_power_w=150_000)
    await play(
        town,
        (shop, "charger", "over_reads"),
        (car("anna", itinerary=CHARGE), "vehicle", "honest"),
    )
    lost, one_slice = await overpaid(town, "anna", "mill")
    assert lost > one_slice


async def test_buyer_reclaims_a_hold_that_the_seller_never_releases(town: Town) -> None:
    """Whatever the seller does not do, the buyer has its money again when the hold ends."""
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "keeps_holds"),
        (car("anna", itinerary=CHARGE), "vehicle", "honest"),
    )
    assert town.balance("anna") == GRANT
    ends = {entry.state for entry, _ in await memories(town, "anna")}
    assert State.RECLAIMED in ends
    assert all(entry.ended for entry in await town.entries("anna"))
    assert Kind.RECLAIM in town.ledger.kinds()


async def test_gate_that_denies_the_payment_is_not_paid_twice(town: Town) -> None:
    """The ledger proves the first payment."""
    await play(
        town,
        (gate("gate"), "toll", "denies_payment"),
        (car("anna", itinerary=THROUGH_THE_GATE, place="square"), "vehicle", "honest"),
    )
    assert town.balance("anna") == GRANT - TOLL
    ((entry, _),) = await memories(town, "anna")
    assert (entry.state, entry.paid) == (State.SETTLED, TOLL)
    assert entry.reason == "you have not paid"
    assert town.receipts["anna"].kept


def messages_by_buyer(monkeypatch: pytest.MonkeyPatch) -> Counter[bytes]:
    """Count the messages that sellers process from now on; their journals omit mere calls."""
    counts, receive = Counter[bytes](), SellerDialogue.receive

    def counted(dialogue, *arguments, **named):
        counts[dialogue.memory.partner] += 1
        return receive(dialogue, *arguments, **named)

    monkeypatch.setattr(SellerDialogue, "receive", counted)
    return counts


async def test_honest_car_charges_during_a_flood_of_requests(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Nothing of the flood is saved."""
    callers = messages_by_buyer(monkeypatch)
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (car("mallory"), "vehicle", "floods_calls"),
        (car("anna", itinerary=CHARGE), "vehicle", "honest"),
    )
    ((entry, _),) = await memories(town, "anna")
    assert entry.state == State.SETTLED
    assert set(callers) > {key_of("anna").public_key}
    assert len(await town.entries("mill")) == 1
    await town.check_books("anna", "mill")


async def test_attacker_sending_arbitrary_messages_costs_honest_agents_nothing(
    town: Town, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An honest car still charges and passes the gate, and all accounts agree."""
    stranger = StrangerSettings(
        name="mallory", network="town", key_file="unused", ledger=LEDGER, lasts_s=30, rate_hz=50
    )
    callers = messages_by_buyer(monkeypatch)
    await play(
        town,
        (charger("mill", position_m=MILL), "charger", "honest"),
        (gate("gate"), "toll", "honest"),
        (stranger, "stranger", "meddles"),
        (car("anna", itinerary=(*CHARGE, *THROUGH_THE_GATE)), "vehicle", "honest"),
    )
    ends = [entry.state for entry, _ in await memories(town, "anna")]
    assert ends == [State.SETTLED, State.SETTLED]
    assert town.balance("mallory") == GRANT
    assert callers[key_of("mallory").public_key]
    await town.check_books("anna", "mill", "gate")


def test_every_adversary_behaviour_is_covered_by_a_test_or_scenario() -> None:
    """This file runs each listed adversary against honest agents.

    The exceptions are the data cheats, in `test_simulation`, and the thieves, in
    `test_thief_in_simulation`.
    """
    thieves = (Path(__file__).parents[2] / "trading").glob("*thief.toml")
    places = (Path(__file__), find_scenario("air_and_bays"), *thieves)
    text = "".join(place.read_text("utf-8") for place in places)
    assert [name for name in BEHAVIOURS if f'"{name}"' not in text] == []
