"""Makes a night cheap: routine work is rarer than in the product. `--exact` plays without this.

Stations report each change at once, and their meters each minute at the ends of charges and prices.
In between, they report every five minutes, and slices are large enough for that. So the site
notices some things later than in life. The durations of attempts, turns and limits stay as they
are.
"""

import asyncio
from contextlib import ExitStack, contextmanager, suppress
from itertools import takewhile
from unittest.mock import patch

from charger_agent.power.allocation import TRY_S
from charger_agent.sale import outlet_watch, unsold_cables
from tangleway.negotiation import ElementKind
from tangleway.runtime.sessions.seller.meter_polling import wait_until_due
from tests.harm_search.shortcuts import shortcuts
from tests.visits.virtual_time import wait

CHANGING_S, STEADY_S, IDLE_S = 60, 300, 900
"""The intervals of meter values."""

SLICE_WH = 4_000

RARER = {
    "charger_agent.drivers.ocpp.connection.listener.PING_S": 3_600,
    "charger_agent.drivers.ocpp.connection.listener.SILENT_S": 3 * 3_600,
    "charger_agent.drivers.ocpp.charger.STEP_S": STEADY_S + 15,
    "charger_agent.drivers.ocpp.meter.value_times.INTERVAL_MAX_S": STEADY_S,
    "charger_agent.drivers.ocpp.meter.value_times.SILENT_S": STEADY_S + 15,
    "charger_agent.drivers.ocpp.meter.energy_counter.GAP_S": STEADY_S + 30,
    "charger_agent.drivers.ocpp.charger.SILENT_S": STEADY_S + 15,
    "charger_agent.drivers.ocpp.charger.COST_EVERY_S": 3_600,
    "charger_agent.outlet_meter.AGE_MAX_S": STEADY_S + 30,
    "charger_agent.sale.outlet_watch.WATCH_S": 2,
    "charger_agent.sale.unsold_cables.CABLE_CHECK_INTERVAL_S": 5,
    "charger_agent.sale.outlet_watch.NEWS_WAIT_S": 3_600,
    "tangleway.runtime.sessions.seller.meter_polling.POLL_MAX_S": 5,
    "tangleway.runtime.sessions.seller.pause_watch.PAUSED_LOOK_S": 120,
    "charger_agent.power.planner.PLAN_EVERY_S": 900,
    "charger_agent.power.planner.IDLE_TRIAL_EVERY_S": 300,
    "charger_agent.power.planner.TRIAL_EVERY_S": 15,
    "vehicle_agent.real.gantry_watch.ADVERTS_INTERVAL_S": 3_600,
    "vehicle_agent.real.barrier_watch.RETRY_S": 3_600,
    "tangleway.runtime.sessions.seller.stalls.STALL_STEP_S": 300,
    "tangleway.runtime.sessions.buyer.purchase.FOLLOW_S": 900,
    "tangleway.negotiation.buyer.SILENCE_US": (IDLE_S + 30) * 10**6,
    "tangleway.kiosk.sales.buying.SILENT_US": 2 * IDLE_S * 10**6,
    "tangleway.kiosk.sales.charges.SILENCE_CHECK_INTERVAL_S": 600,
    "tangleway.kiosk.sales.charges.PAUSE_CHECK_INTERVAL_S": 600,
    "tangleway.runtime.sessions.buyer.purchase.SILENCE_CHECK_S": 600,
    "tangleway.runtime.ledger.clock_offset.MEASURE_INTERVAL_S": 3_600,
    "tangleway.negotiation.seller.RARE_CHUNK_S": 900,
    "tangleway.kiosk.sales.stay_accounts.CLEAR_S": 86_400,
    "tangleway.kiosk.sales.refunds.CHECK_S": 600,
    "tangleway.kiosk.members.on_account.LIMIT_CHECK_S": 600,
    "tangleway.kiosk.kiosk.KEY_CHECK_INTERVAL_S": 600,
    "tangleway.kiosk.sale_receipts.ISSUE_INTERVAL_S": 600,
    "tangleway.kiosk.old_copy.CHECK_INTERVAL_S": 600,
}


@contextmanager
def cheap_night(garage):
    async def wait_for_meter(dialogue, news, pace, **more):
        await wait_until_due(dialogue, news, pace, **more)
        terms = dialogue.terms
        if not dialogue.has_waited or news.is_set() or not dialogue.memory.call.may_rest:
            return
        wait_s = min(_interval_s(garage, garage.bays[int(terms.place)]) + 1, IDLE_S)
        if fee := terms.tariff.price(ElementKind.PARKING_TIME):
            wait_s = min(wait_s, terms.slice_amount / fee * 3600 / 2)
        with suppress(TimeoutError):
            async with asyncio.timeout(min(wait_s, pace.steady_s / 2) - 10):
                await news.wait()

    with ExitStack() as stack:
        stack.enter_context(shortcuts())
        stack.enter_context(
            patch("tangleway.runtime.sessions.seller.sale.wait_until_due", wait_for_meter)
        )
        for name, value in RARER.items():
            stack.enter_context(patch(name, value))
        garage.site.beside(_pace_outlet_checks(garage))
        yield


async def _pace_outlet_checks(garage):
    """Check free outlets often only while cars arrive, or outages end."""
    hours = [each.comes for each in garage.night.stays]
    hours += [each.hour + each.minutes / 60 for each in garage.night.outages]
    while True:
        is_busy = any(abs(garage.hour() - each) < 0.11 for each in hours)
        outlet_watch.WATCH_S = 2 if is_busy else 60
        unsold_cables.CABLE_CHECK_INTERVAL_S = 5 if is_busy else 60
        await wait(120)


def pace_meter_values(garage, bay):
    apply_changes = bay.station._apply_due_changes

    def apply_and_plan_value(connector, now_s):
        transaction = connector.transaction
        is_due = transaction and transaction.next_sample_s <= now_s
        apply_changes(connector, now_s)
        if transaction:
            due_s = now_s + _interval_s(garage, bay)
            transaction.next_sample_s = due_s if is_due else min(transaction.next_sample_s, due_s)

    bay.station._apply_due_changes = apply_and_plan_value


def _interval_s(garage, bay):
    if bay.stay is None:
        return STEADY_S
    hour, latest = garage.hour(), bay.values[-1]
    same = takewhile(lambda each: each.state == latest.state, reversed(bay.values))
    steady_s = (hour - min(each.hour for each in same)) * 3600
    if not latest.drawn_a:
        if not latest.offered_a or steady_s >= TRY_S:
            return IDLE_S
        has_stopped = any(each.drawn_a for each in bay.values[-3:])
        return CHANGING_S if has_stopped else TRY_S + 15 - steady_s
    if steady_s < CHANGING_S / 2 and bay.kwh < 1:
        return CHANGING_S
    full_in_s = (bay.stay.kwh - bay.kwh) / (latest.drawn_a * bay.stay.phases * 0.23) * 3600
    price_in_s = (-hour % 1) * 3600 - CHANGING_S / 2
    return max(CHANGING_S, min(STEADY_S, price_in_s, full_in_s if full_in_s > 0 else STEADY_S))
