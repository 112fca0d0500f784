"""What all steps share: the car, its money, and its progress in the itinerary."""

from functools import partial

from tangleway.buying import TripAccounts
from tangleway.runtime import BuyerSession, BuyerSessions, Runtime
from tangleway.wallet import encode_address
from vehicle_agent.budget import Budget, Expenses
from vehicle_agent.errors import EmptyAccountError
from vehicle_agent.settings import VehicleSettings
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.needs import Drive, Itinerary, Park
from vehicle_agent.simulated.node_outage import outlast_outage
from vehicle_agent.simulated.progress import ProgressStore
from vehicle_agent.simulated.steps.stays import wait_for_end


class StepContext:
    """The state of one car that outlasts a step.

    Args:
        accounts: The accounts of the car's trips, if each trip has its own account.
    """

    def __init__(
        self,
        settings: VehicleSettings,
        runtime: Runtime,
        *,
        car: Car,
        sessions: BuyerSessions,
        accounts: TripAccounts,
        progress: ProgressStore,
    ) -> None:
        self.settings = settings
        self.runtime = runtime
        self.clock = runtime.clock
        self.car = car
        self.sessions = sessions
        self.accounts = accounts
        self.progress = progress
        self.expenses = Expenses(runtime.clock, daily_loss_max=settings.purse.daily_loss_max)
        self.budget = Budget(
            settings.purse, runtime.wallet, accounts=accounts, expenses=self.expenses
        )

    @property
    def steps_left(self) -> Itinerary:
        """The current step, and the later ones as far as they are known."""
        now = self.progress.now
        return self.settings.steps[now.step :] if now.chosen is None else (now.chosen, *now.queued)

    @property
    def next_destination(self) -> str | None:
        """Where the car will drive or park after this step; None if no later step says so."""
        for step in self.steps_left[1:]:
            if isinstance(step, Drive):
                return step.to
            if isinstance(step, Park) and step.near:
                return step.near
        return None

    async def prepare_budget(self, wanted: int) -> int:
        """Wait for the node, then return how much of a sum may be spent. [base units]

        If the trip has its own account, this amount is paid into it.

        Raises:
            EmptyAccountError: The account is empty, and no open session can return money to it.
        """
        runtime = self.runtime
        budget = await outlast_outage(runtime, partial(self.budget.make_available, wanted))
        if budget or wanted <= 0:
            return budget
        if self.budget.allowed(wanted) and not self.expenses.open_sessions():
            address = encode_address(runtime.key_pair.public_key, network=runtime.settings.network)
            raise EmptyAccountError(address)
        return budget

    async def save_payment(self, gate: str, session: BuyerSession) -> None:
        """Save that a payment is about to be made; `gate` is empty at a shop."""
        await self.progress.write(dialogue=session.memory.dialogue.hex(), gate=gate)

    async def wait_for_end(self, session: BuyerSession) -> None:
        await wait_for_end(session, self.clock)
        self.expenses.count_ended_dialogues()
        self.car.report_place()
