"""Polls a grid operator's OpenADR 3 server (a VTN) for limits."""

import asyncio
import math
import urllib.parse
from collections.abc import Mapping
from http.client import HTTPException
from typing import Annotated, Any, TypeVar

import msgspec
from msgspec.structs import replace

from ledger_core import RefusedError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.capacity.drivers import ConnectionSetup, OperatorHearer
from tangleway.capacity.openadr_events import (
    GridEvent,
    PayloadUnit,
    Program,
    allowed_w,
    applies_to,
    units_of,
    unreadable_values,
)
from tangleway.devices import UNREADABLE, BadRequestError, HttpClient
from tangleway.runtime import driver_options, is_loopback, monotonic_s
from tangleway.settings import read_password, without_secrets

CHECK_INTERVAL_S = 5.0
"""How often to check which interval applies now. [real s]"""

AHEAD_S = 10.0
"""How early a limit is applied, before its official start. [real s]"""

PAGE = 50
"""Number of events that are requested at once, the server's maximum."""

PAGES_MAX = 200
"""Maximum number of pages that are requested: one site has fewer than ten thousand events, past
ones included."""

TOKEN_S = 300.0
"""How long an access token is used if the server does not say when it expires. [real s]"""

TOKEN_RENEWAL_S = 10.0
"""A token is renewed this long before it expires. [real s]"""


class OpenAdrOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The driver's own options."""

    url: Annotated[str, msgspec.Meta(pattern=r"^https?://")]
    """The server's base URL, to which `/events` is added."""
    program: str = ""
    """The id of the program whose events apply. If empty, all programs on the server apply."""
    targets: tuple[str, ...] = ()
    """The operator's names for this site, such as its EAN; if empty, all events apply to the
    site."""
    client_id: str = ""
    """The client's id; empty if the server needs no token."""
    secret_file: str = ""
    """The file with the client's secret."""
    token_url: str = ""
    """The address from which access tokens are requested; if empty, `/auth/token` on the server."""
    scope: str = ""
    """The token's scope, if its server needs one: `read_targets`, or `…/.default`."""
    poll_s: Annotated[float, msgspec.Meta(ge=1, le=900)] = 30.0
    """How often the server is polled. [real s]"""


class _Token(msgspec.Struct, frozen=True, kw_only=True):
    access_token: str
    expires_in: float | None = None


_AnswerT = TypeVar("_AnswerT", GridEvent, Program, _Token)


class OpenAdrOperator:
    """A driver for an OpenADR 3 server.

    Args:
        setup: The driver's setup; its options are `OpenAdrOptions`.

    Raises:
        UnknownDriverError: The options are invalid.
    """

    def __init__(self, setup: ConnectionSetup) -> None:
        self._options = driver_options(setup.options, OpenAdrOptions, driver="openadr")
        self._clock = setup.clock
        self._log = setup.log
        self.heard_every_s = self._options.poll_s * setup.clock.speed
        """Interval between two answers of the server, which count as the operator's heartbeats.
        [simulated s]"""

        self._token = ""
        self._token_ends_s = -math.inf
        self._events: tuple[GridEvent, ...] = ()
        self._error = ""
        self._asks_for_active = True  # A server of version 3.0 may refuse this parameter.
        self._client = HttpClient(setup.clock)

        for url in filter(None, (self._options.url, self._options.token_url)):
            parts = urllib.parse.urlsplit(url)
            if parts.scheme == "http" and not is_loopback(parts.hostname):
                self._log.warning(
                    "everybody on the way to the grid operator's server can read its secret and"
                    " set this site's limit: write https://",
                    url=without_secrets(url),
                )

    async def run(self, operator: OperatorHearer) -> None:
        """Report the server's limits until cancelled."""
        polled_at_s = -math.inf
        while True:
            now_s = self._clock.now_us() / US_PER_S
            passed_s = monotonic_s(self._clock)  # Independent of changes to the clock.
            if passed_s >= polled_at_s + self._options.poll_s:
                polled_at_s = passed_s
                has_answered = await self._update_events()
                # A received schedule stays valid while its server is offline (*User Guide*, 8.10).
                if has_answered or self._allowed_w(now_s, operator.failsafe_w) is not None:
                    operator.beat()

            power_w = self._allowed_w(now_s, operator.failsafe_w)
            # If the server does not answer, "no limit" may only mean that none is known.
            if not self._error or power_w is not None:
                operator.note_unreadable("; ".join(unreadable_values(self._events, now_s)))
                operator.say(power_w)
            await self._clock.sleep(min(CHECK_INTERVAL_S, self._options.poll_s))

    def _allowed_w(self, now_s: float, unreadable_w: int) -> int | None:
        """Return the lowest limit from now until `AHEAD_S` later; None means unlimited. [W]"""
        limits = (
            allowed_w(self._events, now_s + ahead_s, unreadable_w=unreadable_w)
            for ahead_s in (0.0, AHEAD_S)
        )
        return min((limit_w for limit_w in limits if limit_w is not None), default=None)

    async def _update_events(self) -> bool:
        """Request all events; return whether the server has answered."""
        try:
            self._events = await asyncio.to_thread(self._request_events)
        except (OSError, HTTPException, UnavailableError, RefusedError) as error:
            reason = without_secrets(str(error) or repr(error))
            if reason != self._error:
                self._log.warning("the grid operator's server does not answer", reason=reason)
            self._error = reason
            self._token_ends_s = -math.inf  # The token may be invalid.
            return False
        self._error = ""
        return True

    def _request_events(self) -> tuple[GridEvent, ...]:
        """Return all events for this site that are not over; this blocks, so it runs in a thread.

        Raises:
            RefusedError: The answer is invalid, or has too many events.
            OSError: There is no answer.
        """
        headers = {"Accept": "application/json"}
        if token := self._current_or_new_token():
            headers["Authorization"] = f"Bearer {token}"
        events: list[GridEvent] = []
        # If several targets are requested at once, some servers only return events with all of
        # them.
        for target in ("", *self._options.targets):
            events += self._request_events_for(target, headers)
        return self._add_program_units(events, headers)

    def _request_events_for(self, target: str, headers: Mapping[str, str]) -> list[GridEvent]:
        """Request the events for one target; an empty target stands for events of any target."""
        events: list[GridEvent] = []
        for page in range(PAGES_MAX):
            query: dict[str, str | int] = {"skip": page * PAGE, "limit": PAGE}
            if self._options.program:
                query |= {"programID": self._options.program}
            if target:
                query |= {"targets": target}
            found = self._request_page(query, headers)
            events += (event for event in found if applies_to(event, self._options.targets))
            if len(found) < PAGE:
                return events
        raise RefusedError(
            f"{self._base_url} has more than {PAGES_MAX * PAGE:,} events: set the option `program`"
        )

    def _request_page(
        self, query: Mapping[str, str | int], headers: Mapping[str, str]
    ) -> tuple[GridEvent, ...]:
        """Return a page of events, without past ones if the server supports it."""
        url = f"{self._base_url}/events?{urllib.parse.urlencode(query)}"
        if self._asks_for_active:
            try:
                return self._request(f"{url}&active=true", GridEvent, headers=headers)
            except BadRequestError:
                self._asks_for_active = False
        return self._request(url, GridEvent, headers=headers)

    def _add_program_units(
        self, events: list[GridEvent], headers: Mapping[str, str]
    ) -> tuple[GridEvent, ...]:
        """Return the events; those without units of their own get the units of their program."""
        programs = {
            event.program_id
            for event in events
            if event.program_id and not units_of(event.payload_descriptors)
        }
        units = {program: self._request_program_units(program, headers) for program in programs}
        return tuple(
            replace(event, payload_descriptors=units[event.program_id])
            if event.program_id in units and not units_of(event.payload_descriptors)
            else event
            for event in events
        )

    def _request_program_units(
        self, program: str, headers: Mapping[str, str]
    ) -> tuple[PayloadUnit, ...] | None:
        url = f"{self._base_url}/programs/{urllib.parse.quote(program, safe='')}"
        try:
            [found] = self._request(url, Program, headers=headers)
        except RefusedError:
            return None  # Some servers do not show programs: their events use kilowatts.
        return found.payload_descriptors

    @property
    def _base_url(self) -> str:
        return self._options.url.rstrip("/")

    def _current_or_new_token(self) -> str:
        """Return an access token. If the current token expires soon, request a new one first."""
        options = self._options
        now_s = self._clock.now_us() / US_PER_S
        if not options.client_id or now_s < self._token_ends_s:
            return self._token

        form = {
            "grant_type": "client_credentials",
            "client_id": options.client_id,
            "client_secret": read_password(options.secret_file) if options.secret_file else "",
        }
        if options.scope:
            form["scope"] = options.scope

        url = options.token_url or f"{self._base_url}/auth/token"
        body = urllib.parse.urlencode(form).encode()
        [answer] = self._request(url, _Token, body=body)
        self._token = answer.access_token
        self._token_ends_s = now_s + max(0.0, (answer.expires_in or TOKEN_S) - TOKEN_RENEWAL_S)
        return self._token

    def _request(
        self,
        url: str,
        kind: type[_AnswerT],
        *,
        headers: Mapping[str, str] | None = None,
        body: bytes | None = None,
    ) -> tuple[_AnswerT, ...]:
        """Return a server's answer: one object or a list.

        Raises:
            RefusedError: The answer is invalid.
            UnavailableError: The server has a fault.
            OSError: There is no answer.
        """
        text = self._client.read(url, headers=headers, body=body)
        shape: Any = tuple[kind, ...] | kind  # type: ignore[valid-type]
        try:
            found = msgspec.json.decode(text, type=shape)
        except UNREADABLE as error:
            raise RefusedError(f"{url} sends an invalid answer: {error}") from error
        return found if isinstance(found, tuple) else (found,)
