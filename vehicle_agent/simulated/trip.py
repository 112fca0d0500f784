"""The steps of an itinerary: driving, charging, parking, and what to do if a seller fails.

Each charge or stay is a `Visit`: the car makes an agreement (a `BuyerSession`), drives to the
seller, starts the session and waits for its end. If that gives it too little, it buys the rest from
another seller. The `ProgressStore` saves the visit, so a step continues after a restart.

Which sellers it tries, and how many, is decided in `tries`.

A car inside a car park cannot simply try another seller: `ParkingStays` gets it out.
"""

import asyncio
import contextlib
import math
from functools import partial
from typing import Protocol

from msgspec import UNSET, structs

from ledger_core import InputError, RefusedError, UnavailableError
from ledger_core.units import S_PER_DAY, US_PER_S
from tangleway.basics.add_ons import load_add_on
from tangleway.buying import (
    CarParkStay,
    Ending,
    PurchaseOrder,
    TripAccounts,
    Visit,
    end_dialogues,
    ending_of,
)
from tangleway.negotiation import (
    SERVICES,
    CarDetails,
    DialogueState,
    ElementKind,
    Needs,
    Phase,
    Service,
    is_fully_charged,
)
from tangleway.negotiation.exposure import expected_power_w
from tangleway.runtime import (
    BuyerSession,
    BuyerSessions,
    Clock,
    InstantBalances,
    Runtime,
    end_tasks,
    physics_s,
)
from tangleway.runtime.sessions.session import SILENCE_FACTOR
from tangleway.wallet import encode_address
from vehicle_agent.battery import Battery
from vehicle_agent.budget import FEW_FUNDS, FUNDS, Budget, Expenses
from vehicle_agent.errors import (
    EmptyAccountError,
    NothingSoldError,
)
from vehicle_agent.settings import VehicleSettings
from vehicle_agent.simulated.car import Car
from vehicle_agent.simulated.market.appraisal import costs_more_than_offered
from vehicle_agent.simulated.market.attempts import (
    ENOUGH_PERCENT,
    NO_SELLERS,
    SELLERS_MAX,
    WORTH_ANOTHER_TRY_WH,
    ChargeAttempts,
    SellerSearch,
    is_enough,
    sellers_of,
    was_only_slow,
)
from vehicle_agent.simulated.market.bargaining import RETRIED, SEEK_S, Bargaining, PurchaseRequest
from vehicle_agent.simulated.market.policy import BuyingPolicy, OfferConditions
from vehicle_agent.simulated.needs import (
    Buy,
    Charge,
    Drive,
    Itinerary,
    Leave,
    Park,
    Pass,
    Step,
    departure_after,
    destination_after,
)
from vehicle_agent.simulated.node_outage import NODE_ANSWERS_S, outlast_outage
from vehicle_agent.simulated.progress import ProgressStore
from vehicle_agent.simulated.roads.gantry_tolls import GantryTolls
from vehicle_agent.simulated.roads.journey import Journey, check_reach
from vehicle_agent.simulated.roads.road import NO_GATES
from vehicle_agent.simulated.roads.tolls import RESTART_S, PaymentAttempts, Tolls
from vehicle_agent.simulated.roads.ways import Ways
from vehicle_agent.simulated.steps.selling import EnergySales, ordered_wh
from vehicle_agent.simulated.steps.stays import ParkingStays, wait_for_end
from vehicle_agent.simulated.steps.taper import Taper

RESUME_S = 30.0
"""How long a restarted car waits for interrupted sessions to end before it continues. [real s]"""

HAS_ENOUGH = "the car has what it wanted"
LEAVES = "the car leaves"

CHARGER_POWER_W = 22_000
"""Power of a charger that is assumed before there is an offer, to estimate the duration. [W]"""

NO_OUTAGES = frozenset({Ending.FULL, Ending.AT_DEVICE, Ending.USED_UP})
"""The ends of a charge that show that its site is not just going offline."""

STANDSTILL_S = 600.0
"""How long a car waits at a charger that delivers nothing, or does not answer, because connections
break. [real s]"""

TURN_S = 36_000.0
"""How long a car waits for its turn while its site says that it has no power for it.
[simulated s]"""

OBSTACLE_S = 600.0
"""How long a car waits at a charger whose site says that it cannot deliver now, for example because
of a fault. [simulated s]"""

CHARGER_OUTAGE_S = 3_600.0
"""How long a car waits for a new offer after its charge was interrupted, unless its itinerary says
when it has to leave. This is enough for an update of a site. [simulated s]"""

COMEBACK_S = 120.0
"""How long a charger that was offline has to continue its charge. [real s]"""

CAR_PARK_OUTAGE_S = 600.0
"""How long a car waits if no car park nearby is online, unless its stay is shorter: enough for a
restart of a router. [real s]"""

STANDSTILL_WH = 50
"""Minimum energy within `STANDSTILL_S` that counts as a delivery; the slowest chargers deliver
twice as much. [Wh]"""


class BayFinder(Protocol):
    """Buys data about free bays; the extra `channels` has one."""

    async def buy_and_find_nearest(
        self, centre_m: tuple[float, float], *, within_m: float
    ) -> tuple[float, float] | None:
        """Return the position of the nearest car park with room, if one is known. [m]"""


class Trip:
    """Carries out the steps of one car's itinerary.

    Args:
        policy: How the car weighs money, time and distance.
        accounts: The accounts of the car's trips, if each trip has its own account.
    """

    item_placed_s = 0.0
    """When the car's wait in a shop's queue has ended; 0 if it had none. [simulated s]"""

    def __init__(
        self,
        settings: VehicleSettings,
        runtime: Runtime,
        *,
        car: Car,
        sessions: BuyerSessions,
        policy: BuyingPolicy,
        accounts: TripAccounts,
        progress: ProgressStore,
    ) -> None:
        self._settings = settings
        self._runtime = runtime
        self._clock = runtime.clock
        self._car = car
        self._sessions = sessions

        self._expenses = Expenses(runtime.clock, daily_loss_max=settings.purse.daily_loss_max)
        self._tolls = Tolls(
            runtime,
            car,
            sessions,
            before_paying=self._save_toll_payment,
            expenses=self._expenses,
            budget=self._prepare_budget,
        )
        self.gantry_tolls = GantryTolls(runtime, self._tolls)
        self._ways = Ways(
            car,
            policy,
            quote=partial(self._tolls.quote, vehicle_class=settings.vehicle_class),
            toll_max=lambda: self._budget.allowed(settings.purse.toll_max),
        )
        self._bargaining = Bargaining(
            runtime, car, sessions=sessions, policy=policy, expenses=self._expenses, ways=self._ways
        )
        self._search = SellerSearch(car, self._bargaining, self._expenses)

        self._sales = EnergySales(runtime, car)
        self._accounts = accounts
        self._progress = progress
        self._budget = Budget(
            settings.purse, runtime.wallet, accounts=accounts, expenses=self._expenses
        )

        self._resumed: list[BuyerSession] = []
        self._bay_data = self._load_bay_finder()
        self._stays = ParkingStays(
            runtime,
            car,
            sessions,
            budget=self._budget,
            expenses=self._expenses,
            vehicle_class=settings.vehicle_class,
        )

    async def balance(self) -> int:
        """Return the car's money on the ledger; while the node is offline, the last known one."""
        wallet, known = self._runtime.wallet, self._progress.now.balance
        if isinstance(wallet.ledger, InstantBalances):
            balance = await self._accounts.instant_balance(wallet.ledger)
        else:
            balance, own = None, self._accounts if self._accounts.has_trip else wallet
            with contextlib.suppress(TimeoutError, UnavailableError):
                async with self._clock.timeout(NODE_ANSWERS_S):
                    balance = await own.balance()
        return known if balance is None else balance

    def _load_bay_finder(self) -> BayFinder | None:
        """Return the add-on that buys data about free bays, if the settings ask for it."""
        if self._settings.bay_data is None:
            return None
        finder: BayFinder = load_add_on("channels", "vehicle").BayData(
            self._settings.bay_data,
            self._runtime,
            self._sessions,
            expenses=self._expenses,
            budget=self._budget.make_available,
        )
        return finder

    async def resume(self) -> None:
        """Reopen interrupted dialogues, and end those that the current step does not continue."""
        self._expenses.add_earlier(await self._runtime.journal.sessions())
        self._sessions.goes_on = self._sessions.keeps_reservations = True
        self._resumed = await self._sessions.resume(self._accounts.wallets)
        self._expenses.add(*self._resumed)
        await self._progress.reopen_visit(self._resumed)

        visit = self._progress.visit
        continued = None if visit is None else visit.running or visit.reserved
        old_sessions = [session for session in self._resumed if session is not continued]
        if old_sessions:
            self._car.doing = "closing old dialogues"
        await end_dialogues(old_sessions, self._clock, within_s=RESUME_S)
        await self._progress.add_interrupted_payment()
        await self.gantry_tolls.load(self._resumed)

    async def carry_out(self, step: Step, index: int) -> None:
        """Carry out one step.

        Raises:
            InputError: The step refers to something that does not exist.
            RefusedError: There is no seller for what the step needs, or the road is blocked.
            UnavailableError: The node was offline for too long.
        """
        await self._progress.begin(index)
        begins_trip = isinstance(step, Drive) or not self._accounts.has_trip
        if self._settings.fresh_account and begins_trip:
            self._sessions.pay_from(await outlast_outage(self._runtime, self._accounts.begin))

        match step:
            case Drive(to=destination, depart_s=depart_s):
                await self._clock.sleep_story(depart_s - self._clock.story_s())
                await self._drive(destination)
            case Charge():
                await self._charge(step, index)
            case Park():
                await self._park(step, index)
            case Buy():
                await self._buy_item(step, index)
            case Leave(budget=budget):
                order = PurchaseOrder(seller="", at_most=budget)
                await self._stays.finish(self._progress.begin_visit(order, stay=CarParkStay()))

    async def _drive(self, destination: str) -> None:
        """Drive to a place on the best way, if possible around gates that stay closed."""
        avoid = frozenset(self._progress.now.closed_gates)
        if avoid and not self._has_route(destination, avoid):
            avoid = NO_GATES

        while (closed_gate := await self._drive_until_refused(destination, avoid)) is not None:
            avoid |= {closed_gate}
            if self._budget.limited_by == FUNDS:
                self._car.alerts[FUNDS] = FEW_FUNDS
            if not self._has_route(destination, avoid):
                raise self._tolls.gate_error(closed_gate, limited_by=self._budget.limited_by)

    def _has_route(self, destination: str, avoid: frozenset[str]) -> bool:
        """Return whether the car can reach a place without passing the given gates."""
        try:
            self._car.roads.route(self._car.place, destination, avoid=avoid)
        except InputError:
            return False
        return True

    async def _drive_until_refused(self, destination: str, avoid: frozenset[str]) -> str | None:
        """Drive to a place; return the gate that did not open, if there was one."""
        car, clock = self._car, self._clock
        chosen = avoid
        if not self._progress.now.passed:  # After a restart, a car keeps to the gates it has paid.
            way = await self._ways.choose(car.place, destination, at_s=clock.story_s(), avoid=avoid)
            chosen = way.avoid
        journey = car.plan(destination, at_s=clock.story_s(), avoid=chosen)
        check_reach(journey, car.battery)
        car.depart(journey)
        if chosen != avoid and not journey.route.passages:
            car.doing += ", round a toll"

        for crossing in journey.route.passages:
            if self._progress.use_earlier_payment(crossing.gate):
                continue
            assert car.journey is not None, "the car is on its way"
            has_detour = self._has_route(destination, avoid | {crossing.gate})
            need = Pass.through(
                crossing,
                budget=self._settings.purse.toll_max,
                vehicle_class=self._settings.vehicle_class,
            )
            reaches_s = car.journey.reaches_s(crossing)
            if crossing.gate in car.roads.gantries:
                await clock.sleep_story(reaches_s - clock.story_s())
                await self.gantry_tolls.add(need)
            elif not await self._tolls.pass_gate(
                need, crossing, reaches_s=reaches_s, patience_s=0 if has_detour else RESTART_S
            ):
                await clock.sleep_story(car.turn_back(clock.story_s()))
                await self._progress.turn_back(
                    journey.route.gates_after(car.place), closed_gates={*avoid, crossing.gate}
                )
                return crossing.gate
            await self._progress.write(
                dialogue="", gate="", passed=(*self._progress.now.passed, crossing.gate)
            )

        assert car.journey is not None, "the car is on its way"
        await self._drive_past_last_places(car.journey)
        arrival_s = car.journey.arrival_s
        await clock.sleep_story(arrival_s - clock.story_s())
        car.arrive(max(clock.story_s(), arrival_s))
        self._expenses.count_ended_dialogues()
        await self._progress.arrive()
        return None

    async def _drive_past_last_places(self, journey: Journey) -> None:
        """Drive on after the last gate, and save each place from which a restart can continue."""
        clock, stretches = self._clock, journey.route.stretches
        arrival_s, durations_s = journey.arrival_s, [each.duration_s for each in stretches]
        for number, stretch in enumerate(stretches[:-1], start=1):
            reaches_s = arrival_s - sum(durations_s[number:])
            if reaches_s > clock.story_s():
                await clock.sleep_story(reaches_s - clock.story_s())
                self._car.use_energy(reaches_s)
                await self._progress.write(
                    place=stretch.target, energy_wh=self._car.battery.energy_wh
                )

    async def _prepare_budget(self, wanted: int) -> int:
        """Wait for the node, then return how much of a sum may be spent. [base units]

        If the trip has its own account, this amount is paid into it.

        Raises:
            EmptyAccountError: The account is empty, and no open session can return money to it.
        """
        runtime = self._runtime
        budget = await outlast_outage(runtime, partial(self._budget.make_available, wanted))
        if budget or wanted <= 0:
            return budget
        if self._budget.allowed(wanted) and not self._expenses.open_sessions():
            address = encode_address(runtime.key_pair.public_key, network=runtime.settings.network)
            raise EmptyAccountError(address)
        return budget

    async def _save_toll_payment(self, gate: str, session: BuyerSession) -> None:
        """Save for which gate a payment is about to be made."""
        await self._progress.write(dialogue=session.memory.dialogue.hex(), gate=gate)

    async def _charge(self, step: Charge, index: int) -> None:
        """Charge until the car has its energy or leaves. Usually, one agreement is enough."""
        order = PurchaseOrder(
            seller="", energy_wh=step.wanted_wh(self._car.battery) or None, at_most=step.budget
        )
        visit = self._progress.begin_visit(order)
        self._progress.charge_battery()
        surplus_wh = self.surplus_wh(step)
        attempts = ChargeAttempts(visit, self._search, self._runtime, surplus_wh=surplus_wh)
        new_request = partial(self._fund_charge_request, visit, step, index)

        session = visit.running or visit.reserved  # From before a restart.
        offers = not visit.has_begun and bool(await self._sales.buyers(step, visit))
        while session or ((attempts.wants_more or offers) and self._has_time(step)):
            offers = False  # Even a full car makes one agreement to sell.
            if (session := session or await attempts.agree(new_request)) is None:
                break
            await self._charge_at(session, visit, step, index=index)
            await attempts.count(session)
            session = visit.running or visit.reserved
        self._sales.review(visit)
        has_offered = any(each.sells and each.bill.chunks for each in visit.agreements)
        _check_delivery(visit, has_delivered=visit.energy_wh > 0 or has_offered)
        if attempts.wants_more and not visit.has_begun and not self._has_time(step):
            raise RefusedError("the car came after its departure: set a later leaves_s")
        self._sales.warn_of_missing_buyer(step)
        if attempts.wants_more and self._has_time(step) and (latest := visit.latest) is not None:
            self._car.alerts["charge"] = (
                f"it has ended a charge without all its energy ({latest.reason}): check"
                f" {latest.partner_name}"
            )

    def surplus_wh(self, step: Charge) -> int:
        """Return how far above its target the car was when it began a charge with `sells`. [Wh]"""
        visit = self._progress.visit
        if not step.sells or visit is None or visit.record.order.energy_wh:
            return 0
        return step.surplus_wh(self._car.battery, gained_wh=visit.energy_wh)

    async def _charge_at(
        self, session: BuyerSession, visit: Visit, step: Charge, *, index: int
    ) -> None:
        """Drive to an agreed outlet, and charge until the agreement has ended."""
        if session.memory.awaits_car and await self._drive_to_seller(session):
            await self._order_for_arrival(visit, step)
            if self._has_time(step):
                await session.begin(self._car.battery.demand_w)
            else:
                await session.withdraw(LEAVES)
        if session.memory.started is not None:
            await self._follow_charge(visit, session, step, index=index)
        await self._wait_for_end(session)
        self._progress.charge_battery()
        await self._progress.write()

    async def _order_for_arrival(self, visit: Visit, step: Charge) -> None:
        """Raise a charge's order by what the drive to its seller has used, if it fills up."""
        order, wanted_wh = visit.record.order, step.wanted_wh(self._car.battery)
        if not visit.energy_wh and wanted_wh > (order.energy_wh or 0):
            await visit.want(structs.replace(order, energy_wh=wanted_wh))

    def _wanted_after(self, step: Charge, drive_wh: int) -> int:
        battery = self._car.battery
        left_wh = max(0, battery.energy_wh - drive_wh)
        return step.wanted_wh(Battery(battery.model, energy_wh=left_wh))

    def _has_time(self, step: Charge) -> bool:
        return step.leaves_s is None or self._clock.story_s() + 1 < step.leaves_s

    async def stay(self, step: Step) -> None:
        """Wait for the departure of a car that has charged, or has tried to."""
        if isinstance(step, Charge) and (left_s := self._stay_left_s(step)) > 0:
            await self._clock.sleep_story(left_s)

    def _stay_left_s(self, step: Charge) -> float:
        """Return how much longer a car stays; `stays_s` counts from plugging in. [simulated s]"""
        now_s, visit = self._clock.story_s(), self._progress.visit
        if step.leaves_s is not None:
            return max(0.0, step.leaves_s - now_s)
        for memory in visit.agreements if visit else ():
            if memory.started is not None and memory.bill.usage.energy_wh:
                return max(0.0, step.stays_s - max(0.0, now_s - memory.started.story_s))
        return 0.0

    async def _fund_charge_request(self, visit: Visit, step: Charge, index: int) -> PurchaseRequest:
        """Make the budget available, and return the request for the missing energy."""
        battery, budget = self._car.battery, step.budget - visit.cost
        missing_wh = (visit.record.order.energy_wh or 0) - self.surplus_wh(step) - visit.energy_wh
        left_wh = max(0, missing_wh)
        time_s = battery.time_to_charge_s(left_wh, power_w_limit=CHARGER_POWER_W)
        if visit.latest is not None and was_only_slow(visit.latest):  # The rest will be as slow.
            used = visit.latest.bill.usage
            time_s = max(time_s, min(S_PER_DAY, left_wh * used.time_s / used.energy_wh))
        left_s = None if step.ready_s is None else step.ready_s - self._clock.story_s()
        is_new_stay = step.leaves_s is None and not visit.energy_wh
        stay_s = step.stays_s if is_new_stay else self._stay_left_s(step)
        leaves_us = self._clock.now_us() + round(stay_s / self._clock.speed * US_PER_S)
        ready_by_now = partial(self._ready_by_s, step, index, stay_s=stay_s)
        ready_by_s = ready_by_now()
        waits_s = ready_by_s - self._clock.story_s() if ready_by_s else 0
        needed_us = self._clock.now_us() + round(waits_s / self._clock.speed * US_PER_S)
        buyers = await self._sales.buyers(step, visit)
        sells = self._sales.offer(step, visit, wanted_wh=missing_wh) if buyers else None
        return PurchaseRequest(
            service=Service.CHARGE,
            only_sellers=buyers or None,
            needs=Needs(
                energy_wh=ordered_wh(sells) if sells else left_wh,
                power_w_max=battery.model.power_w_max,
                phases=self._settings.phases or UNSET,
                time_s=math.ceil(max(time_s, waits_s)),
                vehicle_class=self._settings.vehicle_class,
            ),
            near=self._car.place,
            within_m=step.within_m,
            onward=self._next_destination(index),
            drives_on=self._drives_on(index),
            wish=OfferConditions(budget=await self._prepare_budget(budget), time_left_s=left_s),
            waits_until_s=self._waits_for_charger_until_s(step, index),
            limited_by=self._budget.limited_by,
            seller=step.seller,
            wanted_after=None if visit.energy_wh or sells else partial(self._wanted_after, step),
            ready_by_s=ready_by_s,
            ready_by_now=ready_by_now if is_new_stay and stay_s else None,
            rest_of=visit if visit.energy_wh else None,
            leaves_s=math.inf if step.leaves_s is None else step.leaves_s,
            car=CarDetails(
                queues=True,
                stays_s=math.ceil(stay_s) if is_new_stay else 0,
                leaves_us=leaves_us if stay_s and not is_new_stay else 0,
                needed_us=needed_us if waits_s > 0 else 0,
                sells=sells,
                steady_w=0 if sells else self._steady_w(left_wh),
            ),
        )

    def _steady_w(self, energy_wh: int) -> int:
        """Return the `steady_w` of an order; 0 unless signs of life may be rare. [Wh, W]"""
        if SILENCE_FACTOR.get() == 1:
            return 0
        battery = self._car.battery
        return battery.model.lowest_power_w(until_wh=battery.energy_wh + energy_wh)

    def _ready_by_s(self, step: Charge, index: int, *, stay_s: float) -> float:
        """Return until when a charge may wait for the sun or low prices. [simulated s]"""
        if step.ready_s is None:
            return self._clock.story_s() + stay_s if stay_s else 0
        unplugs_s = max(self._unplugs_s(step, index), self._clock.story_s() + stay_s)
        return min(step.ready_s, unplugs_s)

    def _waits_for_charger_until_s(self, step: Charge, index: int) -> float:
        """Return until when the car keeps asking if no charger makes an offer. [simulated s]"""
        if step.leaves_s is not None:
            return step.leaves_s
        if step.by_s is not None:
            return step.by_s

        visit = self._progress.visit
        latest = None if visit is None else visit.latest
        is_interrupted = latest is not None and _may_be_outage(latest)
        wait_s = max(step.stays_s, CHARGER_OUTAGE_S if is_interrupted else 0)
        return max(self._clock.story_s() + wait_s, departure_after(self._steps_from(index), 0))

    async def _follow_charge(
        self, visit: Visit, session: BuyerSession, step: Charge, *, index: int
    ) -> None:
        patience_s = max(OBSTACLE_S, step.stays_s)
        watching = [
            asyncio.create_task(self._stop_at_lasting_obstacle(session, patience_s=patience_s))
        ]
        if step.leaves_s is not None:
            watching.append(asyncio.create_task(self._stop_at(session, step.leaves_s, LEAVES)))
        try:
            await self._charge_until_enough(visit, session, step)
        finally:
            await end_tasks(*watching)
        if _bills_idle_fee(session.memory):
            await self._pay_idle_fee(session, self._unplugs_s(step, index))

    async def _stop_at(self, session: BuyerSession, at_s: float, reason: str) -> None:
        await self._clock.sleep_story(at_s - self._clock.story_s())
        await session.stop(reason)

    def _unplugs_s(self, step: Charge, index: int) -> float:
        """Return when a charged car departs; never after a last step without time. [simulated s]"""
        if step.leaves_s is not None:
            return step.leaves_s
        if step.stays_s:
            return self._clock.story_s() + self._stay_left_s(step)
        if index + 1 == len(self._settings.steps):
            return math.inf
        return max(self._clock.story_s(), departure_after(self._steps_from(index), 0))

    async def _pay_idle_fee(self, session: BuyerSession, departs_s: float) -> None:
        """Pay the idle fee of a charged car until it departs, or the site ends the agreement.

        An earlier stop would save nothing: the fee would become a debt.
        """
        leaving = []
        if departs_s < math.inf:
            leaving.append(asyncio.create_task(self._stop_at(session, departs_s, HAS_ENOUGH)))
        try:
            await self._follow_idle_time(session)
        finally:
            await end_tasks(*leaving)

    async def _follow_idle_time(self, session: BuyerSession) -> None:
        """Wait while a site bills idle time; stop the agreement if its bill stands still."""
        billed_s, give_up_at_s = -1, math.inf
        async for memory in session.progress():
            if not _bills_idle_fee(memory):
                return
            free_until_us = (memory.call.ready_by_us if memory.call else 0) or 0
            if free_until_us and memory.call and memory.call.car:
                free_until_us = max(free_until_us, memory.call.car.needed_us)
            if memory.bill.usage.idle_s > billed_s or self._clock.now_us() < free_until_us:
                billed_s = memory.bill.usage.idle_s
                give_up_at_s = physics_s(self._clock) + STANDSTILL_S
            if physics_s(self._clock) >= give_up_at_s:
                await session.stop(HAS_ENOUGH)
                return

    async def _charge_until_enough(self, visit: Visit, session: BuyerSession, step: Charge) -> None:
        """Charge until the car has enough or the seller stops.

        The trip continues as soon as the delivery has ended, without waiting until the ledger has
        accepted the payment.
        """
        battery, clock = self._car.battery, self._clock
        self._car.doing = f"charging at {session.memory.partner_name}"
        wanted_wh = visit.record.order.energy_wh or 0
        # What was missing before this agreement; after a restart, it has delivered a part.
        missing_wh = wanted_wh - visit.energy_wh + session.memory.bill.usage.energy_wh
        needs = Needs(power_w_max=battery.model.power_w_max, phases=self._settings.phases)
        power_w = expected_power_w(session.terms, needs)
        charge_s = math.ceil(battery.time_to_charge_s(missing_wh, power_w_limit=power_w))
        session.expect(charge_s)
        taper = Taper(battery, session.memory, speed=clock.speed)

        # The car gives up at `give_up_at_s`. Each further STANDSTILL_WH postpones this.
        last_checked_wh, last_energy_s = visit.energy_wh, clock.story_s()
        has_stopped = False
        stay_s = max(step.stays_s, self._stay_left_s(step))
        give_up_at_s = physics_s(clock) + max(STANDSTILL_S, stay_s / clock.speed)
        async for memory in session.progress():
            is_planned = memory.waits_until_us > 0 and clock.story_s() < (step.ready_s or 0)
            if is_planned or visit.energy_wh >= last_checked_wh + STANDSTILL_WH:
                last_checked_wh, last_energy_s = visit.energy_wh, clock.story_s()
                give_up_at_s = max(give_up_at_s, physics_s(clock) + STANDSTILL_S)
            elif _is_queued(memory, clock) and clock.story_s() < last_energy_s + TURN_S:
                give_up_at_s = max(give_up_at_s, physics_s(clock) + COMEBACK_S)
            elif (
                not has_stopped
                and give_up_at_s < physics_s(clock) + COMEBACK_S
                and await self._waits_for_offline_charger(step, since_s=last_energy_s)
            ):
                give_up_at_s = physics_s(clock) + COMEBACK_S
            before_wh = battery.energy_wh
            self._progress.charge_battery()
            if memory.sells and battery.energy_wh != before_wh:
                deed = "selling" if battery.energy_wh < before_wh else "charging"
                self._car.doing = f"{deed} at {memory.partner_name}"
            # A car that sells stays even if it is full: its site decides on the power.
            demand_w = battery.model.power_w_max if memory.sells else taper.next_demand_w(memory)
            session.demand(demand_w)

            if _bills_idle_fee(memory):
                return

            reason = ""
            if not memory.sells and (visit.energy_wh >= wanted_wh or battery.demand_w == 0):
                reason = HAS_ENOUGH
            elif physics_s(clock) >= give_up_at_s:
                reason = memory.obstacle or "no energy came"
            elif costs_more_than_offered(
                memory, charge_s=charge_s, start_percent=self._settings.purse.start_percent
            ):
                reason = "it costs much more than the offer"
            if reason and not has_stopped:
                has_stopped = True  # only once, because the request itself counts as progress
                await session.stop(reason)
            if memory.awaits_ledger:
                break

        asked_wh = session.memory.call.needs.energy_wh if session.memory.call else missing_wh
        undelivered_wh = asked_wh - session.memory.bill.usage.energy_wh
        is_excused = was_only_slow(session.memory) or not self._has_time(step)
        if battery.demand_w and not is_enough(asked_wh, undelivered_wh) and not is_excused:
            self._bargaining.poor_sellers |= {session.memory.partner}

    async def _stop_at_lasting_obstacle(self, session: BuyerSession, *, patience_s: float) -> None:
        """Stop a charge whose site reports an obstacle for too long. [simulated s]

        If waiting would cost an idle fee, the charge is stopped at once.
        """
        while True:
            async for memory in session.progress():
                if memory.obstacle:
                    break
            else:  # The dialogue reports no further progress.
                return

            energy_wh = memory.bill.usage.energy_wh
            if not _costs_idle_fee(memory):
                await self._clock.sleep_story(patience_s)
            if memory.obstacle and memory.bill.usage.energy_wh < energy_wh + STANDSTILL_WH:
                await session.stop(memory.obstacle)
                return

    async def _waits_for_offline_charger(self, step: Charge, *, since_s: float) -> bool:
        """Return whether the car has time to wait, and no charger nearby is online.

        Ending the charge would then only cost another start fee.

        Args:
            since_s: When the car last got energy. [simulated s]
        """
        until_s = since_s + CHARGER_OUTAGE_S if step.ready_s is None else step.ready_s
        return self._clock.story_s() < until_s and not await self._runtime.discovery.find_near(
            SERVICES[Service.CHARGE].seller,
            within_s=SEEK_S,
            centre_m=self._car.roads.position_m(self._car.place),
            radius_m=step.within_m,
            count=1,
        )

    async def _park(self, step: Park, index: int) -> None:
        """Park, and continue elsewhere if a car park fails.

        The booked time runs from the first entry into a car park, and a change of car park does not
        restart it. The driver returns `step.overstay_s` after its end.
        """
        order = PurchaseOrder(seller="", time_s=math.ceil(step.duration_s), at_most=step.budget)
        visit = self._progress.begin_visit(order)
        if self._bay_data is not None and not self._progress.now.until_s and visit.stay is None:
            await self._drive_where_bays_are_free(self._bay_data, step)

        # SELLERS_MAX tries, one with a known seller, and a last pass that only gets the car out.
        for attempts in range(SELLERS_MAX + 2):
            if visit.reserved is not None:  # From before a restart.
                left_s = self._booked_until_s(step) - self._clock.story_s()
                await self._park_at(visit.reserved, visit, step, left_s=left_s)

            # After a restart or the end of an agreement, the car may still be inside.
            if visit.stay is not None:
                may_be_outside = visit.may_be_outside
                await self._progress.write(until_s=self._booked_until_s(step))
                until_s = self._booked_until_s(step) + step.overstay_s
                # The step goes on only if the car turns out never to have entered.
                if await self._stays.finish(visit, until_s=until_s) or not may_be_outside:
                    return

            # So little time is left that another car park is not worth it.
            left_s = self._booked_until_s(step) - self._clock.story_s()
            if left_s * 100 <= step.duration_s * (100 - ENOUGH_PERCENT) or attempts > SELLERS_MAX:
                break
            is_last_try = attempts == SELLERS_MAX
            if is_last_try and not self._search.knows_another_seller(Service.PARK, visit):
                break

            request = await self._fund_parking_request(
                step, left_s, index, budget=step.budget - visit.cost
            )
            agree = self._search.agree_with_known_seller if is_last_try else self._search.agree
            if (bargain := await agree(request, sellers_of(visit))) is None:
                break
            await visit.add(bargain.deal)
            await self._park_at(bargain.deal, visit, step, left_s=left_s)

        has_parked = any(each.bill.usage.stay_s or each.has_left for each in visit.agreements)
        _check_delivery(visit, has_delivered=has_parked)

    def _booked_until_s(self, step: Park) -> float:
        """Return when a stay ends; if its start is not saved, it starts now. [simulated s]"""
        return self._progress.now.until_s or self._clock.story_s() + step.duration_s

    async def _park_at(
        self, session: BuyerSession, visit: Visit, step: Park, *, left_s: float
    ) -> None:
        """Drive to an agreed bay, and park until the agreement has ended."""
        has_entered_before = bool(self._progress.now.until_s)
        if await self._drive_to_seller(session) and await session.begin(0):
            await self._progress.write(until_s=self._booked_until_s(step))
            self._car.doing = f"parking at {session.memory.partner_name}"
            await self._stays.park(visit, session, left_s=left_s, overstay_s=step.overstay_s)
        await self._wait_for_end(session)

        if not has_entered_before and not session.memory.bill.chunks and visit.stay is None:
            await self._progress.write(until_s=0.0)  # It never got in, so its time has not begun.

    async def _drive_where_bays_are_free(self, bay_data: BayFinder, step: Park) -> None:
        """Buy data about bays near the driver's destination, and drive to a car park with room."""
        if step.near in ("", self._car.place):
            return
        self._car.doing = "buying data about free bays"
        centre_m = self._car.roads.position_m(step.near)
        try:
            place_m = await bay_data.buy_and_find_nearest(centre_m, within_m=step.within_m)
            if place_m is not None:
                await self._drive(self._car.roads.nearest(place_m))
        except (InputError, RefusedError, UnavailableError) as error:
            self._runtime.log.info("not looking for a bay on the way", reason=str(error))

    async def pay_promised_stays(self) -> None:
        """Make the payments that the car has promised at exits while the node was offline."""
        await self._stays.pay_promises(self._resumed)

    async def _fund_parking_request(
        self, step: Park, left_s: float, index: int, *, budget: int
    ) -> PurchaseRequest:
        """Make the budget available, and return the request for the remaining parking time.

        If one agreement cannot book all of it, the request gets its share of the budget.
        """
        booked_s = self._stays.bookable_s(left_s)
        if booked_s < left_s:
            budget = math.floor(budget * booked_s / left_s)
        return PurchaseRequest(
            service=Service.PARK,
            needs=Needs(
                time_s=math.ceil(booked_s),
                vehicle_class=self._settings.vehicle_class,
                has_left=True,  # A car park may be in doubt about an earlier stay.
            ),
            near=step.near or self._car.place,
            within_m=step.within_m,
            onward=self._next_destination(index),
            drives_on=self._drives_on(index),
            wish=OfferConditions(budget=await self._prepare_budget(budget)),
            limited_by=self._budget.limited_by,
            overstay_s=0 if booked_s < left_s else step.overstay_s,
            outage_s=min(CAR_PARK_OUTAGE_S, left_s / self._clock.speed),
            car=CarDetails(queues=True),
        )

    async def _buy_item(self, step: Buy, index: int) -> None:
        """Drive to a shop and pay for an item, unless it was paid before a restart."""
        self.item_placed_s = 0.0
        if self._progress.now.spent:
            return
        request = PurchaseRequest(
            service=Service.ITEM,
            needs=Needs(place=step.item, vehicle_class=self._settings.vehicle_class),
            near=self._car.place,
            within_m=step.within_m,
            onward=self._next_destination(index),
            drives_on=self._drives_on(index),
            wish=OfferConditions(budget=await self._prepare_budget(step.budget)),
            limited_by=self._budget.limited_by,
        )
        attempts = PaymentAttempts(SELLERS_MAX)
        for _ in attempts:
            try:
                session = (await self._search.agree(request, NO_SELLERS)).deal
            finally:
                self.item_placed_s = self._clock.story_s() if self._bargaining.has_queued else 0.0
            if await self._drive_to_seller(session):
                self._car.doing = f"buying {step.item} at {session.memory.partner_name}"
                await self._save_toll_payment("", session)
                await self._tolls.pay(session)
                await self._wait_for_end(session)
            if attempts.excuse_collision(session.memory):
                continue
            # Nothing is reserved during a long drive, so another car may have come first.
            if (
                session.memory.paid
                or not session.memory.ended
                or session.memory.cause not in RETRIED
            ):
                break
        if session.memory.paid <= session.memory.credited:
            raise NothingSoldError(frozenset({session.memory.partner_name}), session.memory.reason)
        if service_s := session.terms.limits.time_s_max:
            self._car.doing = f"being served at {session.memory.partner_name}"
            await self._clock.sleep_story(service_s)
            self._car.doing = f"at {self._car.place}"

    async def _drive_to_seller(self, session: BuyerSession) -> bool:
        """Drive to the seller; if that is impossible, cancel and return False."""
        if (position_m := session.memory.partner_position_m) is None:  # It sells anywhere.
            return True
        try:
            await self._drive(self._car.roads.nearest(position_m))
        except (InputError, RefusedError, UnavailableError) as error:
            self._runtime.log.info("cannot reach a seller", reason=str(error))
            await session.withdraw(str(error))
            return False
        return True

    async def _wait_for_end(self, session: BuyerSession) -> None:
        await wait_for_end(session, self._clock)
        self._expenses.count_ended_dialogues()
        self._car.doing = f"at {self._car.place}"

    def _steps_from(self, index: int) -> Itinerary:
        """Return the current step, and the later ones as far as they are known."""
        now = self._progress.now
        return self._settings.steps[index:] if now.chosen is None else (now.chosen, *now.queued)

    def _drives_on(self, index: int) -> bool:
        return any(isinstance(step, Drive) for step in self._steps_from(index)[1:])

    def _next_destination(self, index: int) -> str:
        return destination_after(self._steps_from(index), 0, here=self._car.place)


def _may_be_outage(memory: DialogueState) -> bool:
    """Return whether a charge may have ended because its site goes offline, and will return."""
    if not memory.final:
        return True
    ending, energy_wh = ending_of(memory), memory.bill.usage.energy_wh
    if ending is Ending.FAULT:  # An outlet that has worked for a while is worth waiting for.
        return energy_wh >= WORTH_ANOTHER_TRY_WH
    has_never_begun = ending is Ending.CAR_GONE and not energy_wh
    return ending not in NO_OUTAGES and not has_never_begun


def _bills_idle_fee(charge: DialogueState) -> bool:
    """Return whether a car has its energy, and the agreement goes on for an idle fee."""
    terms, used = charge.terms, charge.bill.usage
    if terms is None or charge.phase is not Phase.OPEN or not terms.tariff.has_blocking_fee:
        return False
    # Some devices end a little before the agreed energy; then only the idle time shows the end.
    has_ended = used.energy_wh >= terms.limits.energy_wh_max or used.idle_s > 0
    return has_ended and is_fully_charged(terms, used.energy_wh)


def _costs_idle_fee(charge: DialogueState) -> bool:
    """Return whether a site charges for the time of a car that it has served and has power for."""
    has_fee = charge.terms is not None and charge.terms.tariff.price(ElementKind.PARKING_TIME) > 0
    return has_fee and charge.bill.usage.energy_wh > 0 and not _waits_for_power(charge)


def _is_queued(charge: DialogueState, clock: Clock) -> bool:
    """Return whether a site that is still online has lately said that it has no power now."""
    return _waits_for_power(charge) and clock.now_us() < charge.waited_us + COMEBACK_S * US_PER_S


def _waits_for_power(charge: DialogueState) -> bool:
    return charge.latest is not None and charge.waited_us == charge.latest.at_us


def _check_delivery(visit: Visit, *, has_delivered: bool) -> None:
    """Raise a `NothingSoldError` if a visit has agreements, and none has delivered anything."""
    if not has_delivered and visit.latest is not None:
        names = frozenset(memory.partner_name for memory in visit.agreements)
        raise NothingSoldError(names, visit.latest.reason)
