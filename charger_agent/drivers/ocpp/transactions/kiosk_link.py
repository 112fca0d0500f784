"""Forwards card and car ids from a station to the site's kiosk, which buys for their owners.

Usually the station starts by itself for such an id: see `card_starts`. That is not possible with
another back end, while the kiosk is offline, or at a station that cannot hold 0 A and has no single
waiting cable. The station is then told that the id is unknown. If the kiosk buys, charging starts
as after any other sale, with a remote start. A card that comes before its cable waits for it.

A station that starts without asking has its transaction refused in these cases. The kiosk gets the
id when the station has ended the transaction, because the outlet cannot be sold earlier.

A station may ask about a car's id before it reports that car's cable. So while a connector seems
empty, such an id waits for `STATUS_DELAY_S`.

A car sends its id only once, and its driver walks away. So if the kiosk or the ledger is offline,
that id is sent again for as long as the station shows that the same cars wait.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import partial
from pathlib import Path

import msgspec

from charger_agent.drivers.contract import ConnectionState
from charger_agent.drivers.ocpp.connection.payloads import Payload, connector_states, parse_time
from charger_agent.drivers.ocpp.connection.wire import StationConnection
from charger_agent.drivers.ocpp.connector import Connector
from charger_agent.drivers.ocpp.transactions.id_tokens import is_from_car, is_ours, token_in
from ledger_core import UnavailableError
from ledger_core.units import US_PER_S
from tangleway.runtime import SystemClock
from tangleway.runtime.links import ask_agent_async

ANSWER_S = 30.0
"""How long the kiosk may take to answer, because it first asks the site for a price. [s]"""

QUESTION_S = 8.0
"""How long the kiosk may take while the station waits for its answer. [s]"""

CARD_FIRST_S = 180.0
"""How long a card that was held up before its cable waits for it. [real s]"""

RETRY_S = 15.0
"""The pause before a car's id is sent again after an outage. [real s]"""

STATUS_DELAY_S = 5.0
"""How long after a car's id a station may report its cable: OCPP prescribes no order. [real s]"""

TAP_US = 60 * US_PER_S
"""Longest time between a station's question about an id and the start of a transaction with this
id, if both come from one tap of a card. [µs]"""

REFUSED_MAX = 20
"""Maximum number of refused transactions whose end is awaited: more than a station has outlets."""

BY_REFUSAL = frozenset({"DeAuthorized", "Deauthorized", "Remote", "RemoteStop"})
"""The reasons with which a station ends a refused transaction. With any other reason the car may be
gone."""

LATE_US = 60 * US_PER_S
"""If a station was offline, it reports the end of a refused transaction late. The agent ignores a
report that is older than this, because another driver's car may be connected by then. [µs]"""


class KioskAnswer(Enum):
    """What the kiosk has done with an id."""

    PAYS = auto()
    """It has bought, or would buy."""
    IS_IN_USE = auto()
    """The id pays for a charge at this station already. If a card was held up, that stops."""
    NOTED = auto()
    """The id was shown for a link."""
    REFUSED = auto()
    NOT_NOW = auto()


EFFECTS = {"pays": KioskAnswer.PAYS, "is in use": KioskAnswer.IS_IN_USE}
"""The meaning of the field `effect` in the kiosk's answer."""


@dataclass(frozen=True, slots=True)
class _RefusedStart:
    """A transaction that a station has started for an unknown id."""

    token: str
    is_car: bool
    """Whether the id was read from a car, not from a card."""
    connector: int
    at_us: int
    """When the transaction started. [µs since 1970]"""


@dataclass(frozen=True, slots=True)
class _Reading:
    """An id, and the cars at its station when it was read."""

    token: str
    is_car: bool
    is_from_start: bool
    """Whether the id comes from a refused transaction instead of `Authorize`."""
    at_us: int
    """When the station read the id. [µs since 1970]"""
    is_certain: bool
    """Whether the id can belong to only one car."""
    outlets: tuple[str, ...]
    """The outlets with a car for which nobody pays."""
    served: list[str]
    """The outlets whose car has charged since it was plugged in."""
    cables_us: dict[int, int]
    """When the cables came for which the kiosk could buy, by connector. [µs since 1970]"""


class KioskLink:
    """Passes the ids of unknown cards and cars from one station to a kiosk.

    Args:
        kiosk: The kiosk's socket.
        seller: The site's name.
        connectors: The station's connectors, by number.
        has_unsold: Returns whether the station's configuration shows connectors that are no outlets
            of the agent.
    """

    def __init__(
        self,
        kiosk: Path,
        *,
        seller: str,
        connectors: Mapping[int, Connector],
        connection: StationConnection,
        has_unsold: Callable[[], bool],
    ) -> None:
        self._kiosk = kiosk
        self._seller = seller
        self._connectors = connectors
        self._connection = connection
        self._configuration_shows_unsold = has_unsold
        self._reported_unsold: set[int] = set()  # numbers in status messages that are no outlets
        self._refused: dict[str, _RefusedStart] = {}  # by transaction id
        self._accepted_at_us: dict[str, int] = {}  # when the kiosk accepted each id
        # The connectors whose car has charged since it was plugged in.
        self._charged_connectors: set[int] = set()
        self._plugged_us: dict[int, int] = {}  # when each connector's cable came
        self._last_cable_us: dict[int, int] = {}  # like `_plugged_us`, with cables that are gone
        # The task that sends a car's id, by the id and the outlets at which that car may wait.
        self._sending: dict[tuple[str, tuple[str, ...]], asyncio.Task[None]] = {}
        self._one_at_a_time = asyncio.Lock()
        self._card_first: asyncio.Task[None] | None = None  # waits for the next cable

    async def ask(self, token: str, *, is_car: bool, may_stop: bool) -> KioskAnswer:
        """Return whether the kiosk would pay for an id, if the station started with it.

        Args:
            may_stop: Whether this is a tap, which stops a charge that the card pays for.
        """
        reading = self._reading(token, self._unpaid_outlets(), is_car=is_car)
        return await self._send(reading, QUESTION_S, is_question=True, has_started=not may_stop)

    async def buy_at(self, connector: Connector, token: str, *, is_car: bool) -> KioskAnswer:
        """Let the kiosk buy at the connector where an id has started a transaction."""
        reading = self._reading(token, (connector.outlet,), is_car=is_car, sender=connector)
        return await self._send(reading, has_started=True)

    def only_waiting_cable(self, *, is_car: bool) -> Connector | None:
        """Return the only connector at which the station can start for an id now, or None."""
        unpaid = self._unpaid_outlets()
        if len(unpaid) != 1:
            return None
        (connector,) = (each for each in self._connectors.values() if each.outlet in unpaid)
        is_new_car = connector.number not in self._charged_connectors
        return connector if is_new_car or self._is_car_certain(is_car=is_car) else None

    async def buy_for_waiting_cable(self, token: str, *, is_car: bool) -> KioskAnswer:
        """Let the kiosk buy for the `only_waiting_cable`, while the station waits."""
        reading = self._reading(token, self._unpaid_outlets(), is_car=is_car)
        return await self._send(reading, QUESTION_S)

    def process_request(
        self, action: str, request: Payload, answer: Payload, *, is_decided: bool = False
    ) -> None:
        """Process a station's request, and the answer that shows whether the card's id is known.

        Args:
            is_decided: Whether the kiosk has decided about the request's id already.
        """
        self._update_cars()
        self._forget_absent_cars()

        # Each value is looked up under its names in both OCPP 1.6 and 2.0.1.
        transaction = str(
            request.get("transactionInfo", {}).get("transactionId", "")
            or answer.get("transactionId", "")
            or request.get("transactionId", "")
        )
        reasons = {request.get("reason"), request.get("triggerReason")}
        reasons.add(request.get("transactionInfo", {}).get("stoppedReason"))

        token = token_in(request)
        # An answer without a status does not refuse the id.
        info = answer.get("idTagInfo") or answer.get("idTokenInfo") or {"status": "Accepted"}
        is_unknown = bool(token) and info["status"] != "Accepted" and not is_ours(token)
        is_unknown = is_unknown and not is_decided
        is_end = action == "StopTransaction" or request.get("eventType") == "Ended"
        is_car = is_from_car(request)

        if states := connector_states(action, request):
            numbers = {each["evseId" if "evseId" in each else "connectorId"] for each in states}
            self._reported_unsold |= numbers - {0, *self._connectors}
        elif action == "Authorize":
            if is_unknown:
                self._send_asked_id(token, is_car=is_car)
        # In OCPP 2.0.1, a refused transaction may only end when the car leaves.
        elif is_end or reasons & BY_REFUSAL:
            start = self._refused.pop(transaction, None)
            waited_us = self._connection.waited_us(parse_time(request.get("timestamp", "")))
            if start is not None and reasons & BY_REFUSAL and waited_us < LATE_US:
                self._send_refused_id(start)
        elif is_unknown and action in {"StartTransaction", "TransactionEvent"}:
            number = request.get("connectorId") or request.get("evse", {}).get("id", 0)
            waited_us = self._connection.waited_us(parse_time(request.get("timestamp", "")))
            at_us = self._connection.clock.now_us() - waited_us
            self._refused.setdefault(transaction, _RefusedStart(token, is_car, number, at_us))
            while len(self._refused) > REFUSED_MAX:
                del self._refused[next(iter(self._refused))]

    def _update_cars(self) -> None:
        """Record when each car has come, and whether it has charged."""
        for each in self._connectors.values():
            if each.has_cable:
                self._plugged_us.setdefault(each.number, self._connection.clock.now_us())
            elif each.state.connection is ConnectionState.AVAILABLE:
                self._plugged_us.pop(each.number, None)

            if each.transaction is not None or each.guest.transaction:
                self._charged_connectors.add(each.number)
            elif each.state.connection is ConnectionState.AVAILABLE:
                self._charged_connectors.discard(each.number)
        self._last_cable_us |= self._plugged_us

    def _forget_absent_cars(self) -> None:
        """Do not send an id again if its car may have left. Another payer may be a stranger."""
        present = {each.outlet for each in self._connectors.values() if each.has_cable}
        self._sending = {
            (token, outlets): task
            for (token, outlets), task in self._sending.items()
            if present >= set(outlets)
        }

    def _send_asked_id(self, token: str, *, is_car: bool) -> None:
        """Send the kiosk the id from an `Authorize`, when the station has reported its cable."""
        reading = self._reading(token, self._unpaid_outlets(), is_car=is_car)
        empty = {
            each.number
            for each in self._connectors.values()
            if each.state.connection is ConnectionState.AVAILABLE
        }
        if not is_car and empty and set(reading.outlets) <= set(reading.served):
            if self._card_first is not None:
                self._card_first.cancel()
            self._card_first = self._connection.start_task(partial(self._await_cable, reading))
            return
        if not is_car or not empty:
            self._send_id_in_background(reading)
            return
        is_all_empty = len(empty) == len(self._connectors)
        before_us = dict(self._last_cable_us)

        async def send_after_status() -> None:
            await self._connection.clock.sleep(STATUS_DELAY_S)
            if all(self._last_cable_us.get(each) == before_us.get(each) for each in empty):
                self._send_id_in_background(reading)
                return
            later = self._reading(token, self._unpaid_outlets(), is_car=True)
            # The id may also have come from an earlier car, even if that has left since.
            is_certain = later.is_certain and is_all_empty
            self._send_id_in_background(replace(later, is_certain=is_certain))

        self._connection.start_task(send_after_status)

    async def _await_cable(self, card: _Reading) -> None:
        """Let a card that has come first pay for the station's next cable."""
        clock = self._connection.clock
        async with self._one_at_a_time:
            if await self._send(card, is_question=True) is not KioskAnswer.PAYS:
                return
        while clock.now_us() < card.at_us + CARD_FIRST_S * US_PER_S:
            await clock.sleep(1)
            for number, at_us in self._plugged_us.items():
                connector = self._connectors[number]
                if at_us >= card.at_us and not connector.is_sold:
                    await self.buy_at(connector, card.token, is_car=False)
                    return

    def _send_refused_id(self, start: _RefusedStart) -> None:
        """Send the kiosk the card or car id from a refused transaction.

        This is called when that transaction has ended, or no longer delivers energy.
        """
        connector = self._connectors.get(start.connector)
        outlets = self._unpaid_outlets()
        if connector is not None:
            outlets = () if connector.is_sold else (connector.outlet,)
        elif self.has_unsold_connectors:  # The transaction was probably there.
            outlets = ()
        sender = connector if start.is_car else None
        if sender is not None and sender.number not in self._plugged_us:
            return  # The car has left.
        reading = self._reading(start.token, outlets, is_car=start.is_car, sender=sender)
        self._send_id_in_background(replace(reading, is_from_start=True, at_us=start.at_us))

    @property
    def has_unsold_connectors(self) -> bool:
        """Whether the station has connectors that are no outlets of the agent."""
        return bool(self._reported_unsold) or self._configuration_shows_unsold()

    def _is_car_certain(self, *, is_car: bool) -> bool:
        """Return whether an id that the station has read can belong to only one car.

        A car that sends its id is connected. The owner of a card may still have to plug in, even if
        the station has started at another outlet. Their car may also be one that is paid for in
        another way.
        """
        possible = [
            each
            for each in self._connectors.values()
            if not is_car or each.state.connection is not ConnectionState.AVAILABLE
        ]
        return len(possible) == 1 and not self.has_unsold_connectors

    def _unpaid_outlets(self) -> tuple[str, ...]:
        """Return the outlets at which a car is connected, but nobody pays."""
        return tuple(
            each.outlet
            for each in self._connectors.values()
            if each.state.connection is ConnectionState.CONNECTED and not each.is_sold
        )

    def _reading(
        self, token: str, outlets: tuple[str, ...], *, is_car: bool, sender: Connector | None = None
    ) -> _Reading:
        """Return an id with the cars that are at the station now.

        Args:
            outlets: The outlets with a car for which nobody pays.
            sender: The connector of the id's own cable, if that is known.
        """
        cables_us = {
            each.number: self._plugged_us[each.number]
            for each in (self._connectors.values() if sender is None else [sender])
            if each.number in self._plugged_us
            and (
                each.outlet in outlets
                or each.is_sold
                or each.state.connection
                is ConnectionState.CHARGING  # A back end may have started it.
            )
        }
        return _Reading(
            token=token,
            is_car=is_car,
            is_from_start=False,
            at_us=self._connection.clock.now_us(),
            is_certain=sender is not None or self._is_car_certain(is_car=is_car),
            outlets=outlets,
            served=[self._connectors[number].outlet for number in sorted(self._charged_connectors)],
            cables_us=cables_us,
        )

    def _send_id_in_background(self, reading: _Reading) -> None:
        """Send an id to the kiosk after all earlier ones, so that one tap buys only once."""
        token = reading.token
        outlets = reading.outlets
        clock = self._connection.clock

        async def send_in_turn() -> KioskAnswer:
            async with self._one_at_a_time:
                if reading.is_from_start and self._check_and_forget_tap(token):
                    return KioskAnswer.IS_IN_USE
                if self._has_new_cable(reading.cables_us):  # The id has had to wait.
                    return KioskAnswer.REFUSED
                answer = await self._send(reading)
                is_taken = answer not in {KioskAnswer.REFUSED, KioskAnswer.NOT_NOW}
                if is_taken and not reading.is_from_start:
                    self._remember_accepted(token)
                return answer

        async def send_until_decided() -> None:
            while await send_in_turn() is KioskAnswer.NOT_NOW:
                await clock.sleep(RETRY_S)
                self._forget_absent_cars()
                if self._sending.get((token, waits_at)) is not task:
                    return

        # An uncertain id may also have come from a car for which somebody pays.
        with_cable = tuple(self._connectors[number].outlet for number in reading.cables_us)
        waits_at = outlets if reading.is_certain and outlets else with_cable
        task = self._connection.start_task(send_until_decided)
        if reading.is_car and waits_at:
            self._sending[token, waits_at] = task

    def _has_new_cable(self, cables_us: Mapping[int, int]) -> bool:
        """Return whether one of these cables was replaced, so that an id would pay for another car.

        Args:
            cables_us: When each cable was plugged in, by connector. [µs since the Unix epoch]
        """
        return any(self._plugged_us.get(each, at_us) != at_us for each, at_us in cables_us.items())

    def _check_and_forget_tap(self, token: str) -> bool:
        """Return whether a transaction was started by a card tap that the kiosk has already served.

        A tap starts only one transaction, so it is forgotten afterwards.

        Args:
            token: The card's token.
        """
        accepted_at_us = self._accepted_at_us.pop(token.casefold(), None)
        now_us = self._connection.clock.now_us()
        return accepted_at_us is not None and now_us < accepted_at_us + TAP_US

    def _remember_accepted(self, token: str) -> None:
        now_us = self._connection.clock.now_us()
        recent = {key: at for key, at in self._accepted_at_us.items() if now_us < at + TAP_US}
        self._accepted_at_us = recent | {token.casefold(): now_us}

    async def _send(
        self, reading: _Reading, within_s: float = ANSWER_S, **facts: bool
    ) -> KioskAnswer:
        """Send an id that a station has read to the kiosk, and return its answer.

        If the kiosk does not accept the id, the reason is logged, but never the id.

        Args:
            **facts: More about the id: see `PresentedId` (tangleway.kiosk).
        """
        log = self._connection.log
        read_us = reading.at_us
        question = msgspec.json.encode(
            {
                "do": "id",
                "token": reading.token,
                "seller": self._seller,
                "outlets": reading.outlets,
                "served": reading.served,
                "station": [each.outlet for each in self._connectors.values()],
                "has_other_connectors": self.has_unsold_connectors,
                "is_car": reading.is_car,
                "is_certain": reading.is_certain,
                "plugged_before_s": {
                    self._connectors[number].outlet: (read_us - at_us) // US_PER_S
                    for number, at_us in reading.cables_us.items()
                },
                "ago_s": max(0, self._connection.clock.now_us() - read_us) // US_PER_S,
                "sent_us": SystemClock().now_us(),  # The only clock that both programs share.
                **facts,
            }
        )

        try:
            text = await ask_agent_async(
                self._kiosk,
                question,
                within_s=within_s,
                otherwise="check the setting kiosk of the station's driver",
            )
        except UnavailableError as error:
            log.warning("the kiosk does not answer", reason=str(error))
            return KioskAnswer.NOT_NOW

        answer = msgspec.json.decode(text)
        if not (reason := answer.get("error")):
            return EFFECTS.get(answer.get("effect"), KioskAnswer.NOTED)
        log.info("the kiosk did not accept a card or car as a way to pay", reason=reason)
        return KioskAnswer.NOT_NOW if answer.get("is_outage") else KioskAnswer.REFUSED
