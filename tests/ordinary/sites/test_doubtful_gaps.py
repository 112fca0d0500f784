"""After a doubtful gap, the power stays on, and the driver pays only up to the gap."""

import re

import pytest

from charger_agent.staff.wording import event_words, why_text
from tangleway.accounting.sales_files import SalesFiles
from tangleway.accounting.sales_list import SalesList
from tests.ordinary.sites.gifts import CAP, given_wh, leave, listed, spent, worth
from tests.ordinary.sites.judge import findings, outcome
from tests.ordinary.sites.one_driver import BADGE, play
from tests.ordinary.sites.page_judge import MARK, WAIVER, waived_sales
from tests.ordinary.sites.plan import PRICE, Stay, Trouble
from tests.ordinary.sites.scripted import FULL_W, played_rightly, site
from tests.ordinary.sites.stage import play as play_plan
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


def swap(driver, kind, *, for_s=100, scans=True, **flaws):
    second = Stay(1, 160, plugs_first=True, pays=False, scans=scans)
    troubles = [Trouble(kind, 1, 100, for_s)]
    return site(driver, Stay(1, 0, leaves_s=130), second, troubles=troubles, for_s=90, **flaws)


@pytest.mark.parametrize(
    ("driver", "kind"),
    slow_after(
        3,
        [
            ("ocpp16", "fault"),
            ("own", "link down"),
            ("keba", "link down"),
            ("ocpp201", "reboot"),
            ("alfen", "site restart"),
            ("goe", "reboot"),
        ],
    ),
)
def test_first_driver_does_not_pay_for_a_car_whose_driver_has_opened_the_page(driver, kind):
    assert waived_sales(played_rightly(swap(driver, kind))) == 1


def test_swap_in_a_short_gap_without_a_try_is_billed_and_staff_can_refund_it():
    plan = swap("own", "link down", scans=False)
    assert outcome(findings(plan, play_plan(plan))) == "accepted"


def test_everest_with_a_slow_heartbeat_shows_another_car_after_a_site_restart():
    first, second = Stay(1, 200, leaves_s=300), Stay(1, 330, pays=False, scans=False)
    troubles, habits = [Trouble("site restart", 1, 270, 100)], ("slow heartbeat",)
    plan = site("everest", first, second, troubles=troubles, for_s=90, habits=habits)
    assert findings(plan, play_plan(plan)) == []


def test_charge_goes_on_after_a_reboot_of_everest_with_a_slow_heartbeat():
    troubles, habits = [Trouble("reboot", 1, 60, 30)], ("slow heartbeat",)
    played_rightly(site("everest", Stay(1, 0), troubles=troubles, for_s=120, habits=habits))


@pytest.mark.parametrize("driver", slow_after(1, ["ocpp16", "own"]))
def test_car_that_replaces_an_unserved_one_at_once_is_not_billed_if_its_driver_tries(driver):
    first = Stay(1, 0, leaves_s=60, plugs_first=True, late_s=600)
    plan = site(driver, first, Stay(1, 75, plugs_first=True, pays=False), for_s=120)
    assert played_rightly(plan).visits[first].paid == 0


@pytest.mark.parametrize(
    ("driver", "kind"),
    slow_after(
        2,
        [
            ("own", "reboot"),
            ("ocpp16", "site restart"),
            ("ocpp16", "reboot"),
            ("keba", "site restart"),
        ],
    ),
)
def test_car_that_comes_and_leaves_in_an_outage_does_not_pay_for_the_next_if_its_driver_tries(
    driver, kind
):
    first, second = Stay(1, 30, leaves_s=213), Stay(1, 263, plugs_first=True, pays=False)
    plan = site(driver, first, second, troubles=[Trouble(kind, 1, 45, 188)], for_s=90)
    assert played_rightly(plan).visits[first].paid == 0


@pytest.mark.parametrize("kind", slow_after(1, ["reboot", "site restart"]))
def test_purchase_that_waits_through_a_short_outage_without_a_try_is_billed(kind):
    stay = Stay(1, 30)
    record = played_rightly(site("own", stay, troubles=[Trouble(kind, 1, 45, 188)], for_s=90))
    assert waived_sales(record) == 0
    assert record.visits[stay].paid > 0


def test_swap_at_a_wallbox_that_counts_as_faulty_for_ignoring_its_limit_is_not_billed():
    first, second = Stay(1, 0, leaves_s=250), Stay(1, 270, plugs_first=True, pays=False)
    troubles = [Trouble("limits ignored", 1, 100, 400)]
    plan = site("heidelberg", first, Stay(2, 110), second, troubles=troubles, site_a=17, for_s=120)
    record = play_plan(plan)
    assert record.visits[first].paid <= record.traces[1].energy_wh(250) * PRICE / 1_000 + 0.02


def test_long_swap_at_a_station_that_loses_messages_and_reboots_is_not_billed():
    stays = Stay(1, 0, leaves_s=200), Stay(1, 230, plugs_first=True, pays=False, scans=False)
    troubles = [Trouble("messages lost", 1, 100, 1_000, True), Trouble("reboot", 1, 1_090, 30)]
    habits = ("prepares after boot",)
    played_rightly(site("ocpp16", *stays, troubles=troubles, for_s=120, habits=habits))


@pytest.mark.parametrize(
    ("driver", "kind", "for_s", "waived"),
    slow_after(
        4,
        [
            ("ocpp16", "reboot", 240, 0),
            ("ocpp16", "reboot", 420, 1),
            ("own", "site restart", 270, 0),
            ("alfen", "site restart", 420, 1),
            ("own", "link down", 800, 0),
            ("own", "link down", 1_000, 1),
            ("ocpp201", "fault", 600, 0),
            ("ocpp201", "link down", 1_100, 0),
            ("keba", "link down", 1_100, 0),
        ],
    ),
)
def test_gap_without_a_try_is_doubtful_only_if_it_is_long_and_nothing_proves_the_car(
    driver, kind, for_s, waived
):
    plan = site(driver, Stay(1, 0), troubles=[Trouble(kind, 1, 100, for_s, True)], for_s=150)
    assert waived_sales(played_rightly(plan)) == waived


@pytest.mark.parametrize(("is_swapped", "habits"), [(False, ()), (True, ()), (False, None)])
def test_simple_charger_with_a_count_for_each_car_proves_it(is_swapped, habits):
    stays = [Stay(1, 0, leaves_s=300 * is_swapped), Stay(1, 400, scans=False)][: 1 + is_swapped]
    flaws = {} if habits is None else {"habits": ("counts cars",)}
    plan = site("own", *stays, troubles=[Trouble("link down", 1, 200, 1_000)], for_s=90, **flaws)
    assert waived_sales(played_rightly(plan)) == (is_swapped or habits is None)


@pytest.mark.parametrize(("after_s", "is_waived"), slow_after(1, [(500, True), (660, False)]))
def test_try_within_ten_minutes_releases_the_money_and_lists_the_energy(after_s, is_waived):
    async def steps(at):
        await at.start_charge()
        await wait(100)
        own_wh = at.bay.cable.energy_wh
        await at.trouble("reboot", 60)
        await wait(after_s)
        await (await at.new_person()).scan(f"/at/{at.site.name}/1")
        await wait(60)
        assert at.power_w == FULL_W
        assert await spent(at) == (worth(own_wh) if is_waived else 50)
        assert ("not billed" in why_text((await at.staff_view()).outlets[0])) == is_waived

        await leave(at)
        all_wh = at.bay.cable.energy_wh
        assert await spent(at) == worth(own_wh if is_waived else all_wh)
        assert await given_wh(at) == pytest.approx((all_wh - own_wh) * is_waived, abs=50)

    play(steps, "own")


@pytest.mark.parametrize(
    ("payer", "badge", "for_s", "is_waived"),
    slow_after(
        3,
        [
            ("member", "0499887766", 60, True),
            ("member", BADGE, 400, False),
            ("owner", "", 1_000, False),
            ("member", "", 400, True),
            ("card", "0499887766", 60, True),
            ("card", BADGE, 400, False),
        ],
    ),
)
def test_another_badge_is_a_try_and_the_payers_badge_or_outlet_is_a_proof(
    payer, badge, for_s, is_waived
):
    async def steps(at):
        await at.start_charge()
        await wait(60)
        await at.trouble("reboot", for_s)
        await wait(150)
        if badge:
            at.bay.station.tap(1, badge)
        await wait(60)
        await leave(at)
        assert (await given_wh(at) > 200) == is_waived
        paid = sum(each.cost for each in await listed(at, "sale")) / 1e6
        unsold_wh = sum(each.energy_wh for each in await listed(at, "unsold"))
        assert paid == worth(at.bay.cable.energy_wh - unsold_wh)
        who = "Flat 1" if payer == "member" else "card"
        lines = [event_words(each)[1] for each in await listed(at, "unsold") if each.receipt]
        assert all(re.search(f"{who}.*doubtful gap", each) for each in lines)
        if payer == "card":
            assert await spent(at) == pytest.approx(paid, abs=0.01)

    play(steps, "ocpp16", payer)


def test_energy_beyond_the_cap_is_billed_and_marked(monkeypatch):
    monkeypatch.setattr(CAP, 500)

    async def steps(at):
        await at.start_charge()
        await at.trouble("reboot", 1_000)
        await wait(100)
        page = await at.page()
        assert not MARK.search(page)
        assert "Of at most 50.00" in page
        await wait(200)
        assert (at.power_w, await spent(at)) == (FULL_W, 50)
        await leave(at)

        page = await at.page()
        assert float(WAIVER.search(page)[1]) == worth(500)
        assert await spent(at) == worth(at.bay.cable.energy_wh - 500)
        files = SalesFiles(journal=at._file, receipts=at.site.folder / "receipts")
        (row,), _ = SalesList([files], books=[]).read(None, None)
        assert row.gap.amount / 1e6 == pytest.approx(float(MARK.search(page)[1]), abs=0.005)
        assert (row.gap.ended - row.gap.began).seconds == pytest.approx(1_000, abs=30)

    play(steps, "own", stores_sales=True)


@pytest.mark.parametrize(("cap_wh", "charge_s"), slow_after(1, [(800, 100), (20_000, 2_500)]))
def test_driver_who_provokes_a_gap_each_day_gains_only_the_cap(cap_wh, charge_s, monkeypatch):
    if cap_wh < 20_000:
        monkeypatch.setattr(CAP, cap_wh)

    async def provoke(at):
        await at.start_charge()
        await at.trouble("fault", 30, code="over temperature")
        await (await at.new_person()).scan(f"/at/{at.site.name}/1")
        await wait(charge_s)
        await leave(at)

    async def steps(at):
        for _ in range(4):
            await provoke(at)
            restart = at.site.beside(at.trouble("site restart", 20, variant=True))
            await wait(10)
            at.site.clock.offset_us += 86_400 * 10**6
            await restart
            await wait(60)
        assert await given_wh(at) == cap_wh
        assert await spent(at) == pytest.approx(
            (at.bay.cable.energy_wh - cap_wh) * PRICE / 1_000, abs=0.1
        )

    play(steps, "ocpp16")


def test_waived_charge_ends_at_the_limit_of_its_purchase(monkeypatch):
    monkeypatch.setattr("tests.ordinary.sites.stage.EUROS", 1)

    async def steps(at):
        await at.start_charge()
        await at.trouble("reboot", 1_000)
        await wait(1_200)
        assert at.power_w == 0
        assert at.bay.cable.energy_wh * PRICE / 1_000 == pytest.approx(1, abs=0.05)
        assert await spent(at) < 0.05

    play(steps, "own")
