"""Processes, disks and clocks."""

from tangleway.basics.alert_kinds.kind import GENERAL, AlertKind, Sales, Severity

FREE_TEXT = AlertKind(
    code=GENERAL,
    sales=Sales.UNKNOWN,
    cause="{text}",
    remedy="check the device",
    meaning="A custom driver, or a program of an earlier release, reports a problem in its own"
    " words.",
    steps="Follow the alert's text. If it names no remedy, check the device, and read the log.",
)

DISK_LOW = AlertKind(
    code="disk-low",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="only {left}",
    remedy="delete files, or use a larger disk",
    meaning="Less than 500 MB are free, or the disk will be full within six weeks. Sales stop when"
    " it is full.",
)
