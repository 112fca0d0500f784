"""Keeps a kiosk's clock with the ledger's: with a wrong one, it finds no site and cannot pay."""

from ledger_core import CLOCK_SKEW_MAX_US
from ledger_core.units import US_PER_S
from tangleway.runtime import ClockOffset, Runtime, SystemClock
from tangleway.runtime.ledger.clock_offset import RECHECK_INTERVAL_S

CHECK_INTERVAL_S = 30.0
"""How long visitors may have to wait after the machine's clock has jumped. [real s]"""


async def follow_ledger_time(runtime: Runtime) -> None:
    """Correct the kiosk's clock whenever the ledger does not allow its error, until cancelled."""
    clock = runtime.clock
    while isinstance(clock, SystemClock):
        offset = ClockOffset()
        await offset.measure(runtime.ledger, clock)
        clock.ahead_us += offset.ahead_us
        is_wrong = abs(clock.ahead_us) > CLOCK_SKEW_MAX_US
        if offset.ahead_us and not is_wrong:
            runtime.log.info("the clock is right again")
        elif offset.ahead_us:
            runtime.log.warning(
                "this machine's clock has been wrong, so the kiosk goes by the ledger's: check its"
                " time server",
                ahead_s=round(clock.ahead_us / US_PER_S),
            )
        await clock.sleep(RECHECK_INTERVAL_S if is_wrong else CHECK_INTERVAL_S)
