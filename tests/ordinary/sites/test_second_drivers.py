"""A second driver can buy in or after a gap, and a stranger cannot end a charge that way."""

import pytest

from tests.ordinary.sites.gifts import CAP, given_wh, leave, worth
from tests.ordinary.sites.judge import findings
from tests.ordinary.sites.one_driver import BADGE, play
from tests.ordinary.sites.page_judge import WAIVER
from tests.ordinary.sites.plan import PRICE, Device, Plan, Stay, Trouble
from tests.ordinary.sites.scripted import EVEREST, FULL_W, played_rightly, site
from tests.support.shares import slow_after
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


async def spent_by(at, person):
    return await at._spent(next(stay for stay, each in at._people.items() if each is person))


async def new_driver(at):
    await at._new_visitor(stay := Stay(1, len(at._people)))
    return at._people[stay]


@pytest.mark.parametrize(
    ("driver", "kind", "for_s"),
    slow_after(
        2,
        [
            ("ocpp16", "fault", 100),
            ("own", "link down", 780),
            ("ocpp201", "reboot", 200),
            ("keba", "link down", 200),
            ("goe", "reboot", 200),
        ],
    ),
)
def test_second_driver_pays_during_a_gap_and_each_pays_for_the_own_car(driver, kind, for_s):
    first, second = Stay(1, 0, leaves_s=130), Stay(1, 160, plugs_first=True)
    plan = site(driver, first, second, troubles=[Trouble(kind, 1, 100, for_s)], for_s=180)
    record = played_rightly(plan)
    got_wh = record.traces[1].between_wh(100 + for_s, 10**6)
    assert got_wh > 300
    assert record.visits[second].paid == pytest.approx(got_wh * PRICE / 1_000, abs=0.05)

    record.visits[second].refusal = "This place is in use now."
    assert "cannot pay" in {each.cause for each in findings(plan, record)}


@pytest.mark.parametrize("leaves_s", slow_after(1, [570, 0]))
def test_second_driver_pays_only_for_the_own_car_if_the_node_is_down_after_the_gap(leaves_s):
    """The first cable is so old that the site does not name its plug-in to the second purchase."""
    stays = [Stay(1, 0, leaves_s=410), Stay(1, 450, leaves_s=leaves_s, plugs_first=True)]
    if leaves_s:
        stays.append(Stay(1, 595))
    troubles = [Trouble("reboot", 1, 380, 120), Trouble("node down", 1, 480, 140)]
    record = played_rightly(site("own", *stays, troubles=troubles, for_s=300))
    assert record.visits[stays[-1]].paid > 0.1
    assert (record.visits[stays[1]].paid == 0) == bool(leaves_s)


@pytest.mark.parametrize(
    ("driver", "kind"), slow_after(1, [("own", "reboot"), ("ocpp16", "fault"), ("keba", "reboot")])
)
def test_last_of_two_drivers_who_pay_in_one_gap_gets_the_outlet(driver, kind):
    gone = Stay(1, 160, leaves_s=230, plugs_first=True)
    last = Stay(1, 260, plugs_first=True)
    stays = Stay(1, 0, leaves_s=130), gone, last
    record = played_rightly(site(driver, *stays, troubles=[Trouble(kind, 1, 100, 220)], for_s=300))
    assert record.visits[gone].paid == record.visits[gone].held == 0
    assert record.visits[last].paid > 0.1


def test_second_driver_does_not_pay_for_a_car_that_came_while_the_site_was_down():
    gone = Stay(1, 160, leaves_s=240, plugs_first=True)
    last = Stay(1, 260, plugs_first=True)
    troubles = [Trouble("link down", 1, 100, 190), Trouble("site restart", 1, 220, 80)]
    plan = site("ocpp201", Stay(1, 0, leaves_s=130), gone, last, troubles=troubles, for_s=300)
    record = played_rightly(plan)
    assert record.visits[gone].has_paid
    assert record.visits[gone].paid == 0
    assert record.visits[last].paid > 0.1


@pytest.mark.parametrize("plugs_first", [False, True])
def test_second_driver_who_has_left_in_the_gap_leaves_the_outlet_to_the_next(plugs_first):
    """A station that refuses limits must stop for a handover, and EVerest starts only once."""
    gone = Stay(1, 160, leaves_s=230, plugs_first=True)
    last = Stay(1, 290, plugs_first=plugs_first)
    troubles = [Trouble("link down", 1, 100, 160)]
    if not plugs_first:  # Otherwise the cable may be the waiting purchase's, so it is handed over.
        troubles.append(Trouble("limits refused", 1, 240, 140))
    stays = Stay(1, 0, leaves_s=130), gone, last
    record = played_rightly(site("ocpp201", *stays, troubles=troubles, habits=EVEREST))
    assert record.visits[gone].has_paid
    assert record.visits[gone].paid == 0
    assert record.visits[last].paid > 0.1


def test_first_drivers_stop_does_not_end_the_charge_of_a_driver_who_has_paid_after_the_gap():
    async def steps(at):
        await at.start_charge()
        await wait(60)
        fault = at.site.beside(at.trouble("fault", 100))
        await wait(30)
        at.bay.unplug()
        own_wh = at.bay.cable.energy_wh
        await wait(30)
        at.plug_in()
        await fault
        await wait(30)

        await (second := await new_driver(at)).scan(f"/at/{at.site.name}/1")
        assert "Pay only if its car has left" in second.phone.text
        await second.pay(takes_s=5)
        await wait(120)
        assert "you pay nothing more" in await at.page()
        await at.stop()
        await wait(120)
        assert (at.power_w, await at.alerts()) == (FULL_W, "")
        await leave(at)
        assert 0 < await spent_by(at, at.person) <= own_wh * PRICE / 1_000
        assert await spent_by(at, second) > 0.25

    play(steps, "ocpp16")


@pytest.mark.parametrize(
    ("kind", "warning"), [("fault", "This outlet is out of order"), ("link down", "No connection")]
)
def test_second_drivers_form_names_the_gap_and_leads_the_first_payer_to_the_charge(kind, warning):
    async def steps(at):
        await at.start_charge()
        trouble = at.site.beside(at.trouble(kind, 200))
        await wait(180)
        await (other_phone := await new_driver(at)).scan(f"/at/{at.site.name}/1")
        assert "Pay only if its car has left" in other_phone.phone.text
        assert warning in other_phone.phone.text
        assert "Cable connected" not in other_phone.phone.text

        await trouble
        await wait(60)
        await other_phone.phone.open()
        is_in_doubt = kind == "fault"  # After an outage, the transaction proves the car.
        assert ("Cable connected" in other_phone.phone.text) is is_in_doubt
        assert warning not in other_phone.phone.text
        await other_phone.press("Show the charge", code=at.person.code)
        assert other_phone.phone.address == at.person.phone.address
        assert other_phone.phone.button("Stop")

    play(steps, "ocpp16")


async def suspend_by_stranger(at):
    """Return a stranger who has paid for the first driver's car, and that car's earlier energy."""
    await at.start_charge()
    await wait(60)
    own_wh = at.bay.cable.energy_wh
    await at.trouble("reboot", 60)
    await wait(60)
    await at.pay(stranger := await new_driver(at))
    await wait(60)
    assert "Charging" in await stranger.phone.open()
    return stranger, own_wh


@pytest.mark.parametrize(
    ("driver", "habits", "restarts"),
    slow_after(2, [("own", (), True), ("ocpp16", ("everest",), False), ("ocpp201", (), False)]),
)
def test_charge_resumes_as_a_gift_if_the_second_purchase_ends_within_ten_minutes(
    driver, habits, restarts
):
    async def steps(at):
        stranger, own_wh = await suspend_by_stranger(at)
        if restarts:
            await at.trouble("site restart", 10, variant=True)
        await wait(400)
        await stranger.phone.open()
        await stranger.press("Stop")
        await wait(700)
        assert at.power_w == FULL_W
        assert (held := await spent_by(at, at.person)) <= own_wh * PRICE / 1_000 + 0.02

        await leave(at)
        assert await spent_by(at, at.person) == pytest.approx(held, abs=0.011)
        assert await given_wh(at) > 2_000
        assert float(WAIVER.search(await at.page())[1]) == worth(await given_wh(at))

    play(steps, driver, habits=habits)


def test_first_purchase_ends_after_ten_minutes_of_the_second():
    async def steps(at):
        second, own_wh = await suspend_by_stranger(at)
        await wait(560)
        assert "you pay nothing more" in await at.page()
        assert not at.person.phone.button("Stop")
        await second.press("Stop")
        await wait(60)
        assert at.power_w == 0
        assert await spent_by(at, at.person) == worth(own_wh)

    play(steps, "own")


def test_resumed_charge_ends_at_the_cap_and_is_not_billed(monkeypatch):
    monkeypatch.setattr(CAP, 800)

    async def steps(at):
        stranger, own_wh = await suspend_by_stranger(at)
        await stranger.press("Stop")
        await wait(400)
        assert at.power_w == 0
        assert 800 <= await given_wh(at) < 1_000
        assert "pay again if yours is plugged in" in await at.page()
        assert await spent_by(at, at.person) == worth(own_wh)

    play(steps, "own")


def test_resumed_charge_ends_at_the_cap_even_if_its_station_is_offline(monkeypatch):
    monkeypatch.setattr(CAP, 800)

    async def steps(at):
        stranger, _ = await suspend_by_stranger(at)
        await stranger.press("Stop")
        await wait(40)
        await at.trouble("link down", 600)
        await wait(200)
        assert at.power_w == 0
        assert 700 <= await given_wh(at) < 1_100

    play(steps, "ocpp16")


def test_outlet_is_in_use_if_the_device_has_proved_its_car():
    async def steps(at):
        await at.start_charge()
        await wait(120)
        outage = at.site.beside(at.trouble("link down", 200))
        await wait(150)
        await at.pay(second := await new_driver(at))
        await outage
        await wait(620)
        assert at.power_w == FULL_W
        assert await spent_by(at, second) == 0
        await second.scan(f"/at/{at.site.name}/1")
        assert "in use" in second.phone.text

    play(steps, "keba")


async def stranger_in_doubt(at):
    at.plug_in()
    await at.pay(first := await new_driver(at))
    await wait(60)
    await at.trouble("fault", 60)
    await wait(60)
    return first


@pytest.mark.parametrize(
    ("neighbour", "pays_at"), [(None, 1), ("free", 1), ("plugged in next", 2)], ids=str
)
def test_second_drivers_badge_pays_unless_a_cable_follows_at_the_free_outlet(neighbour, pays_at):
    async def steps(at):
        first = await stranger_in_doubt(at)
        at.bay.station.tap(pays_at, BADGE)
        await wait(20)
        if pays_at == 2:
            at.bays[2].plug_in(Stay(2, 0))
        await wait(240 if neighbour else 40)

        assert at.bays[pays_at].cable.power_w
        assert ("you pay nothing more" in await first.phone.open()) == (pays_at == 1)
        for bay in at.bays.values():
            bay.unplug()
        await wait(60)
        assert await spent_by(at, at.person) > 0.05

    devices = {1: Device()} | ({2: Device(is_second=True)} if neighbour else {})
    play(steps, "ocpp16", "card", plan=Plan("ocpp16", 16, 32, devices, sample_s=60))


@pytest.mark.parametrize("own_car", ["comes late", "has left"])
def test_badge_that_is_meant_for_the_other_outlet_does_not_pay_for_a_car_in_doubt(own_car):
    async def steps(at):
        first = await stranger_in_doubt(at)
        if own_car == "has left":
            at.bays[2].plug_in(Stay(2, 0))
            await at.person.scan(f"/at/{at.site.name}/2")
            await at.person.pay(takes_s=1)
            await wait(30)
            at.bays[2].unplug()
            await wait(30)
        at.bay.station.tap(2, BADGE)
        await wait(150)  # The station has forgotten the tap by then.
        if own_car == "comes late":
            at.bays[2].plug_in(Stay(2, 0))
        await wait(70)
        assert "you pay nothing more" not in await first.phone.open()
        assert at.power_w

    devices = {1: Device(), 2: Device(is_second=True)}
    play(steps, "ocpp16", "card", plan=Plan("ocpp16", 16, 32, devices, sample_s=60))
