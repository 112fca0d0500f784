"""Your own cars."""

from tangleway.basics.alert_kinds.kind import AlertKind, Sales, Severity

CARD_LOW = AlertKind(
    code="card-low",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="{reason}",
    remedy="top it up",
    meaning="A car's card holds less than the most that it has spent on one day of the past week,"
    " or less than twice `toll_max`.",
    steps="Have money paid to the card's address.",
)

CAR_SOURCE_LOST = AlertKind(
    code="car-source-lost",
    sales=Sales.LIMITED,
    cause="{reason}",
    remedy="check the source",
    meaning="The agent gets no data about its car, so it may not notice a cable or a gate, and then"
    " buys nothing.",
    steps="Check that the source of the car's data runs, is logged in, and reaches the car.",
)

PURCHASE_FAILED = AlertKind(
    code="purchase-failed",
    sales=Sales.LIMITED,
    cause="{reason}",
    remedy="check the car",
    meaning="A car could not buy what it needs, for example because of its limits or a refusal.",
    steps="Follow the alert's text. Meanwhile, the driver can pay at the site's kiosk.",
)
