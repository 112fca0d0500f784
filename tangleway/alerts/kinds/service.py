"""The installed service, backups and upgrades."""

from tangleway.alerts.kind import AlertKind, Sales
from tangleway.alerts.problem import Severity

BACKUP_FAILS = AlertKind(
    code="backup-fails",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the latest backup has failed ({reason})",
    remedy="correct that, and run the backup again",
    meaning="A regular backup has failed, or has found that a file is missing. If the disk is lost"
    " now, so are the sales since the last good backup.",
    steps="Follow the advice in the alert. Then run the backup again, as a service with `systemctl"
    " start tangleway-backup`. The alert ends with the next good backup.",
)

BACKUP_OVERDUE = AlertKind(
    code="backup-overdue",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the regular backups have stopped, and the last one is {age} old",
    remedy="check their timer and disk, or delete {file} if they have ended on purpose",
    meaning="Backups have been made at regular intervals, but the last three are missing.",
    steps="Check that the backup's disk is mounted, and that its timer runs: `systemctl status"
    " tangleway-backup.timer tangleway-backup`. If you have ended the backups on purpose, delete"
    " the file that the alert names.",
)

HEARTBEAT_FAILS = AlertKind(
    code="heartbeat-fails",
    severity=Severity.SOON,
    sales=Sales.GO_ON,
    cause="the heartbeat cannot be sent ({reason})",
    remedy="check the address in heartbeat, and the internet connection",
    meaning="For five minutes, the monitoring service has accepted no heartbeat. So it cannot tell"
    " whether this machine is running.",
    steps="Check the address in `heartbeat`, and the internet connection. After a change of the"
    " address, restart the program.",
)
