"""Lanes."""

from tangleway.basics.alert_kinds.kind import AlertKind, Sales, Severity

UNEXPLAINED_CARS = AlertKind(
    code="unexplained-cars",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="{cars} passed a barrier without a known parking session",
    remedy="see the dashboard (key 0) or tangleway gate show",
    meaning="A car has followed another, or has used a second opening or a lost ticket. The car"
    " park does not know which car it was, so a bay may seem taken although it is free.",
    steps="If you know the car, end its session with `tangleway gate left`. Otherwise run"
    " `tangleway gate dismiss`, or select the line in the dashboard and press `g`.",
)

UNMATCHED_TOLLS = AlertKind(
    code="unmatched-tolls",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="{payments} no crossing",
    remedy="see tangleway gate unpaid",
    meaning="A visitor has paid a gantry by phone for a plate without an unpaid crossing. The plate"
    " may be mistyped or misread, or its toll was paid twice.",
    steps="`tangleway gate unpaid` lists these payments. Refund each with `tangleway gate refund`,"
    " or keep it with `tangleway gate dismiss`.",
)
