"""Asks several sellers for offers, and keeps all purchases of one buyer running.

`BuyerSessions.call` opens one `BuyerSession` for each seller. The agent's own code, its *policy*,
compares the offers, accepts one and rejects the others. From then on, that session pays by itself:
see `buyer_session`. After a restart, `BuyerSessions.resume` continues the open sessions.
"""

import asyncio
import contextlib
import copy
import dataclasses
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from contextlib import asynccontextmanager
from functools import partial
from types import MappingProxyType
from typing import Self

import msgspec

from ledger_core import (
    KeyPair,
)
from tangleway.negotiation import (
    DIALOGUE_SIZE,
    SERVICES,
    START_PERCENT,
    BuyerDialogue,
    CarDetails,
    DialogueState,
    Explanation,
    Forecast,
    Needs,
    Role,
    Service,
)
from tangleway.negotiation.dialogue import NO_ANSWER
from tangleway.negotiation.messages import ReasonDetail
from tangleway.runtime.clock import right_clock
from tangleway.runtime.discovery import Advert
from tangleway.runtime.errors import (
    EndpointError,
)
from tangleway.runtime.journal.reopening import open_dialogues
from tangleway.runtime.ledger import (
    ClockOffset,
    Wallet,
    is_private,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.buyer.permits import permit_for
from tangleway.runtime.sessions.buyer.purchase import BuyerSession
from tangleway.runtime.sessions.session import Step, unwrapped_task_group
from tangleway.runtime.sessions.settlement.ledger_receipts import ReceiptFetcher
from tangleway.runtime.sessions.waiting_list import QueuePlaces
from tangleway.runtime.tasks import JOURNAL_ERRORS

OPEN_OFFER_PAUSES_S = (0.05, 0.1, 0.2, 0.4)
"""The longest pauses before a car asks a seller again whose free places are offered to other cars.
Those cars answer within a few messages, so a car with other offers waits no longer. [real s]"""

SELLERS_ASKED_MAX = 16
"""Maximum number of sellers that are asked for one need. This gives more offers than anybody would
compare."""

OFFERS_S = 5.0
"""How long a buyer waits for the slowest offer: half of the time for which the first one is valid.
[real s]"""

SEEK_S = 2.0
"""How long a restarted buyer searches for its previous sellers. [real s]"""

RECEIPTS_S = 5.0
"""How long a finished buyer waits for its last receipts; the rest is fetched at the next start.
[real s]"""

UNREACHABLE = "tcp://127.0.0.1:9"
"""The address for a dialogue whose seller cannot be found after a restart. Nobody listens there
(the discard port), so frames are lost."""


NO_WALLETS: Mapping[bytes, Wallet] = MappingProxyType({})
"""The default if the agent has no other accounts."""


class BuyerSessions:
    """All dialogues of one buyer; they run inside the `async with` block of `open`.

    Args:
        runtime: The agent's connections, journal and clock.
        group: The task group of the dialogues.
        aftercare: Fetches the receipts of ended dialogues.
    """

    def __init__(
        self, runtime: Runtime, group: asyncio.TaskGroup, aftercare: ReceiptFetcher
    ) -> None:
        self._runtime = runtime
        self._group = group
        self._receipt_fetcher = aftercare
        self._running: set[BuyerSession] = set()

        self.refusals: dict[str, str] = {}
        """The reasons why sellers made no offer for the latest request, by the seller's name."""
        self.refusal_details: dict[str, ReasonDetail] = {}
        """The codes of those reasons that have a `ReasonDetail`."""
        self.forecasts: dict[str, Forecast] = {}
        """What those sellers that are full expect, if they have said so."""
        self.unanswered = 0
        """Number of sellers that did not answer the latest request in time."""
        self.start_percent = START_PERCENT
        """The largest share of a price that may be due before the delivery; the agent's policy sets
        it. [%]"""
        self.fee_max = 0
        """The largest start fee that dialogues accept in addition to `start_percent`. Agents
        with a limit for their daily loss set it; otherwise it is 0. [base units]"""
        self.goes_on = False
        """Whether the agent continues charges after a restart; it must stop the others itself."""
        self.pays_after_stop = False
        """See `BuyerDialogue.pays_after_stop`."""
        self.keeps_reservations = False
        """Whether the agent still drives to a reserved place after a restart; it must give up the
        other reservations itself."""
        self.survives_errors = False
        """Whether an unexpected error in one dialogue ends only that one. Agents that buy for
        several people set it; the dialogue continues after their next start."""

    @classmethod
    @asynccontextmanager
    async def open(cls, runtime: Runtime) -> AsyncIterator[Self]:
        """Return the buyer's sessions; the `async with` block ends after all dialogues.

        Raises:
            JournalUnavailableError: The journal cannot be written; nothing continues without it.
            JournalDamagedError: The journal is damaged.
        """
        receipt_fetcher = ReceiptFetcher(runtime)
        async with unwrapped_task_group() as background:
            fetching = background.create_task(receipt_fetcher.run())
            async with unwrapped_task_group() as group:
                yield cls(runtime, group, receipt_fetcher)
            await receipt_fetcher.until_done(RECEIPTS_S)
            fetching.cancel()

    @property
    def account(self) -> bytes:
        """The public key of the account that pays for new dialogues."""
        return self._runtime.key_pair.public_key

    @property
    def unfinished(self) -> list[BuyerSession]:
        """The dialogues that have not ended, by their ids."""
        sessions = (each for each in self._running if not each.memory.ended)
        return sorted(sessions, key=lambda each: each.memory.dialogue)

    async def call(
        self,
        service: Service,
        needs: Needs,
        adverts: Iterable[Advert],
        *,
        is_rest: bool = False,
        ready_by_us: int = 0,
        car: CarDetails | None = None,
        queues: QueuePlaces | None = None,
        needs_at: Callable[[Advert], Needs] | None = None,
    ) -> list[tuple[Advert, BuyerSession]]:
        """Ask all sellers in `adverts` at the same time; return the sessions with an offer.

        Offers that arrive after OFFERS_S are rejected. If a full seller puts the buyer on its
        waiting list, that position is kept in `queues`. If the request depends on the seller, pass
        `needs_at`, which returns it for each advert and replaces `needs`. `is_rest`, `ready_by_us`
        and `car` are fields of the request: see `Cfp`.
        """
        ask = partial(self.ask, service, is_rest=is_rest, ready_by_us=ready_by_us, car=car)

        def ask_one(advert: Advert) -> BuyerSession | None:
            return ask(needs_at(advert) if needs_at else needs, advert)

        sellers = list(adverts)[:SELLERS_ASKED_MAX]
        self.forecasts = {}
        offers, refusals, unanswered = await self._collect_offers(sellers, ask_one, queues)

        # Other cars may decline the places that were offered to them. A car without any offer need
        # not ask again, because the waiting list calls it.
        for pause_s in OPEN_OFFER_PAUSES_S:
            busy = {
                name for name, why in refusals.items() if why.detail is ReasonDetail.OTHERS_FIRST
            }
            again = [each for each in sellers if each.agent in busy]
            if not (queues and offers and again):
                break
            await queues.wait_within_round(pause_s)
            more, refused, silent = await self._collect_offers(again, ask_one, queues)
            final = {name: why for name, why in refusals.items() if name not in busy}
            offers = offers + more
            refusals = final | refused
            unanswered = unanswered + silent

        self.refusals = {name: why.sentence for name, why in refusals.items()}
        self.refusal_details = {name: why.detail for name, why in refusals.items() if why.detail}
        self.unanswered = unanswered
        return offers

    async def _collect_offers(
        self,
        sellers: list[Advert],
        ask: Callable[[Advert], BuyerSession | None],
        queues: QueuePlaces | None,
    ) -> tuple[list[tuple[Advert, BuyerSession]], dict[str, Explanation], int]:
        """Ask each seller once.

        Return the offers, the refusals by the seller's name, and the number of sellers that have
        not answered.
        """
        asked = []
        for advert in sellers:
            session = ask(advert)
            if session is not None:
                asked.append((advert, session))
        for _, session in asked:
            session.queues = queues
        answers = [self._group.create_task(session.offer()) for _, session in asked]
        with contextlib.suppress(TimeoutError):
            async with self._runtime.clock.timeout(OFFERS_S):
                await asyncio.gather(*(asyncio.shield(answer) for answer in answers))

        offers = []
        refusals = {}
        unanswered = 0
        for (advert, session), answer in zip(asked, answers, strict=True):
            self.forecasts.pop(advert.agent, None)
            if answer.done() and answer.result() is not None:
                offers.append((advert, session))
                continue
            if session.forecast is not None:
                self.forecasts[advert.agent] = session.forecast
            refusals[advert.agent] = (
                session.memory.explanation if session.memory.reason else NO_ANSWER
            )
            if not answer.done():
                unanswered += 1
                self._group.create_task(session.reject("the offer came too late"))
        return offers, refusals, unanswered

    def ask(
        self,
        service: Service,
        needs: Needs,
        advert: Advert,
        *,
        stay: bytes | None = None,
        is_rest: bool = False,
        has_no_ticket: bool = False,
        is_open_ended: bool = False,
        priced_at_us: int = 0,
        may_rest: bool = False,
        takes_readings: bool = False,
        ready_by_us: int = 0,
        car: CarDetails | None = None,
    ) -> BuyerSession | None:
        """Ask one seller, and return the session; None if the seller's address is invalid.

        Args:
            advert: The seller's advert.
            stay: For a car that is inside a car park: see `Cfp`.
            is_rest: For a charge that was cut short: see `Cfp`.
            has_no_ticket: For a car at the exit whose stay is unknown: see `Cfp`.
            is_open_ended: For a stay without a booked time: see `Cfp`.
            priced_at_us: For a kiosk's charge: see `Cfp`.
            may_rest: For a charge that outlasts the car's pauses: see `Cfp`.
            takes_readings: For a parked car that may be billed rarely: see `Cfp`.
            ready_by_us: For a charge that may wait for lower prices: see `Cfp`.
            car: What a car's own agent adds.
        """
        memory = DialogueState(
            role=Role.BUYER,
            dialogue=self._runtime.secret_bytes(DIALOGUE_SIZE),
            partner=advert.public_key,
            partner_name=advert.agent,
            partner_position_m=None if advert.sells_anywhere else advert.position_m,
            service=service,
            network=self._runtime.network_number,
        )
        dialogue = self._dialogue_with_limits(self._runtime.key_pair, memory)
        # While a seller that delivered nothing still has a large hold, the dialogue refuses offers
        # that need another one before the car has arrived.
        dialogue.has_locked_money = any(
            session.memory.has_unused_hold and session.memory.hold != session.memory.deposit_hold
            for session in self._running
        )

        try:
            session = BuyerSession(self._runtime, dialogue, advert.endpoint)
        except EndpointError as error:
            self._runtime.log.info("cannot connect to a seller", reason=str(error))
            return None
        # On any ledger, this also finds out in time whether the acceptance needs a permit.
        if is_private(self._runtime.ledger) and car is not None and service is Service.ITEM:
            now_us = self._runtime.clock.now_us()
            permit = permit_for(advert.public_key, self._runtime, until_us=now_us)
            car = msgspec.structs.replace(car, permit=permit)
        call = partial(
            dialogue.call,
            needs,
            stay=stay,
            is_rest=is_rest,
            has_no_ticket=has_no_ticket,
            is_open_ended=is_open_ended,
            priced_at_us=priced_at_us,
            may_rest=may_rest,
            takes_readings=takes_readings,
            ready_by_us=ready_by_us if service is Service.CHARGE else None,
            car=car,
        )
        return self._start_session(session, call)

    def _dialogue_with_limits(self, key_pair: KeyPair, memory: DialogueState) -> BuyerDialogue:
        dialogue = BuyerDialogue(key_pair, memory)
        dialogue.start_percent = self.start_percent
        dialogue.fee_max = self.fee_max
        dialogue.goes_on = self.goes_on
        dialogue.keeps_reservations = self.keeps_reservations
        dialogue.pays_after_stop = self.pays_after_stop
        dialogue.returns_offer = True
        dialogue.reads_codes = True
        return dialogue

    def _start_session(self, session: BuyerSession, first: Step) -> BuyerSession:
        self._running.add(session)
        task = self._group.create_task(self._run_session(session, first))
        task.add_done_callback(lambda _: self._running.discard(session))
        return session

    async def _run_session(self, session: BuyerSession, first: Step) -> None:
        try:
            await session.run_and_close(first)
        except JOURNAL_ERRORS:
            raise
        except Exception:
            if not self.survives_errors:
                raise
            self._runtime.log.exception("a purchase has failed; it continues after the next start")
        else:
            self._receipt_fetcher.add_session(session.memory)

    # Restarts, and further accounts.

    async def resume(self, wallets: Mapping[bytes, Wallet] = NO_WALLETS) -> list[BuyerSession]:
        """Continue interrupted dialogues; if a seller is not found, the ledger shows the result.

        Args:
            wallets: Further accounts that may pay for these dialogues, by public key.
        """
        journal = self._runtime.journal
        clock = self._runtime.clock
        if not await journal.open_dialogues():
            return []

        # The clock may have been set since they began; small computers lose it with their power.
        offset = ClockOffset()
        await offset.measure(self._runtime.ledger, clock)
        interrupted = await open_dialogues(journal, right_clock(clock, offset), Role.BUYER)

        # The sellers may have new addresses.
        sellers = {
            (SERVICES[memory.service].seller, memory.partner_name or None)  # Old journals lack it.
            for memory, _ in interrupted
        }
        find = self._runtime.discovery.find
        await asyncio.gather(*(find(role, SEEK_S, agent=name) for role, name in sellers))
        adverts = self._runtime.discovery.adverts

        sessions = []
        for memory, summary in interrupted:
            account = memory.terms.buyer if memory.terms is not None else b""
            runtime = dataclasses.replace(self._runtime, clock_offset=offset)
            if account in wallets:
                runtime = _with_wallet(runtime, wallets[account])

            dialogue = self._dialogue_with_limits(runtime.key_pair, memory)
            advert = adverts.get(memory.partner)
            # Without an advert, try the seller's last known address.
            endpoint = advert.endpoint if advert else (memory.peer.decode() or UNREACHABLE)
            session = BuyerSession(runtime, dialogue, endpoint, books=summary)
            sessions.append(self._start_session(session, dialogue.resume))
        return sessions

    def pay_from(self, wallet: Wallet) -> None:
        """Change the account of these sessions, for new dialogues and their payments."""
        self._runtime = _with_wallet(self._runtime, wallet)

    def paying_from(self, wallet: Wallet) -> Self:
        """Return further sessions that pay from another account; these ones keep theirs."""
        sessions = copy.copy(self)  # They have the same limits, and see each other's holds.
        sessions.pay_from(wallet)
        return sessions


def _with_wallet(runtime: Runtime, wallet: Wallet) -> Runtime:
    """Return a copy of the runtime that pays from another account."""
    return dataclasses.replace(runtime, key_pair=wallet.key_pair, wallet=wallet)
