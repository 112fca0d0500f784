"""Changes of the settings."""

from tangleway.alerts.kind import AlertKind, Sales

SALES_DISPLACED = AlertKind(
    code="sales-displaced",
    sales=Sales.GO_ON,
    cause="a change of the settings has ended the charge at outlet {outlets}",
    remedy="ask the drivers to pay again",
    meaning="An edit has removed an outlet or a seller that had customers, or has given an outlet"
    " another socket. Each sale was billed up to its last reading, and the rest of its money was"
    " released. The alert ends after a day.",
    steps="Tell the drivers, whose cars get no more power. If a car park was removed, open its exit"
    " by hand.",
)
SELLER_REMOVED = SALES_DISPLACED.worded(
    "the {seller} was removed from the settings, which has ended {sales}", "tell the drivers"
)
CAR_PARK_REMOVED = SALES_DISPLACED.worded(
    "the car park was removed from the settings while it had {sales}", "open the exit by hand"
)
