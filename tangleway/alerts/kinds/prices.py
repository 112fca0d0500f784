"""Prices and custom code."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

PRICES_UNUSABLE = AlertKind(
    code="prices-unusable",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="{reason}",
    remedy="check their source",
    meaning="The day-ahead prices are unreadable, doubtful, or have run out, so the site may sell"
    " at other prices than you intend.",
    steps="Follow the alert's text, and check the file or the address of the prices.",
)

OWN_CODE_FAILS = AlertKind(
    code="own-code-fails",
    sales=Sales.UNKNOWN,
    cause="{reason}",
    remedy="correct the function",
    meaning="One of your own functions, such as a price hook or a control function, has failed, was"
    " too slow, or gave an unusable answer. The alert says what the seller does instead.",
    steps="Read the traceback in the log, correct the function, and restart the seller.",
)

NOT_NETTED = AlertKind(
    code="flow-not-netted",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="an answer of the control function was cut although its net flow fits, because charging"
    " and selling must each keep the limits",
    remedy="raise site_power_w or the circuit's power_w_max, and check the net flow in run.power",
    meaning="Power that cars sell does not raise the limit for those that charge.",
    steps="Raise `site_power_w` or the circuit's `power_w_max`, and check the net flow yourself.",
)

FUNDS_LOW = AlertKind(
    code="funds-low",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="its funds are too low to buy energy from cars",
    remedy="give it more funds",
    meaning="The site cannot pay for energy from cars, so it takes none. Charging goes on.",
)
