"""What a car's owner sees of it: its row in `status` and the dashboard, and its alerts.

The report is a file beside the card's journal. Nothing of it is published.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from msgspec.structs import replace

from ledger_core import TanglewayError
from ledger_core.units import US_PER_S
from tangleway.alerts.alert import fault_alerts
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.vehicles import (
    CAR_SOURCE_LOST,
    CARD_LOW,
    PURCHASE_FAILED,
    SELLER_SILENT,
)
from tangleway.alerts.local_reports import (
    CAR,
    LocalReport,
    read_local_report,
    report_file,
    write_report,
)
from tangleway.alerts.problem import Problem
from tangleway.runtime import HeldMoney, end_tasks, reclaim_expired_holds
from tangleway.runtime.own_checks import OwnChecks
from tangleway.supervision.notifier import Recipient
from tangleway.supervision.own_notifications import posting
from vehicle_agent.drivers import CarValue
from vehicle_agent.real.car import RealCar
from vehicle_agent.real.owner_lines import seller_name
from vehicle_agent.real.troubles import CarTroubleKind, LowCardError

REPORT_INTERVAL_S = 10.0
"""A third of the time after which a car counts as silent. [s]"""

BALANCE_INTERVAL_S = 10.0

SELLER_SILENT_S = 120.0
"""How long a seller may send nothing before that is an alert; a lost link heals earlier. [s]"""

CONNECTING_US = 10 * US_PER_S
"""How long the source of a car's signals may take to connect. [µs]"""


class OwnerReport:
    """Reports about a running car.

    Args:
        title: The car's name in posts.
    """

    def __init__(self, car: RealCar, *, title: str) -> None:
        self._car = car
        self._runtime = car.buyer.runtime
        self._title = title
        self._balance: int | None = None
        self._held = HeldMoney()
        self._held_state: tuple[int, int] | None = None
        """The account's balance and sequence number when its holds were read."""
        self._earlier = LocalReport()  # That of the previous run.
        self._checks = OwnChecks(self._runtime)
        self._began_us = self._runtime.clock.now_us()

    @asynccontextmanager
    async def running(self, name: str = CAR) -> AsyncIterator[None]:
        """Write the report with a name, and post its alerts, during a block."""
        runtime = self._runtime
        settings = self._car.settings
        if runtime.folder is None:
            yield
            return
        file = report_file(runtime.folder, name)
        self._earlier = read_local_report(file)

        async def keep_writing() -> None:
            while True:
                write_report(file, self.present())
                await runtime.clock.sleep(REPORT_INTERVAL_S if self._balance is not None else 1)

        recipient = Recipient(self._title, settings.notify, settings.notify_after_s)
        jobs = (keep_writing, self._follow_balance, self._checks.run)
        tasks = [asyncio.create_task(job()) for job in jobs]
        try:
            async with posting(runtime, recipient, self.faults):
                yield
        finally:
            await end_tasks(*tasks)
            write_report(file, replace(self.present(), has_stopped=True))

    def present(self) -> LocalReport:
        """Return the car's state."""
        signals = self._car.signals
        budget = self._car.budget
        outcome = self._car.lines if self._car.lines.latest else self._earlier
        return LocalReport(
            at_us=self._runtime.clock.now_us(),
            alerts=tuple(fault_alerts(self.faults())),
            activity=self._activity(),
            balance=self._balance,
            held=self._held.amount,
            held_until_us=self._held.until_us,
            limit_left=budget.left() if budget.has_limit else None,
            signal_us=max(signals.heard_us, signals.located_us),
            latest=outcome.latest,
            latest_us=outcome.latest_us,
        )

    def faults(self) -> Faults:
        """Return what the owner must mend. Waits that end by themselves are no faults."""
        car = self._car
        faults: dict[str, Problem | None] = {}
        if self._balance is not None and self._balance < car.budget.daily_need():
            if self._held and self._held_state:
                low = LowCardError.of(self._held_state[0], held=self._held)
            else:
                low = LowCardError.of(self._balance, ", less than a day may need")
            faults["card"] = CARD_LOW.quoting(str(low).replace("the card", "it", 1))
        if self._runtime.clock.now_us() - self._began_us >= CONNECTING_US:
            faults["signals"] = CAR_SOURCE_LOST.quoting_any(car.signals.source_problem)
        if (trouble := car.lines.trouble) and trouble.kind is not CarTroubleKind.QUEUE:
            faults[trouble.seller or "purchase"] = PURCHASE_FAILED.quoting(trouble.line.rstrip("."))
        silent = dict.fromkeys(self._silent_sellers(), SELLER_SILENT())
        return Faults(self._runtime.faults, silent, faults)

    def _silent_sellers(self) -> list[str]:
        """Return the silent sellers at which the car is parked, or may be plugged in."""
        car = self._car
        parks = {seller_name(name): each.is_inside for name, each in car.places.car_parks.items()}
        is_plugged = bool(car.signals.last(CarValue.PLUGGED) or car.budget.charging_site())
        silent = car.buyer.silent_sellers(for_s=SELLER_SILENT_S)
        return sorted(name for name in silent if parks.get(name, is_plugged))

    async def read_balance(self) -> None:
        """Ask the node for the balance. Money on hold counts as far as it will come back."""
        held = self._car.budget.unused_holds()
        with suppress(TanglewayError):  # The node has its own alert.
            account = await self._runtime.questions.account(self._runtime.wallet.public_key)
            self._balance = account.balance + max(held, self._car.budget.unused_holds())
            self._checks.record_answer()
            if (state := (account.balance, account.next_sequence)) != self._held_state:
                self._held = await self._car.buyer.held()
                self._held_state = state
            if self._held and self._held.until_us <= self._runtime.clock.now_us():
                await reclaim_expired_holds(self._runtime)
                self._held_state = None

    async def _follow_balance(self) -> None:
        while True:
            await self.read_balance()
            await self._runtime.clock.sleep(BALANCE_INTERVAL_S)

    def _activity(self) -> str:
        car = self._car
        signals = self._car.signals
        parks = [seller for seller, each in car.places.car_parks.items() if each.is_inside]
        if site := car.budget.charging_site():
            doing = f"{'waits' if signals.current(CarValue.CHARGING) == 0 else 'charges'} at {site}"
        elif parks:
            doing = f"parked at {seller_name(parks[0])}"
        elif signals.last(CarValue.PLUGGED):
            doing = "plugged in"
        elif signals.is_standing:
            doing = "stands"
        else:
            doing = "drives" if signals.is_fresh else "ready"
        percent = signals.last(CarValue.CHARGE)
        return doing if percent is None else f"{doing}, {percent:.0f} %"
