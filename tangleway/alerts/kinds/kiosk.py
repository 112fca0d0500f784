"""The kiosk."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

KIOSK_DOWN = AlertKind(
    code="kiosk-down",
    sales=Sales.LIMITED,
    cause="it is down, so visitors cannot pay, and their charges may pause",
    remedy="start it",
    meaning="The kiosk does not answer its charging site. Cars with their own agent can still pay.",
    steps="Start the kiosk with `tangleway kiosk run FILE`. If it runs, read its log.",
)

KIOSK_MONEY_LOW = AlertKind(
    code="kiosk-money-low",
    sales=Sales.GO_ON,
    cause="the kiosk's account holds only {balance}, and without money it sells nothing",
    remedy="have {amount} or more paid to {address}",
    meaning="The kiosk pays sellers from its account on the ledger, which covers fewer than ten"
    " purchases. When it is empty, visitors cannot buy.",
    steps="Ask the ledger's operator to credit the address in the alert, with"
    " `tangleway ledger credit FOLDER ADDRESS AMOUNT`.",
)

MEMBERS_INVALID = AlertKind(
    code="members-invalid",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="{problem}",
    remedy="correct the row",
    meaning="A row of the members' file cannot be used, so that member is refused, or pays the"
    " public price.",
    steps="Correct the row that the alert names; `tangleway site show` lists all of them. The kiosk"
    " needs no restart.",
    impersonal="a row of the members' file cannot be used: see tangleway site show",
)

RECEIPT_NOT_ISSUED = AlertKind(
    code="receipt-not-issued",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="a receipt cannot be issued: {reason}",
    remedy="correct that",
    meaning="A customer has paid, but has no receipt yet. The kiosk or seller keeps trying.",
    steps="Correct what the alert names, which is usually the seller's data or the folder of"
    " receipts.",
)

SHORTFALL = AlertKind(
    code="shortfall",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="{payer} has paid {amount} less than the bill at outlet {outlet} after an outage, and the"
    " kiosk's account has paid that",
    remedy="dismiss this with {command}",
    meaning="A car charged during an outage for more than its driver's card covered.",
    steps="Ask the driver for the difference if you want it. Then run"
    " `tangleway site dismiss OUTLET`.",
    impersonal="a driver has paid less than the bill after an outage: see tangleway site show",
)
