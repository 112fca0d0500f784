"""The lines that tell a car's owner when the car's source keeps it from charging."""

from collections.abc import Awaitable, Callable

from ledger_core.units import US_PER_S
from tangleway.runtime import Clock
from vehicle_agent.drivers import CarSignals, CarValue
from vehicle_agent.drivers.signals import NO_DATA, NO_DATA_S
from vehicle_agent.real.owner_lines import OwnerLines

CHECK_INTERVAL_S = 30.0


class SourceLines:
    """Shows each trouble of a source once, and again only after it has been over.

    Args:
        site_here: Returns the name of a listed site at the car's last position, if there is one.
    """

    def __init__(
        self,
        signals: CarSignals,
        clock: Clock,
        *,
        lines: OwnerLines,
        site_here: Callable[[], Awaitable[str]],
    ) -> None:
        self._signals = signals
        self._clock = clock
        self._lines = lines
        self._site_here = site_here
        self._worked_us = clock.now_us()

    async def run(self) -> None:
        """Watch the source, until cancelled."""
        shown_car = ""
        shown_outage = ""
        while True:
            await self._clock.sleep(CHECK_INTERVAL_S)
            other_car = self._signals.other_car
            if other_car and other_car != shown_car:
                self._lines.tell_outcome(f"Nothing bought, because {other_car}.")
            shown_car = other_car

            outage = await self._outage()
            if outage and outage != shown_outage:
                self._lines.tell(outage)
            shown_outage = outage

    async def _outage(self) -> str:
        """Return the line about a source that has not delivered for an hour, if that matters."""
        signals = self._signals
        now_us = self._clock.now_us()
        if problem := signals.lasting_problem:
            return f"{problem[0].upper()}{problem[1:]}."
        if not signals.is_lost:
            self._worked_us = now_us

        # Such a car may only sleep, so this is no alert.
        is_long = now_us >= self._worked_us + NO_DATA_S * US_PER_S
        if is_long and not signals.last(CarValue.PLUGGED) and (site := await self._site_here()):
            return f"If the car is plugged in at {site}, pay by phone: {NO_DATA}."
        return ""
