"""A link, or a second purchase at an outlet, pays only when its owner means it to."""

import pytest

from tests.ordinary.sites.one_driver import BADGE, play
from tests.visits.virtual_time import MINUTE, wait


async def show_badge_for_link(stage, person):
    await person.scan(f"/card/{person.code}")
    await person.press("Use it")
    await person.scan(f"/at/{stage.site.name}/1")
    await person.press("Link a card")
    await wait(3)
    stage.bay.station.tap(1, BADGE)
    await wait(8)
    return await person.phone.open()


@pytest.mark.parametrize("is_moved", [False, True])
def test_tap_that_a_page_has_asked_for_does_not_pay_for_the_next_car(is_moved):
    async def steps(stage):
        person = await stage.new_person() if is_moved else stage.person
        await show_badge_for_link(stage, person)
        await person.press("that was mine")
        await wait(25)
        stage.plug_in()
        assert not await stage.charges(40)
        await stage.pay()
        assert await stage.charges()

    play(steps, "ocpp16", "card")


def test_members_badge_is_not_linked_and_its_tap_buys_nothing():
    async def steps(stage):
        page = await show_badge_for_link(stage, stage.person)
        assert "Nothing was linked, because this card or car is on the list of members" in page
        stage.plug_in()
        assert not await stage.charges(40)

    play(steps, "ocpp16", "member")


@pytest.mark.parametrize("is_stopped", [True, False])
def test_removing_a_link_offers_to_stop_its_charge(is_stopped):
    async def steps(stage):
        await stage.start_charge()
        person = stage.person
        await person.scan(f"/card/{person.code}")
        await person.press("Remove it")
        assert "is still running on your card" in person.phone.text
        await person.press("stop charging" if is_stopped else "keep charging")
        assert ("only your phone pays now" in person.phone.text) == is_stopped
        assert ("is still running on your card" in person.phone.text) != is_stopped
        await wait(15)
        assert bool(stage.power_w) != is_stopped

    play(steps, "ocpp16", "card")


async def second_of_two_phones(stage):
    """Let two phones pay, and the one that gets the cable stop; return the other one's owner."""
    people = [stage.person, await stage.new_person()]
    for person in people:
        await person.scan(f"/at/{stage.site.name}/1")
    for person in people:
        await person.pay(takes_s=1)
    stage.plug_in()
    assert await stage.charges()
    for person in people:
        await person.phone.open()
    first, second = sorted(people, key=lambda each: each.phone.state == "behind")
    await first.press("Stop")
    await wait(10)
    assert not await stage.charges(40)
    return second


def test_second_purchase_takes_over_a_used_cable_only_after_its_visitors_confirmation():
    async def steps(stage):
        second = await second_of_two_phones(stage)
        await stage.trouble("site restart", 5, variant=True)
        assert not await stage.charges(20)
        assert "Is this your car?" in await second.phone.open()
        await second.press("It is my car")
        assert await stage.charges()

    play(steps, "ocpp16", stores_sales=True)


def test_unconfirmed_second_purchase_ends_without_a_cost():
    async def steps(stage):
        second = await second_of_two_phones(stage)
        await wait(10 * MINUTE)
        assert "Another purchase has charged the car" in await second.phone.open()
        assert second.phone.state == "nothing-paid"

    play(steps, "ocpp16")
