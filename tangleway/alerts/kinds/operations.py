"""Processes, disks and clocks."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import GENERAL, Problem, Severity

FREE_TEXT = AlertKind(
    code=GENERAL,
    sales=Sales.UNKNOWN,
    cause="{text}",
    remedy="check the device",
    meaning="A custom driver or seller reports a problem in its own words.",
    steps="Follow the alert's text. If it names no remedy, check the device, and read the log.",
)

DISK_LOW = AlertKind(
    code="disk-low",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="only {free_mb:,} MB are left{forecast}",
    remedy="delete files, or use a larger disk",
    meaning="Less than 500 MB are free, or the disk will be full within six weeks. Sales stop when"
    " it is full.",
)

DISK_FULL = AlertKind(
    code="disk-full",
    sales=Sales.STOP,
    cause="the disk with {folder} is full, so nothing is sold",
    remedy="delete files",
    meaning="No new sale begins. A site uses its reserve, so that running charges can end and"
    " parked cars can leave.",
    steps="Delete old logs and backups, but nothing else in the data folder. Under `site run`,"
    " sales resume by themselves.",
)

DISK_UNUSABLE = AlertKind(
    code="disk-unusable",
    sales=Sales.STOP,
    cause="{folder} cannot be used ({reason})",
    remedy="check its disk",
    meaning="The data folder cannot be written. Linux makes a disk read-only after errors, as on a"
    " worn SD card.",
    steps="Copy the data folder to another disk, then repair or replace the old one.",
)
DISK_READ_ONLY = DISK_UNUSABLE.worded(
    "the disk with {folder} is read-only, so nothing is sold", "repair or replace it"
)

PROCESS_FROZEN = AlertKind(
    code="process-frozen",
    sales=Sales.UNKNOWN,
    cause="it is frozen, and sells nothing",
    remedy="it is restarted after two minutes",
    meaning="A process of the site has sent no heartbeat for 20 seconds. A frozen seller sells"
    " nothing. Without the kiosk, visitors cannot pay; without the node, nobody can.",
    steps="Wait for the restart. If it happens again, read the process's log in `data/logs`, and"
    " check the machine's memory and disk.",
)

RUNNER_FROZEN = AlertKind(
    code="runner-frozen",
    severity=Severity.SOON,
    sales=Sales.UNKNOWN,
    cause="the site's main process is frozen",
    remedy="restart the site",
    meaning="`site run` has not answered for about 20 seconds. It restarts no process and sends no"
    " heartbeat, and the alerts of kiosk, disk and backups are missing. Only a site with outlets"
    " can still post this alert.",
    steps="Today's systemd unit restarts the site after three minutes. Otherwise, end `site run`"
    " and start it again. If it happens again, check the machine's memory and disk.",
)

PROCESS_DYING = AlertKind(
    code="process-dying",
    severity=Severity.SOON,
    sales=Sales.LIMITED,
    cause="it keeps dying ({how})",
    remedy="see {log}",
    meaning="A process has crashed three times within an hour. It is restarted each time.",
    steps="Read the end of the log that the alert names. `SIGKILL` often means too little memory.",
)

PROCESS_STOPPED = AlertKind(
    code="process-stopped",
    sales=Sales.UNKNOWN,
    cause="it has stopped ({reason})",
    remedy="correct that, and start everything again",
    meaning="A process has found invalid settings or damaged data, so it is not restarted.",
)

NOTIFY_FAILS = AlertKind(
    code="notify-fails",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="alerts cannot be posted ({reason})",
    remedy="check the setting notify, and the internet connection",
    meaning="The service does not accept notifications, so no alert reaches your phone. They are"
    " retried. After ten minutes, the heartbeat pauses until they work again.",
    steps="Check the address in `notify`, and the internet connection. After a change of the"
    " address, restart the program.",
)

RECIPIENT_REFUSED = AlertKind(
    code="recipient-refused",
    severity=Severity.WARNING,
    sales=Sales.GO_ON,
    cause="one of the recipients did not get the latest notification",
    remedy="check the recipients in the setting notify",
    meaning="The others have received it, so it is not repeated. The warning ends when a"
    " notification reaches all recipients.",
    steps="Correct or remove that recipient in `notify`, and restart the program.",
)

NOTIFY_NEEDS_EXTRA = AlertKind(
    code="notify-needs-extra",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the address in notify needs the extra notify, which is not installed",
    remedy="{advice}",
    meaning="Slack, Teams, Discord, Telegram, Gotify and e-mail need the library Apprise. Without"
    " it, a web address gets plain text, which these services refuse or drop.",
    steps="Install the extra `notify` with the alert's command, and restart the program.",
)

CLOCK_UNCONFIRMED = AlertKind(
    code="clock-unconfirmed",
    sales=Sales.STOP,
    cause="after more than a day without payments, the ledger waits until this machine's clock is"
    " confirmed: it shows {time}",
    remedy="if that is right, run {command}, otherwise set the clock",
    meaning="The machine has no time server, and its clock has jumped. A date in the future would"
    " stay in the ledger.",
    steps="Check the date in the alert. If it is right, run the alert's command; otherwise set the"
    " clock.",
)

START_FAILED = AlertKind(
    code="start-failed",
    sales=Sales.STOP,
    cause="the site does not open: {reason}",
    remedy="correct that",
    meaning="A process did not start, so `site run` has ended. This alert is sent at once.",
    steps="Correct what the alert names, and start the site again.",
)


def disk_low(free_mb: int, days: int | None) -> Problem:
    """Return `DISK_LOW`, with the days until the disk is full if they are known."""
    unit = "day" if days == 1 else "days"
    forecast = "" if days is None else f", enough for about {days:,} {unit}"
    return DISK_LOW(free_mb=free_mb, forecast=forecast)
