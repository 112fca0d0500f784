"""A page words a site's refusal by its code, or by its sentence if it has no code."""

from contextlib import asynccontextmanager

import pytest

from charger_agent import OutletSettings
from parking_agent.closures import closure_of
from parking_agent.operator_commands import SiteStanding
from tangleway.kiosk import uncoded_reasons
from tangleway.kiosk.reasons import Reason, reason_of
from tangleway.negotiation import Cause, Explanation
from tangleway.negotiation.dialogue import CodesForBuyer
from tests.support.kiosk.town_kiosk import town_kiosk
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.town.shops import car_park, charger, open_shop
from tests.support.town.town import Town

pytestmark = pytest.mark.heavy

MILL = charger(outlets=(OutletSettings(name="left"), OutletSettings(name="right")))


@pytest.fixture(params=["today's site", "site without codes"])
def visitor_at(request, monkeypatch, tmp_path):
    """Take away the phrases from a kiosk at today's site, or the codes from the site."""
    if request.param == "site without codes":
        monkeypatch.setattr(CodesForBuyer, "cause", lambda self, _: self._if_read(None))
    else:
        monkeypatch.setattr(uncoded_reasons, "SITE_PHRASES", {})

    @asynccontextmanager
    async def visit(site):
        town = Town(speed=1.0)
        async with (
            town.playing(100_000, step_s=0.25),
            open_shop(town, site) as shop,
            town_kiosk(town, site.name) as at,
            at.phones(tmp_path) as settings,
            phone_of(settings) as phone,
        ):
            yield shop, at, phone

    return visit


async def test_page_shows_why_a_charger_refuses(visitor_at):
    async with visitor_at(MILL) as (shop, _, phone):
        assert "This site has no such place" in await phone.load("/at/mill/middle")
        shop.backend.site.outlets["left"].break_down("Stecker kaputt")
        assert "This outlet is out of order" in await phone.load("/at/mill/left")


async def test_page_shows_that_the_car_park_is_full(visitor_at):
    async with visitor_at(car_park(bays=1)) as (_, at, phone):
        await at.park(await at.card())
        await at.town.clock.sleep(60)
        assert "This car park is full" in await phone.load("/at/square")


async def test_page_shows_that_the_car_park_is_open_for_an_emergency(visitor_at):
    async with visitor_at(car_park()) as (shop, _, phone):
        shop.backend.closure = closure_of(SiteStanding.ALL_OPEN, "", seller="square")
        assert "This site is open in an emergency: do" in await phone.load("/at/square")


def test_every_refusal_cause_maps_to_a_reason_for_visitors():
    assert all(reason_of(Explanation("Stecker kaputt", cause)) for cause in Cause)


def test_reason_shown_for_a_refusal_follows_its_cause_code_even_if_its_text_disagrees():
    why = Explanation("all bays are taken", Cause.NO_CABLE)
    assert reason_of(why, stopped="cable") is Reason.NO_CABLE
