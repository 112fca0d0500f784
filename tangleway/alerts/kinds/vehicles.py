"""Your own cars, and trip tokens."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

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

SELLER_SILENT = AlertKind(
    code="car-seller-silent",
    sales=Sales.LIMITED,
    cause="it has not answered the car for minutes, so a charge pauses or an exit stays shut",
    remedy="check this machine's connection, or call the seller's staff",
    meaning="A car is charging or parked, but receives nothing from the seller, although it has"
    " tried new connections. The purchase continues by itself when the seller answers again.",
)

OLD_TILL_JOURNAL = AlertKind(
    code="till-journal-old",
    sales=Sales.STOP,
    cause=(
        "this till pays nothing out, because its journal is an old copy that does not know which"
        " trip tokens are spent"
    ),
    remedy="stop it and restore the latest journal",
    meaning=(
        "The till's account has payments that its journal lacks, so the till might pay for a trip"
        " token twice. Cars keep their tokens meanwhile."
    ),
    steps=(
        "Stop the till, and restore its latest journal. A new till needs a key whose account has"
        " never paid."
    ),
)
UNKNOWN_TILL_SALES = OLD_TILL_JOURNAL.worded(
    "this till does not trade, because its account has money from sales that its journal may lack",
    "restore the latest journal, or start the till again if this is the latest one",
)
