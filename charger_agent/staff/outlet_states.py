"""Works out an outlet's state for staff, from its device, its sale and the kiosk's purchases."""

import datetime as dt

from charger_agent.drivers import session_token
from charger_agent.site import Outlet
from charger_agent.staff.marked_sales import gap_text
from charger_agent.staff.messages import OutletCondition, OutletView
from charger_agent.staff.running_site import RunningSite
from charger_agent.visit import ChargingVisit, Stage
from ledger_core.units import US_PER_S
from tangleway.alerts.free_text import without_subject
from tangleway.alerts.staff_link import KioskPurchase
from tangleway.basics.staff_text import staff_text
from tangleway.negotiation import DialogueState
from tangleway.negotiation.exposure import running_cost, unearned_fees
from tangleway.records import RECEIPT_NUMBER_DIGITS
from tangleway.runtime import PlaceState

ACCOUNT_DIGITS = 8
"""Number of digits of a buyer's key that are shown, as in the dashboard."""

SALE_ENDS = "the sale is ending"

NO_TURN = "the site has no power to spare, so cars take turns"


def outlet_views(site: RunningSite) -> list[OutletView]:
    """Return the present state of each outlet, without its past."""
    powers_w = site.seller.power.shown_powers_w
    running = (each for each in reversed(site.kiosk.report.purchases) if each.is_running)
    purchases = {each.outlet: each for each in running} if site.kiosk.is_up else {}
    return [
        _view(site, outlet, power_w=powers_w[name], purchase=purchases.get(name))
        for name, outlet in site.seller.site.outlets.items()
    ]


def payer_of(site: RunningSite, sale: DialogueState) -> str:
    """Return who pays for a sale."""
    if (purchase := site.kiosk.purchase_of(sale.dialogue)) is not None:
        return purchase.who
    if site.seller.is_own_kiosk(sale.partner):
        return "kiosk"
    return f"account {sale.partner.hex()[:ACCOUNT_DIGITS]}"


def is_sale_ending(site: RunningSite, view: OutletView) -> bool:
    """Return whether an outlet's car seems idle only because its sale is about to end."""
    if view.state is not OutletCondition.CAR_IDLE:
        return False
    if (sale := site.sale_at(site.outlet(view.name))) is None:
        return not site.seller.overview.has_guest(view.name)
    return sale.final or sale.stopped is not None


def waits_for_kiosk(site: RunningSite, view: OutletView) -> bool:
    """Return whether an outlet's charge is paused because the kiosk has stopped paying."""
    sale = site.sale_at(site.outlet(view.name))
    if sale is None or view.state is not OutletCondition.WAITING:
        return False
    return bool(sale.paused and sale.vouched) and site.seller.is_own_kiosk(sale.partner)


def waits_its_turn(site: RunningSite, view: OutletView) -> bool:
    """Return whether an outlet's car has no power only because other cars have it."""
    name = view.name
    power = site.seller.power
    if view.state is not OutletCondition.WAITING:
        return False
    if (visit := site.seller.overview.visit_at(name)) is None:
        return site.seller.overview.has_guest(name)
    is_suspected = not visit.is_on and power.suspicions.alert(name)
    has_own_reason = name in power.site.switched or power.site.claims[name].is_resting
    has_own_reason |= name in power.site.delayed
    return power.waits_for_turn(visit) and not (is_suspected or has_own_reason)


def kept_share_note(site: RunningSite, name: str) -> str:
    """Return a clause about another outlet whose share the site cannot take back, if any."""
    others = [each for each, w in site.seller.site.unreached_w.items() if w and each != name]
    if not others:
        return ""
    return f"; outlet {others[0]} is offline or follows no limit, and keeps its share"


def _view(
    site: RunningSite, outlet: Outlet, *, power_w: int, purchase: KioskPurchase | None
) -> OutletView:
    station = site.stations.get(outlet.name)
    sale = site.sale_at(outlet)
    if sale is None and site.seller.overview.has_guest(outlet.name):
        state, why = _guest_state(site, outlet, power_w=power_w)
        who = "a customer of your back end"
    elif sale is None:
        state, why = _unsold_state(site, outlet, purchase)
        who = purchase.who if purchase else ""
    else:
        state, why = _sold_state(site, outlet, sale, power_w=power_w)
        # The sale may be newer than the kiosk's report.
        is_purchase = purchase and not purchase.dialogues and site.is_kiosks(sale)
        who = purchase.who if purchase and is_purchase else payer_of(site, sale)

    planner = site.seller.planner
    visit = site.seller.overview.visit_at(outlet.name)
    return OutletView(
        name=outlet.name,
        station=station.identity if station else "",
        connector=station.connector if station else 0,
        state=state,
        is_closed=outlet.is_closed,
        power_w=power_w,
        is_power_estimated=power_w > 0 and outlet.name in site.seller.site.estimated,
        is_power_unknown=not power_w and site.seller.overview.is_unread(outlet.name),
        energy_wh=delivered_wh(sale) if sale else 0,
        cost=cost_so_far(sale) if sale else 0,
        who=who,
        why=without_subject(why, outlet.name),
        receipt=sale.dialogue.hex()[:RECEIPT_NUMBER_DIGITS] if sale else "",
        starts_at_us=planner.waits_until_us(visit) if visit else 0,
        ready_by_us=visit.agreed.ready_by_us if visit else 0,
        expected_wh=planner.expected_wh(visit) if visit else 0,
        mark=_gap_text(sale) if sale and sale.gap else "",
    )


def _gap_text(sale: DialogueState) -> str:
    return gap_text(sale.gap, energy_wh=delivered_wh(sale), cost=cost_so_far(sale))


def cost_so_far(sale: DialogueState) -> int:
    """Return what a running sale costs if it ends at its latest reading. [base units]"""
    if sale.terms is None or sale.first is None or sale.latest is None:
        return 0
    used = sale.latest.since(sale.first)
    cost = sale.delivered
    if cost <= sale.bill.total:
        cost = running_cost(sale.terms, sale.bill, unbilled=used)
    cost -= unearned_fees(sale, cost, used)
    return sale.gap.payable(cost) if sale.gap else cost


def delivered_wh(sale: DialogueState) -> int:
    """Return the energy that a sale has delivered, up to its latest reading. [Wh]"""
    if sale.first is None or sale.latest is None or sale.final:
        return sale.bill.usage.energy_wh
    return sale.latest.energy_wh - sale.first.energy_wh


def _unsold_state(
    site: RunningSite, outlet: Outlet, purchase: KioskPurchase | None
) -> tuple[OutletCondition, str]:
    """Return the state of an outlet without a sale, and the reason."""
    if outlet.is_closed:
        return OutletCondition.CLOSED, site.closures.note_of(outlet.name)
    if outlet.is_blocked:
        return OutletCondition.RESERVED, outlet.fault
    if outlet.state is PlaceState.FAULTED:
        return _down_state(site, outlet), outlet.fault
    if not site.seller.overview.is_checked(outlet.name):
        return OutletCondition.OFFLINE, "the site is starting"

    if alert := site.seller.power.unsold.alerts.get(outlet.name):
        return OutletCondition.PLUGGED, str(alert)

    has_cable = site.seller.overview.has_cable(outlet.name)
    if suspicion := site.seller.power.suspicions.alert(outlet.name):
        return OutletCondition.WAITING if purchase else OutletCondition.PLUGGED, str(suspicion)
    if purchase is not None and purchase.has_charged and not purchase.why:
        return OutletCondition.CAR_IDLE, SALE_ENDS  # The kiosk has yet to report why.
    if purchase is not None:
        usual = "paid; the charge is starting" if has_cable else "paid; no cable is in"
        return OutletCondition.WAITING, staff_text(purchase.why) or usual
    if has_cable:
        return OutletCondition.PLUGGED, "waiting for a badge or payment"
    return OutletCondition.FREE, ""


def _guest_state(site: RunningSite, outlet: Outlet, *, power_w: int) -> tuple[OutletCondition, str]:
    claim = site.seller.site.claims[outlet.name]
    if claim.most_w and not (power_w or claim.limit_w or claim.is_resting):
        return OutletCondition.WAITING, NO_TURN
    if power_w or site.seller.power.stations[outlet.name].load is None:
        return OutletCondition.CHARGING, ""
    if claim.most_w and not claim.limit_w:
        return OutletCondition.WAITING, _why_no_share(site, outlet.name)
    return OutletCondition.CAR_IDLE, "the car takes no power"


def _why_no_share(site: RunningSite, name: str) -> str:
    """Return why a car that asks for power has none of the site's."""
    shared = site.seller.site
    if name in shared.delayed:
        return "the car was paused repeatedly, so it stays off for up to four minutes"
    if name in shared.switched:
        return "the charger follows no limits, so the car waits until its whole rating is free"
    if shared.claims[name].is_resting:
        return "the car took no power; it is offered some every 15 minutes"
    return NO_TURN + kept_share_note(site, name)


def _why_no_offer(site: RunningSite, visit: ChargingVisit) -> str:
    """Return why a car that has charged is offered no power; empty if it is offered some."""
    name = visit.outlet.name
    power = site.seller.power
    if not power.limit_w(name) and power.is_full(visit):
        return "the car had stopped charging, so others have its share until its next probe"
    if not (visit.is_on and power.limit_w(name)):
        return str(visit.obstacle) or "the outlet has no power limit above 0 W yet"
    runs_session = getattr(site.seller.drivers[name], "runs_session", None)
    if runs_session is not None and not runs_session(session_token(visit.terms.dialogue)):
        return "the charger has no transaction for the car"
    if name in power.stations and power.stations[name].withholds_power:
        return str(visit.obstacle) or "the station withholds the power"
    return ""


def _why_deferred(site: RunningSite, visit: ChargingVisit) -> str:
    """Return when a car that the planner has deferred will start."""

    def time_of_day(at_us: int) -> str:
        return f"{dt.datetime.fromtimestamp(at_us // US_PER_S, site.zone):%H:%M}"

    ready = (
        f", ready by {time_of_day(visit.agreed.ready_by_us)}" if visit.agreed.ready_by_us else ""
    )
    starts_at_us = site.seller.planner.waits_until_us(visit)
    note = site.seller.control.note(visit.outlet.name) if site.seller.control else ""
    if starts_at_us and site.settings.follows_surplus:
        return f"{note}, starts at {time_of_day(starts_at_us)} at the latest{ready}"
    if note:
        return note
    if starts_at_us:
        return f"starts at {time_of_day(starts_at_us)} (low price){ready}"
    return f"waiting for sun or cheaper hours{ready}"


def _sold_state(
    site: RunningSite, outlet: Outlet, sale: DialogueState, *, power_w: int
) -> tuple[OutletCondition, str]:
    """Return the state of an outlet with a sale, and why its car gets no power."""
    if outlet.state is PlaceState.RESERVED:
        return OutletCondition.RESERVED, ""
    visit = site.seller.overview.visit_at(outlet.name)
    if visit is not None and visit.trouble is not None:
        return _down_state(site, outlet), visit.trouble.sentence
    if sale.final or sale.stopped is not None:
        return OutletCondition.CAR_IDLE, SALE_ENDS
    if power_w > 0:
        return OutletCondition.CHARGING, "closes after this sale" if outlet.is_closed else ""

    if sale.paused and sale.vouched:
        is_kiosk = site.seller.is_own_kiosk(sale.partner)
        why = "the kiosk has stopped paying" if is_kiosk else "the buyer has stopped paying"
    elif sale.terms is None or visit is None or not sale.vouched:
        why = "paid; the charge is starting"
    elif not visit.is_on and (suspicion := site.seller.power.suspicions.alert(outlet.name)):
        why = str(suspicion)
    elif site.seller.delivery_state(sale.terms).is_empty or _waits_without_cable(site, outlet):
        why = "paid; no cable is in"
    elif outlet.name in site.seller.site.waiting:
        why = _why_deferred(site, visit)
    elif site.seller.power.waits_for_turn(visit):
        why = _why_no_share(site, outlet.name)
    elif delivered_wh(sale) and visit.stage is Stage.CHARGED:
        return OutletCondition.PLUGGED, "the car has got its energy"
    elif delivered_wh(sale) and (no_offer := _why_no_offer(site, visit)):
        why = no_offer
    elif delivered_wh(sale):
        return OutletCondition.CAR_IDLE, str(visit.obstacle) or "the car takes no power"
    else:
        why = str(visit.obstacle) or "the car has taken no power yet"
    return OutletCondition.WAITING, why


def _waits_without_cable(site: RunningSite, outlet: Outlet) -> bool:
    power = site.seller.site
    return outlet.name in power.waiting and outlet.name in power.without_cable


def _down_state(site: RunningSite, outlet: Outlet) -> OutletCondition:
    station = site.stations.get(outlet.name)
    is_offline = site.seller.overview.is_offline(outlet.name) or (station and not station.is_online)
    return OutletCondition.OFFLINE if is_offline else OutletCondition.FAULTED
