"""The named states of a sale's page. Each is derived from the sale, and the templates render it."""

from enum import StrEnum

from ledger_core.units import US_PER_S
from tangleway.kiosk.offers.quotes import ShownPrice
from tangleway.kiosk.reasons import Reason, reason_of, translatable
from tangleway.kiosk.sales.closing import EXIT_OPENS_US
from tangleway.kiosk.sales.running import LiveSale
from tangleway.kiosk.sales.saved_sales import SaleStage, StaySale, VisitorSale
from tangleway.negotiation import Service

CONFIRMING_US = 15 * US_PER_S
"""How long the end of a parking sale may take before its page blames the ledger. [µs]"""


class SaleState(StrEnum):
    """What a sale's page shows. The value is in the page, as `data-state` of its `main`."""

    # Any sale.
    STARTING = "starting"
    SETTLING = "settling"
    """The delivery has ended, and the payer is about to get the rest of the reserved money."""
    PAID = "paid"
    NOTHING_PAID = "nothing-paid"
    BROKEN = "broken"
    """The sale's task has failed. It continues after the kiosk's next start."""

    # A charge that delivers no energy.
    PLUG_IN = "plug-in"
    CABLE_OUT = "cable-out"
    REPLUG = "replug"
    BEHIND = "behind"
    """Another payer was quicker at the outlet."""
    ASKS_FOR_CAR = "asks-for-car"
    """That payer's charge has ended, and its cable is still in."""
    WAITS_FOR_POWER = "waits-for-power"
    WAITS_FOR_PRICE = "waits-for-price"
    WAITS_FOR_SUN = "waits-for-sun"
    PRICE_RISEN = "price-risen"
    OBSTRUCTED = "obstructed"
    """The site names another obstacle, such as a fault."""
    PAUSED = "paused"

    # A charge that delivers energy, or may.
    CHARGING = "charging"
    UNMETERED = "unmetered"
    RECONNECTING = "reconnecting"
    """The kiosk has restarted, and has no new reading yet."""
    CHARGER_SILENT = "charger-silent"
    SITE_SILENT = "site-silent"
    STOPPING = "stopping"
    STOP_UNANSWERED = "stop-unanswered"
    """The car may still be charging."""
    END_UNCONFIRMED = "end-unconfirmed"
    """The charge is ending, but its site is silent."""

    # A parking session whose sale runs.
    ENTERING = "entering"
    ENTRY_REFUSED = "entry-refused"
    PARKED = "parked"
    PARKED_SITE_SILENT = "parked-site-silent"
    LEAVING = "leaving"
    UNCONFIRMED = "unconfirmed"
    """The ledger has not confirmed the payment."""
    LEFT_ON_PROMISE = "left-on-promise"

    # A parking session whose sale has ended.
    DUE = "due"
    DUE_AFTER_LEAVING = "due-after-leaving"
    EXIT_FREE = "exit-free"
    EXIT_PAID = "exit-paid"
    EXIT_UNKNOWN = "exit-unknown"
    """The car is inside, but the car park names no price."""
    LEFT_FOR_FREE = "left-for-free"
    LEFT_UNCONFIRMED = "left-unconfirmed"
    SAID_LEFT = "said-left"
    """Only the driver or staff have reported that the car has left."""
    TICKET_REFUSED = "ticket-refused"

    # A toll.
    TOLL_PAID = "toll-paid"
    TOLL_REFUNDED = "toll-refunded"


HEADLINES = {
    SaleState.STARTING: translatable("One moment"),
    SaleState.SETTLING: translatable("Ended"),
    SaleState.PAID: translatable("Paid"),
    SaleState.NOTHING_PAID: translatable("Nothing was paid"),
    SaleState.BROKEN: translatable("Tell the staff"),
    SaleState.PLUG_IN: translatable("Plug in now"),
    SaleState.CABLE_OUT: translatable("Plug in again"),
    SaleState.REPLUG: translatable("Plug in again"),
    SaleState.BEHIND: translatable("Waiting"),
    SaleState.ASKS_FOR_CAR: translatable("Is this your car?"),
    SaleState.WAITS_FOR_POWER: translatable("Waiting"),
    SaleState.WAITS_FOR_PRICE: translatable("Starts at about %(time)s"),
    SaleState.WAITS_FOR_SUN: translatable("Waiting for the sun"),
    SaleState.PRICE_RISEN: translatable("Paused"),
    SaleState.OBSTRUCTED: translatable("Paused"),
    SaleState.PAUSED: translatable("Paused"),
    SaleState.CHARGING: translatable("Charging"),
    SaleState.UNMETERED: translatable("No meter readings"),
    SaleState.RECONNECTING: translatable("Reconnecting"),
    SaleState.CHARGER_SILENT: translatable("No connection"),
    SaleState.SITE_SILENT: translatable("No connection"),
    SaleState.STOPPING: translatable("Stopping"),
    SaleState.STOP_UNANSWERED: translatable("Not stopped yet"),
    SaleState.END_UNCONFIRMED: translatable("No connection"),
    SaleState.ENTERING: translatable("Checking the entry"),
    SaleState.ENTRY_REFUSED: translatable("The entry stays shut"),
    SaleState.PARKED: translatable("Parked"),
    SaleState.PARKED_SITE_SILENT: translatable("No connection"),
    SaleState.LEAVING: translatable("You pay now"),
    SaleState.UNCONFIRMED: translatable("One moment"),
    SaleState.LEFT_ON_PROMISE: translatable("You have left"),
    SaleState.DUE: translatable("Payment due"),
    SaleState.DUE_AFTER_LEAVING: translatable("Payment due"),
    SaleState.EXIT_FREE: translatable("Nothing to pay"),
    SaleState.EXIT_PAID: translatable("You have paid"),
    SaleState.EXIT_UNKNOWN: translatable("Parked"),
    SaleState.LEFT_FOR_FREE: translatable("Have a good trip"),
    SaleState.LEFT_UNCONFIRMED: translatable("Ended"),
    SaleState.SAID_LEFT: translatable("Ended"),
    SaleState.TICKET_REFUSED: translatable("Nothing was paid"),
    SaleState.TOLL_PAID: translatable("The toll is paid: have a good trip"),
    SaleState.TOLL_REFUNDED: translatable("The toll was refunded"),
}
"""The first line and the title of the page in each state."""

_BY_OBSTACLE: dict[Reason | None, SaleState] = {
    Reason.PRICE_CHANGED: SaleState.PRICE_RISEN,
    Reason.CAR_IDLE: SaleState.PAUSED,
    Reason.METER_STOPPED: SaleState.UNMETERED,
    Reason.CHARGER_OFFLINE: SaleState.CHARGER_SILENT,
    Reason.REPLUG: SaleState.REPLUG,
    Reason.QUICKER: SaleState.BEHIND,
    Reason.USED_CABLE: SaleState.ASKS_FOR_CAR,
}


def sale_state(
    sale: VisitorSale,
    live: LiveSale | None,
    *,
    now_us: int,
    way_out: ShownPrice | None = None,
    is_exit_unknown: bool = False,
    is_partly_paid: bool = False,
) -> SaleState:
    """Return the state of a sale's page.

    Args:
        live: The same sale, if its task runs.
        way_out: What the car of an ended sale has to pay to leave its car park.
        is_exit_unknown: Whether the car park was asked for that in vain.
        is_partly_paid: Whether other sales have paid for the same stay.
    """
    is_open = sale.stage is not SaleStage.ENDED
    is_toll = sale.quote.service is Service.TOLL
    if is_open and live is None:
        return SaleState.BROKEN
    if not isinstance(sale, StaySale):
        if is_open and live is not None:
            return SaleState.STARTING if is_toll else _charge_state(live, now_us)
        if is_toll:
            return _toll_state(sale)
        return SaleState.PAID if sale.paid else SaleState.NOTHING_PAID

    is_unsettled = sale.stage is SaleStage.BUYING and bool(sale.stay or sale.left_us)
    if is_open and live is not None and not is_unsettled:
        return _parking_state(live, now_us)
    if is_exit_unknown:
        return SaleState.EXIT_UNKNOWN
    if way_out is not None:
        return _way_out_state(sale, way_out, now_us)
    if is_unsettled:
        return SaleState.LEFT_UNCONFIRMED
    return _ended_state(sale, is_partly_paid=is_partly_paid)


def exit_waits_until_us(sale: StaySale) -> int:
    """Return until when the exit opens for a way out that is paid. [µs since the Unix epoch]"""
    # The kiosk has waited for the exit before it saved the time of the payment.
    return sale.exit_paid_us - EXIT_OPENS_US + sale.quote.leave_within_s * US_PER_S


def _toll_state(sale: VisitorSale) -> SaleState:
    if not sale.cost:
        return SaleState.NOTHING_PAID
    return SaleState.TOLL_REFUNDED if 0 < sale.paid <= sale.refunded else SaleState.TOLL_PAID


def _ended_state(sale: StaySale, *, is_partly_paid: bool) -> SaleState:
    if sale.quote.has_no_ticket and not (sale.paid or sale.left_us):
        return SaleState.TICKET_REFUSED
    if sale.is_said_left and sale.stay:
        return SaleState.SAID_LEFT
    if sale.paid or is_partly_paid:
        return SaleState.PAID
    is_free = sale.left_us and not (sale.refused_us or sale.unpaid)
    return SaleState.LEFT_FOR_FREE if is_free else SaleState.NOTHING_PAID


def _charge_state(live: LiveSale, now_us: int) -> SaleState:
    sale = live.charge
    if sale.stage is SaleStage.PAYING:
        return SaleState.SETTLING
    if live.is_stop_unanswered(now_us):
        return SaleState.STOP_UNANSWERED
    if live.is_ending or sale.stopped_us:
        if live.is_site_silent(now_us):
            return SaleState.END_UNCONFIRMED
        is_billed = all(each.final or each.ended for each in live.purchases.agreements)
        return SaleState.SETTLING if is_billed and live.awaits_payment else SaleState.STOPPING

    if not live.is_waiting and live.is_site_silent(now_us):
        return SaleState.SITE_SILENT
    is_out = sale.plug_in and live.is_waiting and live.lacks_cable
    if is_out and not (live.is_charging.is_set() or live.is_cable_hidden(now_us)):
        return SaleState.CABLE_OUT
    if live.obstacle:
        return _BY_OBSTACLE.get(reason_of(live.obstacle), SaleState.OBSTRUCTED)
    return _unobstructed_state(live)


def _unobstructed_state(live: LiveSale) -> SaleState:
    sale = live.charge
    progress = live.progress
    if live.has_outdated_ready_by:
        return SaleState.STARTING
    if progress is not None and not live.is_waiting:
        if progress.waits_for_turn:
            return SaleState.WAITS_FOR_POWER
        if progress.waits_until_us:
            is_sun = sale.quote.waits_for_sun
            return SaleState.WAITS_FOR_SUN if is_sun else SaleState.WAITS_FOR_PRICE
        if progress.energy_wh and live.is_progress_restored:
            return SaleState.RECONNECTING
        if progress.energy_wh and progress.power_w:
            return SaleState.CHARGING
        if progress.energy_wh:  # A further agreement needs a moment for its first energy.
            has_begun = live.purchases.agreements[-1].bill.usage.energy_wh > 0
            return SaleState.PAUSED if has_begun else SaleState.STARTING

    awaits_cable = progress is not None or (live.is_waiting and live.lacks_cable)
    has_cable = sale.plugged_us or (sale.plug_in and not live.lacks_cable)
    return SaleState.PLUG_IN if awaits_cable and not has_cable else SaleState.STARTING


def _parking_state(live: LiveSale, now_us: int) -> SaleState:
    sale = live.sale
    if sale.stage is SaleStage.OWING:
        return SaleState.LEFT_ON_PROMISE
    if sale.stage is SaleStage.PAYING:
        return SaleState.SETTLING
    if live.awaits_payment and live.entry_refusal:
        return SaleState.ENTRY_REFUSED
    if live.awaits_payment and now_us > live.payment_missing_since_us + CONFIRMING_US:
        return SaleState.UNCONFIRMED
    if live.is_stopped.is_set():
        return SaleState.LEAVING
    if live.awaits_payment:
        return SaleState.STARTING
    if live.progress is None or not live.progress.has_begun:
        return SaleState.STARTING if sale.quote.stay else SaleState.ENTERING
    return SaleState.PARKED_SITE_SILENT if live.is_site_silent(now_us) else SaleState.PARKED


def _way_out_state(sale: StaySale, way_out: ShownPrice, now_us: int) -> SaleState:
    if way_out.at_most:
        return SaleState.DUE_AFTER_LEAVING if way_out.is_paid_later else SaleState.DUE
    is_awaited = way_out.may_have_left_us is None and now_us < exit_waits_until_us(sale)
    return SaleState.EXIT_PAID if is_awaited else SaleState.EXIT_FREE
