"""A person buys at a station with two outlets, beside another car: each pays for its own.

Node, broker, site and buyer are real; the station is the npm package `ocpp-rpc`.
"""

import asyncio
import signal
from pathlib import Path

import pytest

from charger_agent import outlet_meter
from tangleway.buying import (
    CardBuyer,
    OfferRefusedError,
    PurchaseOrder,
    PurchaseResult,
    RunningPurchase,
    purchase as purchases,
    write_card,
)
from tangleway.cli.buy import steps as buy_steps
from tangleway.runtime.places.access import PlaceAccess
from tests.integration.support.charging_street import ENERGY_PRICE, SLICE_WH
from tests.integration.support.mill import CAR_W, Mill
from tests.integration.support.terminal import on_a_terminal

PLUGGED_TO_POWER_S = 5.0
"""How long power may take after the cable was plugged in. [real s]"""


async def bought(buyer: CardBuyer, order: PurchaseOrder) -> PurchaseResult:
    """Buy, and return what came of it."""
    purchase = await buyer.buy(await buyer.ask(order))
    return await purchase.result()


async def flowing(purchase: RunningPurchase, energy_wh: int = 1) -> None:
    """Wait until a purchase has brought some energy. [Wh]"""
    async for progress in purchase.progress():
        if progress.energy_wh >= energy_wh:
            return


async def test_two_buyers_at_one_station_each_pay_for_their_own_outlet(mill: Mill) -> None:
    """The neighbour has plugged in first."""
    await mill.plug(1)
    await mill.plug(2)
    async with mill.buyer(mill.card()) as anna, mill.buyer(mill.card()) as ben:
        hers, his = await asyncio.gather(
            bought(anna, PurchaseOrder(seller=mill.name, place="2", energy_wh=300)),
            bought(ben, PurchaseOrder(seller=mill.name, place="1", energy_wh=200)),
        )
    for result, outlet, wanted_wh in ((hers, 2, 300), (his, 1, 200)):
        assert (result.state, result.place) == ("settled", str(outlet))
        assert result.energy_wh == pytest.approx(wanted_wh, abs=60)
        assert result.paid == pytest.approx(result.energy_wh * ENERGY_PRICE // 1_000, abs=2)
        assert mill.charged_wh(outlet) == pytest.approx(result.energy_wh, abs=SLICE_WH)


async def test_power_flows_within_seconds_of_plugging_in(mill: Mill) -> None:
    """The purchase comes first, then the cable."""
    async with mill.buyer(mill.card()) as anna:
        purchase = await anna.buy(
            await anna.ask(PurchaseOrder(seller=mill.name, place="2", energy_wh=200))
        )
        await mill.station.until("heard", action="RemoteStartTransaction")
        began_s = asyncio.get_running_loop().time()
        mill.station.tell("plug", outlet=2, watts=CAR_W)
        await mill.station.until("status", status="Charging", outlet=2)
        assert asyncio.get_running_loop().time() - began_s < PLUGGED_TO_POWER_S
        assert (await purchase.result()).reason == "the agreed energy is delivered"
    assert mill.station.all("began", outlet=1) == []


async def test_charge_without_a_requested_energy_ends_when_the_car_is_full(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(purchases, "FULL_S", 5.0)
    monkeypatch.setattr(outlet_meter, "PAUSES_S", 1e6)  # Simulated time may run fast.
    await mill.plug(2, needs=150)
    async with mill.buyer(mill.card()) as anna:
        result = await bought(anna, PurchaseOrder(seller=mill.name, place="2"))
    assert (result.energy_wh, result.reason) == (pytest.approx(150, abs=2), purchases.CAR_IS_FULL)


async def test_buyer_who_unplugs_does_not_pay_for_the_next_car(mill: Mill) -> None:
    """No energy flows at that outlet until the next driver has bought."""
    await mill.plug(2)
    async with mill.buyer(mill.card()) as anna, mill.buyer(mill.card()) as ben:
        purchase = await anna.buy(await anna.ask(PurchaseOrder(seller=mill.name, place="2")))
        await flowing(purchase, 100)
        await mill.unplug(2)
        result = await purchase.result()
        assert "cable" in result.reason
        await mill.plug(2)
        assert len(mill.station.all("began", outlet=2)) == 1
        his = await bought(ben, PurchaseOrder(seller=mill.name, place="2", energy_wh=100))
        assert his.energy_wh == pytest.approx(100, abs=60)


async def test_repeating_an_order_after_a_crash_buys_only_the_remaining_energy(mill: Mill) -> None:
    """The energy delivered before is paid once."""
    await mill.plug(2)
    card, order = mill.card(), PurchaseOrder(seller=mill.name, place="2", energy_wh=500)

    async def crash() -> None:
        async with mill.buyer(card) as anna:
            await flowing(await anna.buy(await anna.ask(order)), 150)
            raise ConnectionAbortedError

    with pytest.raises(ConnectionAbortedError):
        await crash()
    async with mill.buyer(card) as anna:
        visit = await anna.interrupted_visit()
        assert visit.is_continued_by(order, now_us=anna.runtime.clock.now_us())
        offer = await anna.ask_for(visit)
        assert not offer.has_unknown_car
        result = await (await anna.buy(offer, visit=visit)).result()
        await anna.forget()
        assert await anna.interrupted_visit() is None
    assert result.energy_wh == pytest.approx(500, abs=60)
    assert result.paid == pytest.approx(result.energy_wh * ENERGY_PRICE // 1_000, abs=2)
    assert mill.charged_wh(2) == pytest.approx(500, abs=60 + SLICE_WH)


async def test_buyer_asks_again_until_a_site_that_ignores_its_outlet_choice_offers_that_outlet(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It ignores the field, and offers its strongest free outlet: each call gets another one."""
    everywhere = lambda _self, _buyer, _place, outlets: (list(outlets),)  # noqa: E731
    monkeypatch.setattr(PlaceAccess, "choose_or_refuse", everywhere)
    async with mill.buyer(mill.card()) as anna:
        for place in ("2", "1"):
            offer = await anna.ask(PurchaseOrder(seller=mill.name, place=place, energy_wh=200))
            assert offer.terms.place == place
            await anna.decline(offer, "only a look")


async def test_buy_command_asks_whether_the_plugged_in_car_is_the_users(
    real_mill: Mill, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With a no, nothing is bought; after a yes, Ctrl+C ends the charge and pays."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    write_card(tmp_path / "anna.toml", real_mill.card())
    words = ("buy", real_mill.name, "--outlet", "2", "--card", str(tmp_path / "anna.toml"))
    await real_mill.plug(2)

    def say_no() -> tuple[int, str]:
        with on_a_terminal(*words) as anna:
            anna.answer("Is it yours? [y/N]", "")
            return anna.end()

    def charge() -> tuple[int, str]:
        with on_a_terminal(*words) as anna:
            anna.answer("Is it yours? [y/N]", "y")
            anna.answer("Is your car charging?", "y")
            anna.wait_for("kW")
            anna.process.send_signal(signal.SIGINT)
            return anna.end()

    assert await asyncio.to_thread(say_no) == (OfferRefusedError.exit_code, "")
    assert real_mill.station.all("began") == []
    code, reported = await asyncio.to_thread(charge)
    assert code == 0
    assert f"at {real_mill.name.partition('@')[0]}, outlet 2." in reported
    assert "The session has ended: stopped by the buyer." in reported
    assert "Receipt: " in reported


async def test_charge_stops_if_the_user_never_confirms_that_the_right_car_is_charging(
    mill: Mill, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The user has first claimed the cable by mistake."""

    async def answer(question: str, *, usual: bool) -> bool:
        if "yours" not in question:
            await asyncio.Event().wait()
        return True

    monkeypatch.setattr(buy_steps, "PROOF_S", 1.0)
    monkeypatch.setattr(buy_steps, "ask_yes_or_no", answer)
    monkeypatch.setattr(buy_steps.sys.stdin, "isatty", lambda: True)
    await mill.plug(1)
    async with mill.buyer(mill.card()) as anna:
        order = PurchaseOrder(seller=mill.name, place="1")
        result = await buy_steps.Checkout(anna, order, is_sure=False).buy()
    assert result.reason == "nobody confirmed that the right car is charging"
    assert 0 < result.energy_wh == pytest.approx(mill.charged_wh(1), abs=SLICE_WH)
