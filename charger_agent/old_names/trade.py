"""The old name of `charger_agent.sale.charging_seller`, with the names that releases had there."""

import sys

from charger_agent.drivers import ChargerStatus, ConnectionState
from charger_agent.policy import bounds_of
from charger_agent.power.site_power import LIMIT_LEAD_TIME_S
from charger_agent.sale import charging_seller
from charger_agent.sale.delivery import DEVICE_FAULTS, REPLUG, order_complete_error
from charger_agent.sale.outlet_reservations import FREE_CHECK_INTERVAL_S, TAKE_OVER_S
from charger_agent.visit import FOLLOWS_S
from tangleway.negotiation import State, StopReason
from tangleway.negotiation.messages import CodedReason, ReasonDetail
from tangleway.runtime import DEVICE_ERRORS, DeliveryOverError


def check_within(reached: StopReason | None) -> None:
    """Raise a `DeliveryOverError` if a driver has ended its session at one of the agreed bounds."""
    if reached is not None:
        raise order_complete_error(reached)


def check_goes_on(status: ChargerStatus) -> None:
    """Raise a `DeliveryOverError` if a device has ended its session, or its car has left."""
    if status.stopped is not None:
        sentence = f"the charger has ended the session: {status.stopped}"
        reason = CodedReason(sentence, detail=ReasonDetail.ENDED_BY_DEVICE)
        raise DeliveryOverError(reason, why=status.stopped)
    if status.connection is ConnectionState.AVAILABLE:
        raise DeliveryOverError("the cable was pulled", why=StopReason.CABLE)


vars(charging_seller).update(
    ChargingTrade=charging_seller.ChargingSeller,
    CABLE_WORDS=charging_seller.CABLE_TEXTS,
    DEVICE_ERRORS=DEVICE_ERRORS,
    FOLLOWS_S=FOLLOWS_S,
    FREE_CHECK_INTERVAL_S=FREE_CHECK_INTERVAL_S,
    KEEPS_OUTLET=frozenset(
        {State.CONFIRMED, State.STARTED, State.DELIVERING, State.STOPPING, State.CLOSING}
    ),
    LIMIT_LEAD_TIME_S=LIMIT_LEAD_TIME_S,
    OBEYS_S=LIMIT_LEAD_TIME_S,
    OUTLET_REASONS=DEVICE_FAULTS,
    REPLUG_ADVICE=REPLUG,
    TAKE_OVER_S=TAKE_OVER_S,
    bounds_of=bounds_of,
    check_goes_on=check_goes_on,
    check_within=check_within,
)

sys.modules[__name__] = charging_seller
