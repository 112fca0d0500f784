"""A kiosk's alerts, which it publishes as a seller does: in its report, and as telemetry."""

from collections.abc import Callable
from pathlib import Path

import msgspec

from tangleway.alerts.alert import KIOSK_DEBTS, OPEN_ALERTS, fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.alerts.impersonal import without_people
from tangleway.alerts.local_reports import KIOSK, report_file
from tangleway.kiosk.offers.own_debts import public_telemetry
from tangleway.runtime import Runtime, run_until_first_done
from tangleway.runtime.debts import REPORT_EVERY_S
from tangleway.runtime.own_report import LOCAL_REPORT_S, keep_report

ALERTS_PUBLISHED_MAX = 8
"""Maximum number of alerts in a message, which must also have room for the debts."""


class KioskAlerts:
    """Collects and publishes the problems of a kiosk's parts, and `Runtime.problems`."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self.readers: list[Callable[[], Faults]] = []
        """Functions that return problems by part."""
        self._latest = Faults()

    def faults(self) -> Faults:
        """Return all present problems by part."""
        debts = {KIOSK_DEBTS: self._runtime.debts.overdue}
        self._latest = Faults(*(read() for read in self.readers), debts, self._runtime.faults)
        return self._latest

    async def publish(self, folder: Path) -> None:
        """Publish until cancelled."""
        report = keep_report(report_file(folder, KIOSK), self.faults, self._runtime.clock)
        await run_until_first_done(report, self._send_telemetry())

    async def _send_telemetry(self) -> None:
        """Add the alerts to the message about debts.

        At any other kind of message, a dashboard would list the kiosk, and then miss it.
        """
        runtime = self._runtime
        telemetry = public_telemetry(runtime)
        while True:
            alerts = [
                without_people(each) for each in fault_alerts(self._latest)[:ALERTS_PUBLISHED_MAX]
            ]
            if alerts:
                own = {OPEN_ALERTS: msgspec.to_builtins(alerts)}
                telemetry.publish("debts", **runtime.debts.news, **own)
            await runtime.clock.sleep(REPORT_EVERY_S if alerts else LOCAL_REPORT_S)
