"""The site's link to its kiosk: who pays, which purchases wait, and whether the kiosk runs."""

from pathlib import Path

import msgspec

from charger_agent.settings import ChargerSettings
from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import US_PER_DAY, US_PER_S
from tangleway.alerts.staff_link import AskForReport, KioskPurchase, KioskReport, StaffRequest
from tangleway.runtime import Clock
from tangleway.runtime.links import ask_agent_async

REPORT_INTERVAL_S = 2.0
"""Interval between two reports, which also show that the kiosk runs. [real s]"""

REPORT_TIMEOUT_S = 3.0
"""How long the kiosk may take for a request that it answers from memory. [real s]"""

DOWN_AFTER_US = 5 * US_PER_S
"""How long the kiosk may be silent before it counts as down: about as long as it starts. [µs]"""

OVERLAP_US = 60 * US_PER_S
"""How long an ended purchase stays in the reports, so that its sale at the site finds it. [µs]"""


class KioskWatch:
    """Asks the site's kiosk for a report at intervals."""

    def __init__(self, settings: ChargerSettings, clock: Clock) -> None:
        self._seller = settings.name
        self._groups = tuple(each.name for each in settings.pricing.groups)
        self._clock = clock
        self._socket = settings.kiosk_path
        self._silent_since_us = 0
        self._reported_us = clock.now_us() - US_PER_DAY
        self._by_dialogue: dict[str, KioskPurchase] = {}
        self.is_awaited = self._socket is not None
        """Whether the site has a kiosk that has not reported yet."""
        self.report = KioskReport()
        """The latest report. While the kiosk is down, it still says who has paid."""

    @property
    def is_up(self) -> bool | None:
        """Whether the kiosk answers; None if the site knows no kiosk."""
        if self._socket is None:
            return None
        return not 0 < self._silent_since_us <= self._clock.now_us() - DOWN_AFTER_US

    def purchase_of(self, dialogue: bytes) -> KioskPurchase | None:
        """Return the purchase for which the kiosk has made a sale."""
        return self._by_dialogue.get(dialogue.hex())

    async def run(self) -> None:
        """Fetch reports until cancelled."""
        while self._socket is not None:
            await self.refresh()
            await self._clock.sleep(REPORT_INTERVAL_S)

    async def refresh(self) -> None:
        """Fetch a report now."""
        if self._socket is None:
            return
        asked_us = self._clock.now_us()
        request = AskForReport(
            seller=self._seller, since_us=self._reported_us - OVERLAP_US, groups=self._groups
        )
        try:
            self.report = await self.ask(request)
        except UnavailableError:
            self._silent_since_us = self._silent_since_us or asked_us
            return
        except RefusedError:  # The kiosk has failed to make its report, but it runs.
            self.report = KioskReport()
        self._silent_since_us = 0
        self._reported_us = asked_us
        self.is_awaited = False
        self._by_dialogue = {
            dialogue: each for each in self.report.purchases for dialogue in each.dialogues
        }

    async def ask(
        self, request: StaffRequest, *, within_s: float = REPORT_TIMEOUT_S
    ) -> KioskReport:
        """Send the kiosk a request, and return its answer.

        Raises:
            InputError: The site knows no kiosk.
            RefusedError: The kiosk refuses the request.
            UnavailableError: The kiosk does not answer.
        """
        if self._socket is None:
            raise InputError(
                "this needs the site's kiosk: set kiosk_socket to the file kiosk.sock in its data"
                " folder"
            )
        until_us = self._clock.now_us() + round(within_s * US_PER_S)
        request = msgspec.structs.replace(request, until_us=until_us)
        question = msgspec.json.encode(request)
        socket = Path(self._socket)
        try:
            answer = await ask_agent_async(socket, question, within_s=within_s)
            report = msgspec.json.decode(answer, type=KioskReport)
        except (UnavailableError, msgspec.DecodeError) as error:
            raise UnavailableError(f"the kiosk does not answer at {socket}: start it") from error
        if report.error:
            raise RefusedError(report.error)
        return report
