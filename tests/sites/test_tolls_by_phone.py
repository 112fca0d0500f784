"""A visitor pays a toll on the kiosk's page, and pays exactly what the gate has received."""

from contextlib import asynccontextmanager

import pytest

from ledger_core import TOKEN
from parking_agent import TollPricing
from parking_agent.closures import closure_of
from parking_agent.operator_commands import SiteStanding
from tangleway.basics.plate_text import barrier_hash, plate_hash
from tangleway.kiosk.sales.saved_sales import SaleStage
from tangleway.negotiation import DialogueState, Service
from tangleway.runtime import SystemClock
from tests.support.kiosk.bank_card_town import open_street
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import gate, open_shop
from tests.support.town.town import Town

CLASSES = {"car": TOKEN, "truck": 3 * TOKEN}
BRIDGE = gate(pricing=TollPricing(classes=CLASSES))


@asynccontextmanager
async def open_bridge(classes):
    settings = gate(pricing=TollPricing(classes=classes))
    town = Town(speed=1.0)
    await town.grant("kiosk", 10 * TOKEN)
    async with town.playing(100_000, step_s=0.25), open_shop(town, settings) as shop:
        await shop.runtime.discovery.advertise(
            endpoint=shop.desk.endpoint,
            services=(Service.TOLL,),
            position_m=settings.position_m,
            details={"classes": classes},
        )
        yield town, shop


@pytest.fixture
async def bridge():
    async with open_bridge(CLASSES) as opened:
        yield opened


async def test_visitor_chooses_the_vehicle_class_and_pays_once_despite_a_repeated_form(
    bridge, tmp_path
):
    town, _ = bridge
    async with town_kiosk(town, "gate") as at, at.phones(tmp_path) as settings:
        code = await at.cards.issue(5 * TOKEN)
        async with phone_of(settings) as phone:
            assert 'href="/at/gate/truck"' in await phone.load("/at/gate")
            assert "no such place" in await phone.load("/at/gate/tank")
            form = await phone.load("/at/gate/truck")
            for _ in range(2):  # The browser's Back button shows the form again.
                phone.text, phone.address = form, f"{settings.address}/at/gate/truck"
                await phone.tap(code=code)
                await phone.until("The toll is paid")
            assert town.balance("gate") == 3 * TOKEN

            await phone.load("/at/gate/truck")
            assert "holds too little for this: use another card" in await phone.tap(code=code)
        assert await at.cards.balance(await at.cards.find(code)) == 2 * TOKEN


async def test_visitors_see_that_a_gate_is_closed_but_not_the_staffs_reason(bridge, tmp_path):
    town, shop = bridge
    shop.backend.closure = closure_of(SiteStanding.CLOSED, "flood", seller="bridge")
    async with (
        town_kiosk(town, "gate") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        page = await phone.load("/at/gate")
    assert ("This site is closed" in page, "flood" in page) == (True, False)
    assert "(flood)" in shop.backend.faults["site"]


@pytest.mark.parametrize("turns", range(0, 32, 2))
async def test_card_is_debited_exactly_what_the_gate_received_despite_a_kiosk_crash(bridge, turns):
    town, _ = bridge
    async with town_kiosk(town, "gate") as at:
        card = await at.cards.find(await at.cards.issue(5 * TOKEN))
        before = await at.cards.balance(card)
        await at.kiosk.begin("sale", card, await at.kiosk.quote("gate", ""))
        for _ in range(turns):  # of the event loop
            await SystemClock().sleep(0)

    async with town_kiosk(town, "gate") as at:
        while (await at.kiosk.sale("sale")).stage is not SaleStage.ENDED:
            await town.clock.sleep(1)
        await town.clock.sleep(120)
        assert before - await at.cards.balance(card) == town.balance("gate")


async def test_a_bank_card_pays_a_toll(tmp_path):
    async with open_street(tmp_path, BRIDGE) as street:
        visitor = await street.visitor()
        assert "exit code" not in await visitor.choose_bank("/at/gate")
        await visitor.pay()
        await visitor.until("The toll is paid")
        assert ((await street.sale()).paid, street.earned()) == (TOKEN, 100)


async def advertise_gantry(town, shop):
    await shop.runtime.discovery.advertise(
        endpoint=shop.desk.endpoint,
        services=(Service.TOLL,),
        position_m=BRIDGE.position_m,
        details={"gantry": {}, "reads_plates": True},
    )
    await town.clock.sleep(10)


async def test_gantrys_form_that_is_sent_again_pays_again_only_for_another_plate(bridge, tmp_path):
    town, shop = bridge
    await advertise_gantry(town, shop)
    async with town_kiosk(town, "gate") as at, at.phones(tmp_path) as settings:
        code = await at.cards.issue(5 * TOKEN)
        async with phone_of(settings) as phone:
            form = await phone.load("/at/gate")
            for plate, tolls in [("TEST1234", 1), ("test 1234", 1), ("TEST1243", 2)]:
                phone.text, phone.address = form, f"{settings.address}/at/gate"
                await phone.tap(code=code, plate=plate)
                await phone.until("The toll is paid")
                assert town.balance("gate") == tolls * TOKEN


async def test_a_gantry_gets_the_hash_of_the_corrected_plate_and_the_bank_gets_nothing(tmp_path):
    async with open_street(tmp_path, BRIDGE) as street:
        await advertise_gantry(street.town, street.shop)
        visitor = await street.visitor()
        await visitor.load("/at/gate")
        form = visitor.page, visitor.address
        await visitor.tap("Pay by card", plate="TEST1243")
        visitor.page, visitor.address = form  # The browser's Back button.
        assert "TEST1234" not in await visitor.tap("Pay by card", plate="TEST1234")
        await visitor.until("Pay")
        await visitor.pay()
        await visitor.until("The toll is paid")

        (sale,) = await street.shop.runtime.journal.latest_sales(1)
        memory = DialogueState.decode(sale.snapshot)
        car = memory.call.car
        assert car.plate_hash == plate_hash(
            "TEST1234", payer=memory.partner, at_us=car.plate_typed_us
        )


async def test_gate_with_a_camera_gets_the_hash_of_the_typed_plate(bridge, tmp_path):
    town, shop = bridge
    await shop.runtime.discovery.advertise(
        endpoint=shop.desk.endpoint,
        services=(Service.TOLL,),
        position_m=BRIDGE.position_m,
        details={"classes": CLASSES, "camera_decides": ["gate"]},
    )
    async with town_kiosk(town, "gate") as at, at.phones(tmp_path) as settings:
        code = await at.cards.issue(5 * TOKEN)
        async with phone_of(settings) as phone:
            assert 'name="plate"' in await phone.load("/at/gate")
            await phone.tap(code=code, plate="b-os 123")
            await phone.until("The toll is paid")

    (sale,) = await shop.runtime.journal.latest_sales(1)
    car = DialogueState.decode(sale.snapshot).call.car
    assert (car.barrier_hash, car.plate_hash) == (barrier_hash("805123", seller="gate"), b"")


async def test_free_class_opens_the_barrier_for_one_tap_without_a_card_and_not_for_a_look(
    tmp_path, monkeypatch
):
    async with (
        open_bridge({"car": 0, "truck": 3 * TOKEN}) as (town, shop),
        town_kiosk(town, "gate") as at,
        at.phones(tmp_path) as settings,
        phone_of(settings) as phone,
    ):
        openings = []

        async def pulse_open(seconds):
            openings.append(seconds)

        monkeypatch.setattr(shop.backend.gates["gate"], "pulse_open", pulse_open)
        assert "at the barrier" in await phone.load("/")
        page = await phone.load("/at/gate")
        assert "Pay the toll of 3" in page
        assert 'href="/at/gate/car"' in page
        assert not openings

        page = await phone.load("/at/gate/car")
        assert "Nothing is due" in page
        assert "Pay the toll" not in page
        assert 'href="/at/gate/truck"' in page
        await town.clock.sleep(5)
        assert not openings

        assert "The barrier opens" in await phone.tap()
        await town.clock.sleep(5)
        assert len(openings) == 1


async def test_a_barrier_that_does_not_open_costs_the_visitor_nothing(
    bridge, tmp_path, monkeypatch
):
    town, shop = bridge

    async def jam(*_, **__):
        raise OSError("the relay does not answer")

    monkeypatch.setattr(shop.backend.gates["gate"], "pulse_open", jam)
    async with town_kiosk(town, "gate") as at, at.phones(tmp_path) as settings:
        code = await at.cards.issue(5 * TOKEN)
        async with phone_of(settings) as phone:
            await phone.load("/at/gate")
            await phone.tap(code=code)
            page = await phone.until("Try again")
        assert "Nothing was paid" in page
        assert "The gate did not open" in page
        assert await at.cards.balance(await at.cards.find(code)) == 5 * TOKEN
