"""The charger's offered modules keep the names that they had in any release."""

import importlib
import random
from types import SimpleNamespace

import pytest
from charger_agent.trade import ChargingTrade

from charger_agent.agent import ChargerAgent
from charger_agent.settings import SunSettings
from tangleway.runtime import DevicePorts, ManualClock
from tests.support.patience import beside
from tests.support.town.shops import charger
from tests.support.town.town import Town

NAMES = {
    "agent": "ChargerAgent ChargerDeviceHost ChargerHousehold",
    "site": """EVEN Outlet OutletState PHASES Rotation SIXTHS_IN_WHOLE SharedLimit Site SiteLimits
        WHOLE WIRES Wiring by_wire fair_shares share_power""",
    "trade": """CABLE_TEXTS CABLE_WORDS ChargingTrade FOLLOWS_S FREE_CHECK_INTERVAL_S KEEPS_OUTLET
        LIMIT_LEAD_TIME_S OBEYS_S OUTLET_REASONS REPLUG_ADVICE TAKE_OVER_S bounds_of check_goes_on
        check_within""",
    "power_sharing": """ANSWERED_AFTER_S DIES_AFTER_S EXCEEDS_S FALL_SHARE FOLLOW_TIMEOUT_S
        IDLE_DRAW_W IGNORES_S LIMIT_DURATION_MIN_S LIMIT_NOTE LOST_S LimitWatch PowerSharing
        RENEW_SHARE RISE_SHARE SILENCE_MAX_S START_SHARE START_WAIT_S STEP_WH TRIES_AGAIN_S
        UNCONFIRMED_S UNHEARD_S""",
    "drivers.simulated": """BAD_MOMENTS EnergyRegister Meter NEVER_S PHASES REJECTED_SHARE
        RIPPLE_MAX SimulatedCharger SimulatedChargerOptions SimulatedOptions US_PER_S
        W_US_PER_WH""",
}

TRADE_MEMBERS = """add_blocking add_stall arrived awaits_device bills_idle capacity cars claim close
    defer_charging deliver delivered_wh drivers end free holds_back is_empty is_own_kiosk
    is_stalled_by_buyer least_drawn_w let_wait limits_w obstacle open opening operator pause
    plugged_in_s powers_w quote read report_debts_to reserve restore served_in set_clock_right show
    signed site status watch"""


MOVED_AWAY = {
    "drivers.ocpp.connection.payloads": "SignedValue",
    "power.power_sharing": "GuestHost LimitWatch PowerState",
    "power.site_power": "Outlet",
}
"""Classes that released signatures of an inner module mention, and that a split has moved."""


@pytest.mark.parametrize("name", NAMES | MOVED_AWAY)
def test_charger_module_still_exports_all_released_names(name):
    module = importlib.import_module(f"charger_agent.{name}")
    names = (NAMES | MOVED_AWAY)[name].split()
    assert [each for each in names if not hasattr(module, each)] == []


async def test_charging_seller_still_has_all_released_attributes():
    ports = DevicePorts(clock=ManualClock(), random=random.Random(1))
    seller = ChargingTrade(charger(), ports, account=bytes(32))
    assert [each for each in TRADE_MEMBERS.split() if not hasattr(seller, each)] == []

    name = next(iter(seller.site.outlets))
    terms = SimpleNamespace(dialogue=b"unknown", place=name, buyer=bytes(32))
    assert (seller.is_empty(terms), seller.obstacle(terms)) == (True, "")
    assert seller.plugged_in_s(terms) is None
    seller.let_wait(frozenset({name}))
    assert seller.site.waiting == {name}
    await seller.close()


async def test_charger_agent_calls_the_overrides_of_a_seller_subclass():
    calls = set()

    class OwnSeller(ChargingTrade):
        @property
        def cars(self):
            calls.add("cars")
            return super().cars

        def defer_charging(self, outlets):
            calls.add("defer_charging")
            super().defer_charging(outlets)

    town, settings = Town(speed=1), charger(sun=SunSettings(surplus_w=(5_000,) * 24))
    async with town.runtime(settings, "charger") as runtime:
        ports = DevicePorts(clock=runtime.clock, random=runtime.random, journal=runtime.journal)
        seller = OwnSeller(settings, ports, account=runtime.key_pair.public_key)
        async with beside(ChargerAgent(settings, runtime, seller).run()):
            await town.clock.advance(10)

    assert calls == {"cars", "defer_charging"}


async def test_outlet_is_remembered_for_three_minutes_after_replugging_its_cable_did_not_help():
    clock = ManualClock()
    seller = ChargingTrade(
        charger(), DevicePorts(clock=clock, random=random.Random(1)), account=bytes(32)
    )
    places = seller.overview.parts.places

    places.note_pulled_in_vain("left")
    assert places.was_kept_in_vain("left")
    await clock.advance(181)
    assert not places.was_kept_in_vain("left")
    await seller.close()
