"""A shop keeps its stock and its queue for buyers that can pay, and outlives its owner's bugs."""

import sqlite3
import threading
from contextlib import asynccontextmanager, closing

import msgspec

import tangleway as tw
from ledger_core import TOKEN
from tangleway.basics.own_code import lent_name
from tangleway.dashboard.model.agents import ShownAgent
from tangleway.negotiation import Cancel, CarDetails, Cfp, Counter, Needs, Service, Start
from tangleway.pricing.own_seller import checked_seller
from tangleway.pricing.own_shop import OwnShop
from tangleway.runtime import AgentSettings
from tests.limits.repeating import key
from tests.limits.strangers import CALL as CHARGE, Strangers, street
from tests.support.patience import beside
from tests.support.town.shopper import shopper
from tests.support.town.shops import Shop, charger, tariff
from tests.support.town.town import GRANT, LEDGER, key_of

PRICE = 1_000
CALL = Cfp(service=Service.ITEM, needs=Needs(place="pack"))
QUEUES = msgspec.structs.replace(CALL, car=CarDetails(queues=True))


class Swap(tw.Seller):
    item = "pack"
    price = PRICE / TOKEN
    stock = 1


def fail(*_):
    raise OSError("broken")


@asynccontextmanager
async def swap_street(town, **changes):
    """Yield a shop, a function that lets Anna agree on a pack, and strangers."""
    settings = AgentSettings(name="swap", network="town", key_file="unused", ledger=LEDGER)
    playing = town.playing(limit_s=10**5, step_s=0.25)
    async with playing, town.runtime(settings, "shop") as runtime, shopper(town) as anna:
        shop = OwnShop(runtime, checked_seller(type("Swap", (Swap,), changes)))
        async with beside(shop.run((0, 0))) as serving:
            adverts = await anna.runtime.discovery.find("shop", within_s=5)

            async def agree(**needs):
                needs = Needs(place="pack", **needs)
                [(_, session)] = await anna.desk.call(Service.ITEM, needs, adverts, car=QUEUES.car)
                assert await session.accept()
                return session

            yield shop, agree, Strangers(anna, Shop(runtime, shop, shop._sessions, serving))


async def cost_of(session):
    await session.pay()
    await session.result()
    return session.memory.paid - session.memory.credited


async def test_buyers_without_money_cannot_reserve_stock(town):
    async with swap_street(town) as (shop, agree, strangers):
        for number in range(20):
            talk = await strangers.offered(key(number), QUEUES)
            await talk.accept()
        assert "cannot pay" in (await talk.ask(Start(transfer=bytes(256)))).reason
        assert (shop.status["stock"], shop.status["serving"]) == (1, 0)
        assert await cost_of(await agree()) == PRICE


async def test_only_buyers_with_money_join_the_queue(town):
    await town.grant("pauper", PRICE - 1)
    async with swap_street(town) as (shop, _, strangers):
        await strangers.agree(key_of("ben"), CALL)
        for pair in (key(1), key_of("pauper"), key_of("eve")):
            assert (await strangers.offered(pair, QUEUES)).offer is None
        shown = ShownAgent(name="swap", role="shop")
        shown.update_seller(shop.status, 0)
        assert (shown.doing, shown.places_taken) == ("0 in stock, 1 waiting", 1)


async def test_reservation_ends_within_a_minute_after_the_buyers_account_is_emptied(town):
    async with swap_street(town) as (shop, agree, strangers), shopper(town, "eve") as eve:
        await strangers.agree(key_of("eve"), CALL)
        assert shop.status["stock"] == 0
        ben, soon_us = key_of("ben").public_key, town.clock.now_us() + 10_000_000
        await eve.runtime.wallet.pay(ben, GRANT, digest=bytes(32), deadline_us=soon_us)
        await town.clock.sleep(59)
        assert await cost_of(await agree()) == PRICE


async def test_item_reserved_but_not_collected_returns_to_stock_and_its_buyer_cannot_re_reserve(
    town,
):
    async with swap_street(town) as (shop, agree, strangers):
        await strangers.agree(key_of("eve"), CALL)
        assert shop.status["stock"] == 0
        await town.clock.sleep(1_000)
        await strangers.agree(key_of("eve"), CALL)
        assert await cost_of(await agree()) == PRICE


async def test_a_buyer_without_a_reservation_pays_only_if_an_item_is_left(town):
    async with swap_street(town) as (_, agree, strangers):
        in_an_hour = town.clock.now_us() + 3_600_000_000
        first, second = [await agree(arrival_us=in_an_hour) for _ in range(2)]
        await town.clock.sleep(11)  # Anna's turn ends.
        ben = await strangers.offered(key_of("ben"), CALL)
        await ben.accept()
        assert await cost_of(first) == 0
        await ben.ask(Cancel(reason="not now"))
        assert await cost_of(second) == PRICE


async def test_exceptions_in_a_shops_callbacks_raise_alerts_and_cost_the_buyer_nothing(town):
    async with swap_street(town, negotiate=fail, deliver=fail) as (shop, agree, strangers):
        talk = await strangers.offered(key(1), CALL)
        assert (await talk.ask(Counter(tariff=tariff(flat=1)))).terms.limits.amount_max == PRICE
        assert await cost_of(await agree()) == 0
        shop._seller.quote = fail
        assert (await strangers.offered(key(1), CALL)).offer is None
        assert shop.status["stock"] == 1
        for name in ("quote", "negotiate", "deliver"):
            alert = shop.status["faults"][name]
            assert alert.startswith(f"Swap.{name} failed with OSError('broken') in test_shop.py")


async def test_charger_gives_no_discount_if_its_negotiation_strategy_raises(town):
    with lent_name(fail) as name:
        pricing = msgspec.structs.replace(charger().pricing, negotiate=name)
        async with street(town, charger(pricing=pricing)) as (site, _, strangers):
            talk = await strangers.offered(key_of("ben"), CHARGE)
            offered = talk.offer.terms.tariff
            assert (await talk.ask(Counter(tariff=tariff(energy=1)))).terms.tariff == offered
            assert "no discount" in site.backend.status["faults"]["negotiation"]


async def test_hung_deliveries_are_refunded_and_neither_block_nor_change_a_later_one(town):
    released, calls = threading.Event(), []

    def deliver(self, sale):
        calls.append(threading.current_thread())
        if len(calls) <= 7:
            released.wait()
            self.stock = 0

    try:
        async with swap_street(town, stock=50, deliver=deliver) as (shop, agree, _):
            assert [await cost_of(await agree()) for _ in range(7)] == [0] * 7
            assert "deliver took over 20 s" in shop.status["faults"]["deliver"]
            assert await cost_of(await agree()) == PRICE
            released.set()
            for thread in calls:
                thread.join()
            assert (shop.status["stock"], shop.status["faults"]) == (49, {})
    finally:
        released.set()


async def test_negotiate_callback_that_times_out_gives_no_discount_and_changes_no_state(town):
    released = threading.Event()

    def negotiate(self, talk):
        released.wait()
        self.stock = 0
        return talk.bid

    async with swap_street(town, negotiate=negotiate) as (shop, _, strangers):
        talk = await strangers.offered(key(1), CALL)
        answer = await talk.ask(Counter(tariff=tariff(flat=1)))
        released.set()
        assert shop._callers["negotiate"]._latest.done.wait(30)
        assert (answer.terms.limits.amount_max, shop.status["stock"]) == (PRICE, 1)


async def test_shop_callbacks_can_use_a_sqlite_connection_opened_at_startup(town):
    def quote(self, request):
        return self._db.execute("select price from packs").fetchone()[0]

    async def deliver(self, sale):
        self._db.execute("update packs set price = 2 * price")

    with closing(sqlite3.connect(":memory:")) as db:
        db.execute("create table packs as select ? as price", [PRICE / TOKEN])
        changes = {"stock": 2, "price": None, "quote": quote, "deliver": deliver, "_db": db}
        async with swap_street(town, **changes) as (shop, agree, _):
            assert [await cost_of(await agree()) for _ in range(2)] == [PRICE, 2 * PRICE]
            assert shop.status["faults"] == {}


async def test_data_loaded_by_a_timed_out_first_quote_is_kept_for_later_quotes(town):
    released = threading.Event()

    def quote(self, request):
        if self._model is None:
            released.wait()
            self._model, self.stock = PRICE / TOKEN, 7
        return self._model

    async with swap_street(town, price=None, quote=quote, _model=None) as (shop, agree, strangers):
        assert (await strangers.offered(key(1), CALL)).offer is None
        released.set()
        assert shop._callers["quote"]._latest.done.wait(30)
        assert (await cost_of(await agree()), shop.status["stock"]) == (PRICE, 0)
