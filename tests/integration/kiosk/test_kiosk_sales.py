"""Sales of a kiosk go wrong: payers pay for what they got, once, and for nothing else.

Site, ledger and npm station are real. Payments are the kiosk's prepaid cards behind a line that
loses answers.
"""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec
import pytest

from charger_agent.drivers.ocpp.transactions import card_starts, kiosk_link
from ledger_core import TOKEN, RefusedError
from tangleway.buying import OfferRefusedError
from tangleway.kiosk.cards.prepaid import PrepaidCards
from tangleway.kiosk.desk import Desk
from tangleway.kiosk.errors import PaymentServiceUnavailableError
from tangleway.kiosk.kiosk import Kiosk
from tangleway.kiosk.offers import seller_offers
from tangleway.kiosk.reasons import Reason
from tangleway.kiosk.rfid import presented_ids
from tangleway.kiosk.rfid.link_requests import LINK_S
from tangleway.kiosk.rfid.linked_ids import LinkedIds
from tangleway.kiosk.rfid.presented_ids import PresentedId
from tangleway.kiosk.rfid.readers import CardReaders
from tangleway.kiosk.sales import reserved_money as reservations
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.runtime import SystemClock, serve_operator_socket
from tests.integration.support.charging_street import ENERGY_PRICE, Bank, simulation_speed
from tests.integration.support.mill import CAR_W, Mill, open_mill
from tests.support.patience import PATIENCE_S, until


class LostAnswers:
    """Payments that do what they are asked for, and do not say so the first time.

    Args:
        payments: What is asked.
        lost: Requests whose first answer is lost.
    """

    def __init__(self, payments, *lost):
        self._payments, self._lost = payments, set(lost)
        self.heard = []

    async def reserve(self, sale, payer, amount):
        return await self._ask("reserve", sale, payer, amount)

    async def capture(self, sale, amount):
        await self._ask("capture", sale, amount)

    async def release(self, sale):
        await self._ask("release", sale)

    async def _ask(self, request, *words):
        self.heard.append(request)
        answer = await getattr(self._payments, request)(*words)
        if request in self._lost:
            self._lost.remove(request)
            raise PaymentServiceUnavailableError("no answer")
        return answer


class Counter:
    """A kiosk at the mill, with one card that holds ten tokens."""

    def __init__(self, kiosk, cards, card):
        self.kiosk, self.cards, self.card = kiosk, cards, card

    async def begin(self, number="a", place="2", payer="", **changes):
        """Agree to what is shown at an outlet."""
        shown = await self.kiosk.quote("mill", place)
        shown = msgspec.structs.replace(shown, **changes)
        await self.kiosk.begin(number, payer or self.card, shown)

    async def ended(self, number="a"):
        """Return a sale once it has ended."""

        async def has_ended():
            return (await self.kiosk.sale(number)).stage is SaleStage.ENDED

        await until(has_ended, "the end of the sale")
        return await self.kiosk.sale(number)

    async def charging(self, number="a", energy_wh=1):
        """Wait until a sale has brought energy."""

        async def has_charged():
            live = self.kiosk.live(number)
            assert live is not None, await self.kiosk.sale(number)
            return live.progress is not None and live.progress.energy_wh >= energy_wh

        await until(has_charged, "energy")
        return self.kiosk.live(number)

    async def spent(self, card=""):
        """Return what was taken from a card."""
        return 10 * TOKEN - await self.cards.balance(card or self.card)


@pytest.fixture
async def mill(
    bank: Bank,
    tmp_path: Path,
    server_program: Callable[[str], Path],
    monkeypatch: pytest.MonkeyPatch,
) -> AsyncIterator[Mill]:
    """Return a site whose station has come; prices are asked for anew each time."""
    monkeypatch.setattr(seller_offers, "QUOTE_S", 0.0)
    async with open_mill(
        bank, tmp_path, server_program("mosquitto"), speed=simulation_speed()
    ) as found:
        yield found


@asynccontextmanager
async def counter(mill, money, *lost):
    """Run a kiosk for the length of a block; the same money is the same kiosk."""
    async with mill.buyer(money) as buyer:
        cards = PrepaidCards(buyer.runtime.journal, secret=b"s" * 32)
        payments = LostAnswers(cards, *lost)
        opening = Kiosk.open(buyer, payments, sellers=(mill.name,), up_to=10 * TOKEN)
        async with opening as kiosk:
            card = await cards.find(await cards.issue(10 * TOKEN))
            yield Counter(kiosk, cards, card)


async def test_lost_payment_service_responses_cause_no_wrong_charge(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Without an answer to the reservation nothing is bought; a capture is repeated."""
    monkeypatch.setattr(reservations, "TRY_AGAIN_S", 0.1)
    await mill.plug(2)
    async with counter(mill, mill.card(), "reserve", "release", "capture") as at:
        await at.begin("a")
        assert (await at.ended("a")).reason == "the payment service does not answer"
        assert await at.spent() == 0
        assert mill.station.all("began") == []
        await at.begin("b")
        (await at.charging("b", 100)).stop()
        sale = await at.ended("b")
        assert sale.reason == Reason.STOPPED
        assert sale.energy_wh == pytest.approx(mill.charged_wh(2), abs=2)
        assert (
            await at.spent()
            == sale.paid
            == pytest.approx(sale.energy_wh * ENERGY_PRICE // 1_000, abs=2)
        )


async def test_purchase_is_refused_if_price_or_car_changed_and_is_never_made_twice(
    mill: Mill,
) -> None:
    """It is also refused for an unknown payer, or one that pays for another charge."""
    await mill.plug(2)
    async with counter(mill, mill.card()) as at:
        shown = await at.kiosk.quote("mill", "2")
        cheap = msgspec.structs.replace(shown.tariff.elements[0], price=ENERGY_PRICE - 1)
        await at.begin("dearer", tariff=msgspec.structs.replace(shown.tariff, elements=(cheap,)))
        assert "the price has changed" in (await at.ended("dearer")).reason
        await at.begin("later", plugged_us=shown.plugged_us - 60_000_000)
        assert "another car has come" in (await at.ended("later")).reason
        await at.begin("unknown", payer="0" * 32)
        assert "not known" in (await at.ended("unknown")).reason
        assert mill.station.all("began") == []
        await asyncio.gather(*(at.begin("twice") for _ in range(3)))
        with pytest.raises(OfferRefusedError, match="pays for another charge"):
            await at.begin("elsewhere", place="1")
        (await at.charging("twice", 50)).stop()
        await at.ended("twice")
        await at.begin("twice")
        assert len(mill.station.all("began")) == 1
        assert await at.spent() == (await at.kiosk.sale("twice")).paid


async def link_to(at, ids, hold_up):
    """Link an id at outlet 1 to the card of a kiosk, once it was read there."""
    place = {"seller": "mill", "place": "1"}
    ids.request_link(at.card, **place, daily_limit=5 * TOKEN)
    hold_up()
    await until(lambda: ids.request_of(at.card, **place).read_us, "the id")
    read_us = ids.request_of(at.card, **place).read_us
    assert await ids.link(at.card, **place, read_us=read_us)


async def test_rfid_tap_does_not_pay_for_a_car_plugged_in_long_before(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its owner has not plugged in yet, and the neighbour has not paid yet."""
    await mill.plug(1)
    async with counter(mill, mill.card()) as at:
        ids = LinkedIds(mill.street.car.journal, clock=mill.street.car.clock, secret=b"s" * 32)
        place = {"seller": "mill", "place": "1"}
        ids.request_link(at.card, **place, daily_limit=TOKEN)
        held_up = PresentedId(token="04656B82", seller="mill", outlets=("1",))
        reader = CardReaders(at.kiosk, ids)
        with pytest.raises(RefusedError, match="linked to no prepaid card"):
            await reader.present(msgspec.structs.replace(held_up, ago_s=int(LINK_S)))
        await reader.present(held_up)
        read_us = ids.request_of(at.card, **place).read_us
        assert await ids.link(at.card, **place, read_us=read_us)
        monkeypatch.setattr(presented_ids, "PLUG_IN_US", -PATIENCE_S * 1_000_000)
        with pytest.raises(RefusedError, match="no car was plugged in just now"):
            await reader.present(held_up)
        monkeypatch.undo()
        await reader.present(held_up)
        number = at.kiosk.sale_at("mill", "1").number
        (await at.charging(number)).stop()
        assert (await at.ended(number)).paid == await at.spent() > 0


@pytest.fixture(params=["ocpp1.6", "ocpp2.0.1"])
async def either_mill(
    request: pytest.FixtureRequest,
    bank: Bank,
    tmp_path: Path,
    server_program: Callable[[str], Path],
) -> AsyncIterator[Mill]:
    """Return a site whose station speaks one version or the other."""
    program, speed = server_program("mosquitto"), simulation_speed()
    async with open_mill(bank, tmp_path, program, speed=speed, protocol=request.param) as found:
        yield found


@asynccontextmanager
async def readers_at(at, mill):
    """Let the site pass ids to a kiosk for the length of a block; yield the linked ids."""
    runtime, folder = mill.street.car, mill.folder / "kiosk"
    folder.mkdir()
    ids = LinkedIds(runtime.journal, clock=runtime.clock, secret=b"s" * 32)
    reader = CardReaders(at.kiosk, ids)
    answer = Desk(at.cards, reader, at.kiosk).answer
    async with serve_operator_socket(
        folder / "kiosk.sock", answer, clock=runtime.clock, log=runtime.log
    ):
        yield ids


async def test_station_that_starts_without_authorize_sells_once_per_rfid_tap(
    either_mill: Mill,
) -> None:
    """It starts for an unknown card, or has done so while it was offline."""
    mill, tag = either_mill, "04656B82EB2CDD"
    async with counter(mill, mill.card()) as at, readers_at(at, mill) as ids:
        await mill.plug(1)
        await link_to(at, ids, lambda: mill.station.tell("start", token=tag))
        assert at.kiosk.sale_at("mill", "1") is None
        mill.station.tell("cut")
        mill.station.tell("start", token=tag)
        await mill.station.until_true(lambda: len(mill.station.all("began")) == 2, "a start")
        mill.station.tell("join")
        await until(lambda: at.kiosk.sale_at("mill", "1") is not None, "the sale")
        number = at.kiosk.sale_at("mill", "1").number
        (await at.charging(number, 50)).stop()
        sale = await at.ended(number)
        assert await at.spent() == sale.paid > 0
        assert sale.energy_wh < mill.charged_wh(1)  # What flowed offline is lost to the site.
    journals = b"".join(each.read_bytes() for each in mill.folder.rglob("*.db*"))
    assert tag.encode() not in journals.upper()


async def test_rfid_tap_reported_late_does_not_pay_for_a_later_car(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    """While the station was offline, it refused the card, and the next driver plugged in."""
    monkeypatch.setattr(kiosk_link, "LATE_US", 1)
    monkeypatch.setattr(card_starts, "LATE_US", 1)
    async with counter(mill, mill.card()) as at, readers_at(at, mill) as ids:

        async def link(token):
            await link_to(at, ids, lambda: mill.station.tell("start", token=token))

        def has_reported_ends(count):
            return len(mill.station.all("answered", action="StopTransaction")) == count

        await mill.plug(1)
        await link("04656B82EB2CDD")
        await mill.station.until_true(lambda: has_reported_ends(1), "its end")
        mill.station.tell("cut")
        mill.station.tell("limit", wh=0, reason="DeAuthorized")  # The site may have set 0 A.
        mill.station.tell("start", token="04656B82EB2CDD")
        await mill.station.until_true(lambda: len(mill.station.all("ended")) == 2, "an end")
        # The outage must outlast the error in the site's view of the station's clock.
        await SystemClock().sleep(2)
        mill.station.tell("unplug")
        mill.station.tell("plug", watts=CAR_W)
        mill.station.tell("join")
        await mill.station.until_true(lambda: has_reported_ends(2), "the old end")
        await link("04112233445566")  # The site passes ids on one after the other.
        assert at.kiosk.sale_at("mill", "1") is None
        assert await at.spent() == 0


async def test_authorize_and_start_with_the_same_card_count_as_one_tap(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A station that only the agent may start gets "unknown card", and starts anyway."""
    monkeypatch.setattr(card_starts.CardStarts, "_may_start_itself", False)
    async with counter(mill, mill.card()) as at, readers_at(at, mill) as ids:

        async def hold_up(tag):
            await link_to(at, ids, lambda: mill.station.tell("tap", token=tag))

        await mill.plug(1)
        await hold_up("04656B82EB2CDD")
        mill.station.tell("start", token="04656B82EB2CDD")
        await mill.station.until("answered", action="StopTransaction")
        await hold_up("04112233445566")  # The site passes ids on one after the other.
        assert at.kiosk.sale_at("mill", "1") is None
        assert await at.spent() == 0


async def test_kiosk_restarted_during_a_charge_bills_only_the_delivered_energy(mill: Mill) -> None:
    await mill.plug(2)
    money = mill.card()
    async with counter(mill, money) as at:
        await at.begin()
        await at.charging(energy_wh=150)
        card = at.card
    async with counter(mill, money) as at:
        (await at.charging(energy_wh=300)).stop()
        sale = await at.ended()
        assert sale.energy_wh == pytest.approx(mill.charged_wh(2), abs=120)
        assert (
            await at.spent(card)
            == sale.paid
            == pytest.approx(sale.energy_wh * ENERGY_PRICE // 1_000, abs=2)
        )
