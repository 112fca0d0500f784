"""A fake server of a grid operator: a VTN of OpenADR 3 that publishes capacity limits.

Made after grid-coordination/openadr3-specification, 3.1.1 (`openadr3.yaml`: `/auth/token`,
`/programs`, `/events`; *Definition*, targeting; *User Guide*, 8.10). Clients with a token get one
program and its events, page by page. An event with targets is only shown to clients that name some
of its targets, and no others.
"""

import asyncio
import json
import math
from base64 import b64encode
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from ledger_core.units import US_PER_S
from tangleway.lab.fakes.controls import whole_number
from tangleway.lab.fakes.device import Control, FakeSetup
from tangleway.lab.fakes.errors import FakeOptionError

LIMIT = "IMPORT_CAPACITY_LIMIT"
SUBSCRIPTION = "IMPORT_CAPACITY_SUBSCRIPTION"

TOKEN = "a-token-for-tests"  # noqa: S105  (it opens a fake)
"""Token for every client that knows the secret."""

BODY_BYTES_MAX = 10_000
"""Size limit for the body of a token request. [bytes]"""

PAGE_MAX = 50
"""Maximum number of events in one answer."""


class FakeOpenAdr:
    """A fake OpenADR 3 server with one program.

    Args:
        setup: The device's setup. Its options: `client` and `secret`, which clients need to get a
            token (default: `ven` and `secret`), and `scope`, which a client must request if it is
            set.
    """

    def __init__(self, setup: FakeSetup) -> None:
        setup.check_options("client", "secret", "scope")
        self._setup = setup
        self._client = (setup.options.get("client", "ven"), setup.options.get("secret", "secret"))
        self._scope = setup.options.get("scope", "")
        self._events: list[dict[str, object]] = []
        self._ends_s: dict[str, float] = {}
        self._is_cut = False
        self.program_units: list[dict[str, str]] = []
        """Default units of payloads, for events that name none."""
        self.url = ""
        """The server's address, once it runs."""

    @property
    def controls(self) -> Mapping[str, Control]:
        async def limit(words: Sequence[str]) -> None:
            if not words:
                raise FakeOptionError("add the power in watts: limit WATTS [SECONDS]")
            lasts_s = whole_number(words[1], "number of seconds") if len(words) > 1 else None
            self.announce(LIMIT, whole_number(words[0], "number of watts"), lasts_s=lasts_s)

        async def lift(_words: Sequence[str]) -> None:
            self._events.clear()

        async def cut(_words: Sequence[str]) -> None:
            self._is_cut = True

        async def join(_words: Sequence[str]) -> None:
            self._is_cut = False

        return {
            "limit": Control("limit WATTS [SECONDS]", limit),
            "lift": Control("lift", lift),
            "cut": Control("cut", cut),
            "join": Control("join", join),
        }

    def announce(
        self,
        kind: str,
        *powers_w: int,
        lasts_s: float | None = None,
        from_s: float = 0.0,
        targets: Sequence[str] = (),
    ) -> None:
        """Publish a capacity limit in an event of its own.

        Args:
            kind: Type of the payloads.
            powers_w: The limit in each interval, in order. [W]
            lasts_s: Length of each interval; None: forever. [real s]
            from_s: Delay before the first interval. [real s]
            targets: Targets of the event; empty: all clients.
        """
        now_us = self._setup.clock.now_us()
        now, start = (_format_time(now_us + int(s * US_PER_S)) for s in (0.0, from_s))

        payloads = [[{"type": kind, "values": [power_w / 1_000]}] for power_w in powers_w]

        event: dict[str, object] = {
            "id": f"event-{len(self._events)}",
            "createdDateTime": now,
            "modificationDateTime": now,
            "objectType": "EVENT",
            "programID": self._setup.name,
            "eventName": "capacity",
            "targets": list(targets) or None,
            "intervalPeriod": {
                "start": start,
                "duration": "P9999Y" if lasts_s is None else f"PT{lasts_s:g}S",
            },
            "payloadDescriptors": [
                {"objectType": "EVENT_PAYLOAD_DESCRIPTOR", "payloadType": kind, "units": "KW"}
            ],
            "intervals": [
                {"id": number, "payloads": payload} for number, payload in enumerate(payloads)
            ],
        }

        self._ends_s[str(event["id"])] = (
            now_us / US_PER_S + from_s + (math.inf if lasts_s is None else lasts_s * len(powers_w))
        )
        self._events.append(event)

    async def run(self) -> None:
        """Answer until cancelled."""
        place = urlsplit(self._setup.url)
        fake = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                self._send(*fake.get(self.path, self.headers.get("Authorization", "")))

            def do_POST(self) -> None:
                length = min(int(self.headers.get("Content-Length", 0)), BODY_BYTES_MAX)
                authorization = self.headers.get("Authorization", "")
                self._send(*fake.post(self.path, self.rfile.read(length).decode(), authorization))

            def _send(self, status: HTTPStatus, document: object) -> None:
                body = json.dumps(document).encode()
                self.send_response(status)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_args: object) -> None:
                """Log nothing."""

        with ThreadingHTTPServer((place.hostname or "127.0.0.1", place.port or 0), Handler) as http:
            self.url = f"http://{place.hostname}:{http.server_port}{place.path}"
            serving = asyncio.create_task(asyncio.to_thread(http.serve_forever, 0.05))
            self._setup.tell(f"OpenADR 3 server at {self.url}")
            try:
                await asyncio.Event().wait()
            finally:
                http.shutdown()
                await serving

    def post(self, path: str, body: str, authorization: str = "") -> tuple[HTTPStatus, object]:
        """Return the answer to a token request: a token for clients that know the secret.

        Clients may send the secret in the form, as the specification has it, or with HTTP Basic, as
        OAuth 2.0 prefers it (RFC 6749, 2.3.1).
        """
        if self._is_cut:
            return _problem_answer(HTTPStatus.SERVICE_UNAVAILABLE)
        form = parse_qs(body)
        sent = [form.get(name) for name in ("grant_type", "client_id", "client_secret")]
        if not urlsplit(path).path.endswith("/auth/token"):
            return _problem_answer(HTTPStatus.NOT_FOUND)

        client_id, secret = self._client
        is_known = sent == [["client_credentials"], [client_id], [secret]]
        basic = b64encode(":".join(self._client).encode()).decode()
        is_known |= sent[0] == ["client_credentials"] and authorization == f"Basic {basic}"

        if self._scope and self._scope not in form.get("scope", [""])[0].split(" "):
            return HTTPStatus.BAD_REQUEST, {"error": "invalid_scope"}
        if not is_known:
            return HTTPStatus.BAD_REQUEST, {"error": "invalid_client"}
        return HTTPStatus.OK, {"access_token": TOKEN, "token_type": "Bearer", "expires_in": 3_600}

    def get(self, path: str, authorization: str) -> tuple[HTTPStatus, object]:
        """Return the answer to a GET request."""
        if self._is_cut:
            return _problem_answer(HTTPStatus.SERVICE_UNAVAILABLE)
        if path.endswith("/auth/server"):
            return HTTPStatus.OK, {"tokenURL": f"{self.url}/auth/token"}
        if authorization != f"Bearer {TOKEN}":
            return _problem_answer(HTTPStatus.FORBIDDEN)

        url = urlsplit(path)
        query = parse_qs(urlsplit(path).query)
        if url.path.endswith(f"/programs/{self._setup.name}"):
            return HTTPStatus.OK, self._program
        kinds = {"events": self._visible_events(query), "programs": [self._program]}
        found = kinds.get(url.path.rpartition("/")[2])
        if found is None:
            return _problem_answer(HTTPStatus.NOT_FOUND)
        if query.get("programID", [self._setup.name]) != [self._setup.name]:
            found = []

        skip, count = (int(query.get(name, [n])[0]) for name, n in (("skip", 0), ("limit", 50)))
        if skip < 0 or not 0 <= count <= PAGE_MAX:
            return _problem_answer(HTTPStatus.BAD_REQUEST)
        return HTTPStatus.OK, found[skip : skip + count]

    def _visible_events(self, query: Mapping[str, list[str]]) -> list[dict[str, object]]:
        """Return the events that a client may see.

        An event without targets is visible to all clients. An event with targets is visible if the
        client names at least one target, and the event has all targets that the client names. Its
        other targets are hidden from the client.
        """
        named = set(query.get("targets", []))
        wants_only_active = query.get("active") == ["true"]
        now_s = self._setup.clock.now_us() / US_PER_S
        shown = []
        for event in self._events:
            targets = event["targets"]
            has = set(targets) if isinstance(targets, list) else set()
            is_over = wants_only_active and now_s >= self._ends_s[str(event["id"])]
            if not is_over and (not has or (named and named <= has)):
                shown.append(event | {"targets": sorted(named) if has else None})
        return shown

    @property
    def _program(self) -> dict[str, object]:
        began = _format_time(self._setup.clock.now_us())
        return {
            "id": self._setup.name,
            "createdDateTime": began,
            "modificationDateTime": began,
            "objectType": "PROGRAM",
            "programName": self._setup.name,
            "payloadDescriptors": [
                {"objectType": "EVENT_PAYLOAD_DESCRIPTOR"} | units for units in self.program_units
            ],
        }


def _format_time(at_us: int) -> str:
    """Return a time in the specification's format. [µs since 1970]"""
    moment = datetime.fromtimestamp(at_us / US_PER_S, UTC)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _problem_answer(status: HTTPStatus) -> tuple[HTTPStatus, object]:
    return status, {"title": status.phrase, "status": int(status)}
