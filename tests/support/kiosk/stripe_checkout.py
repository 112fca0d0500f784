"""What localstripe lacks, as a server in front of it: payment pages, idempotency keys and faults.

localstripe keeps the payments, captures and refunds. The rest follows Stripe's API reference
(Checkout Sessions, Idempotent requests) and its page "Place a hold on a payment method". Payment
The list of events follows Stripe's library `stripe` 10.12.0. Only an open session can be expired,
as Stripe's API reference says.
"""

import asyncio
import html
import json
import re
import secrets
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from dataclasses import dataclass
from email.utils import formatdate
from http import HTTPStatus
from pathlib import Path
from urllib.parse import parse_qsl

from aiohttp import ClientSession, web

KEY = "rk_test_kiosk"

GOOD_CARD, DECLINED_CARD, ASKING_CARD = "4242424242424242", "4000000000000341", "4000002500003155"
"""Stripe's test cards; the last one needs a second step."""

ITEM = "line_items[0][price_data]"


PAGE_MIN_S = 30 * 60

MINIMUM = 50
"""[cents]"""


@dataclass
class Session:
    """A payment page."""

    id: str
    order: dict[str, str]
    status: str = "open"
    intent: str | None = None
    paid_s: int = 0


def refusal(status: int, code: str) -> tuple[int, dict]:
    return status, {"error": {"code": code, "message": f"Something about {KEY}"}}


class Checkout:
    """Stripe, as a kiosk and a visitor see it."""

    def __init__(self, client: ClientSession, localstripe: str, now_s: Callable[[], float]) -> None:
        self._client, self._localstripe = client, localstripe
        self._now_s = lambda: now_s() - self.behind_s
        self.behind_s = 0
        """How far Stripe's clock is behind the kiosk's."""
        self._answers: dict[str, tuple[str, tuple[int, dict]]] = {}
        self.address = ""
        self.key = KEY
        self.sessions: dict[str, Session] = {}
        self.events: list[dict] = []
        """The completed sessions, newest first."""
        self.listing_s = 0
        """How long it takes until an event is listed."""
        self.requests: list[str] = []
        """The method and the path of each request of the kiosk."""
        self.authorisation_s = 7 * 86_400
        self.is_offline = False
        self.faults: list[tuple[str, str]] = []
        """What happens to the next POST requests whose path ends with a text: `offline`, `500`, or
        `lost`, which does the work and loses the answer."""
        self.waiting = 0
        """The number of requests that localstripe is answering."""

    def settings(self, folder: Path) -> dict[str, str]:
        """Return a kiosk's settings for this server."""
        file = folder / "stripe.key"
        file.write_text(KEY + "\n")
        file.chmod(0o600)
        return {"stripe_key_file": str(file), "stripe_address": self.address}

    async def money(self) -> list[tuple[str, int]]:
        """Return the status of each paid page, and what the operator has kept of it. [cents]"""
        found = []
        for session in self.sessions.values():
            if session.intent:
                _, intent = await self.ask("GET", f"payment_intents/{session.intent}")
                kept = intent["amount"] - intent["charges"]["data"][0]["amount_refunded"]
                found.append((intent["status"], kept if intent["status"] == "succeeded" else 0))
        return found

    async def end_authorisations(self) -> None:
        """Let the banks release all money, as they do after some days."""
        for session in self.sessions.values():
            await self.ask("POST", f"payment_intents/{session.intent}/cancel")

    async def ask(self, method: str, path: str, fields: dict | None = None) -> tuple[int, dict]:
        """Send a request to localstripe."""
        self.waiting += 1
        try:
            async with self._client.request(
                method,
                f"{self._localstripe}/v1/{path}",
                headers={"Authorization": "Bearer sk_test_local"},
                **{"params" if method == "GET" else "data": fields or None},
            ) as answer:
                return answer.status, json.loads(await answer.text())
        finally:
            self.waiting -= 1

    async def answer_kiosk(self, request: web.Request) -> web.Response:
        path, body = request.match_info["path"], await request.text()
        self.requests.append(f"{request.method} {path}")
        fault = "offline" if self.is_offline else ""
        if request.method == "POST" and self.faults and path.endswith(self.faults[0][1]):
            fault, _ = self.faults.pop(0)

        key = request.headers.get("Idempotency-Key", "")
        if fault == "offline" or request.headers["Authorization"] != f"Bearer {self.key}":
            answer = refusal(HTTPStatus.UNAUTHORIZED, "api_key_expired")
        elif key in self._answers:
            asked, answer = self._answers[key]
            answer = answer if asked == path + body else refusal(400, "idempotency_error")
        else:
            fields = dict(parse_qsl(body)) | dict(request.query)
            is_broken = fault == "500"
            answer = refusal(500, "") if is_broken else await self._do(request.method, path, fields)
            if key:
                self._answers[key] = (path + body, answer)

        if fault in {"offline", "lost"}:
            request.transport.abort()
        date = formatdate(self._now_s(), usegmt=True)
        headers = {"Date": date, "Request-Id": f"req_{len(self.requests)}"}
        return web.json_response(answer[1], status=answer[0], headers=headers)

    async def _do(self, method: str, path: str, fields: dict[str, str]) -> tuple[int, dict]:
        if set(fields) == {"limit"}:
            return HTTPStatus.OK, {"data": []}
        own = {
            "checkout/sessions": self._create_session,
            "events": self._list_events,
        }
        if path in own:
            return own[path](fields)
        if path.endswith("/expire"):
            return self._expire_session(path.split("/")[2])
        if path.startswith("checkout/sessions/"):
            return self._show_session(path.split("/")[2])
        if path.endswith("/capture") and int(fields["amount_to_capture"]) < MINIMUM:
            return refusal(400, "amount_too_small")

        status, answer = await self.ask(method, path, fields)
        if "expand[]" in fields and status == HTTPStatus.OK:
            (session,) = (each for each in self.sessions.values() if each.intent == answer["id"])
            card = {"brand": "visa", "last4": "4242"}
            card["capture_before"] = session.paid_s + self.authorisation_s
            details = {"created": session.paid_s, "payment_method_details": {"card": card}}
            answer["latest_charge"] |= details
        return status, answer

    def _create_session(self, order: dict[str, str]) -> tuple[int, dict]:
        if int(order["expires_at"]) < self._now_s() + PAGE_MIN_S:
            return refusal(400, "parameter_invalid")
        if int(order[f"{ITEM}[unit_amount]"]) < MINIMUM:
            return refusal(400, "amount_too_small")
        session = Session(f"cs_test_{secrets.token_hex(8)}", order)
        self.sessions[session.id] = session
        return self._show_session(session.id)

    def _list_events(self, fields: dict[str, str]) -> tuple[int, dict]:
        assert fields["type"] == "checkout.session.completed"
        found = [each for each in self.events if each["created"] >= int(fields["created[gte]"])]
        found = [each for each in found if each["created"] + self.listing_s <= self._now_s()]
        if "starting_after" in fields:
            found = found[[each["id"] for each in found].index(fields["starting_after"]) + 1 :]
        limit = int(fields["limit"])
        return HTTPStatus.OK, {"data": found[:limit], "has_more": len(found) > limit}

    def _note_completed(self, session: Session) -> None:
        marks = (re.fullmatch(r"metadata\[(\w+)]", each) for each in session.order)
        shown = {
            "id": session.id,
            "metadata": {each[1]: session.order[each[0]] for each in marks if each},
        }
        event = {"id": f"evt_{session.id}", "created": session.paid_s, "data": {"object": shown}}
        self.events.insert(0, event)

    def _expire_session(self, name: str) -> tuple[int, dict]:
        if self._show_session(name)[1].get("status") != "open":
            return refusal(400, "")
        self.sessions[name].status = "expired"
        return self._show_session(name)

    def _show_session(self, name: str) -> tuple[int, dict]:
        if (session := self.sessions.get(name)) is None:
            return refusal(404, "resource_missing")
        is_late = self._now_s() > int(session.order["expires_at"])
        if session.status == "open" and is_late:
            session.status = "expired"
        shown = {"id": name, "status": session.status, "payment_intent": session.intent}
        return HTTPStatus.OK, shown | {"url": f"{self.address}/pay/{name}"}

    async def show_page(self, request: web.Request, problem: str = "") -> web.Response:
        order = self.sessions[request.match_info["id"]].order
        texts = (order.get(f"{ITEM}[product_data][{each}]", "") for each in ("name", "description"))
        back = f'<a href="{order["cancel_url"]}">Back</a>' if "cancel_url" in order else ""
        page = (
            f'<!doctype html><link rel="icon" href="data:,"><h1>Checkout</h1>'
            f"<p>{html.escape(' '.join(texts))}</p><p>{problem}</p>"
            f'<form method="post"><input name="number" value="{GOOD_CARD}"><button>Pay</button>'
            f"</form>{back}"
        )
        return web.Response(text=page, content_type="text/html")

    async def pay(self, request: web.Request) -> web.Response:
        """Authorise the amount. With the field `closes`, the browser does not return."""
        session, fields = self.sessions[request.match_info["id"]], await request.post()
        assert session.status == "open"
        card = {"number": fields["number"], "exp_month": "12", "exp_year": "2090", "cvc": "123"}
        card = {f"card[{name}]": value for name, value in card.items()}
        _, method = await self.ask("POST", "payment_methods", card | {"type": "card"})
        payment = {
            "amount": session.order[f"{ITEM}[unit_amount]"],
            "currency": session.order[f"{ITEM}[currency]"],
            "capture_method": session.order["payment_intent_data[capture_method]"],
            "payment_method": method["id"],
            "confirm": "true",
        }
        _, intent = await self.ask("POST", "payment_intents", payment)
        if intent.get("status") == "requires_action":
            step = {"client_secret": intent["client_secret"], "success": fields["second_step"]}
            _, intent = await self.ask(
                "POST", f"payment_intents/{intent['id']}/_authenticate", step
            )
        if intent.get("status") != "requires_capture":
            return await self.show_page(request, "Your card was declined.")

        session.status, session.intent = "complete", intent["id"]
        session.paid_s = int(self._now_s())
        self._note_completed(session)
        if "closes" in fields:
            return web.Response(text="closed")
        raise web.HTTPSeeOther(session.order["success_url"])


@asynccontextmanager
async def checkout(localstripe: str, now_s: Callable[[], float]) -> AsyncIterator[Checkout]:
    """Serve Stripe's API and payment pages on loopback for the length of a block."""
    async with ClientSession() as client:
        stripe, application = Checkout(client, localstripe, now_s), web.Application()
        application.add_routes(
            [
                web.route("*", "/v1/{path:.*}", stripe.answer_kiosk),
                web.get("/pay/{id}", stripe.show_page),
                web.post("/pay/{id}", stripe.pay),
            ]
        )
        runner = web.AppRunner(application, access_log=None)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        stripe.address = f"http://127.0.0.1:{runner.addresses[0][1]}"
        try:
            yield stripe
        finally:
            await runner.cleanup()


@contextmanager
def checkout_in_thread(localstripe: str) -> Iterator[Checkout]:
    """Serve Stripe in a thread, because commands need the main one."""
    loop, stack = asyncio.new_event_loop(), AsyncExitStack()
    found = loop.run_until_complete(stack.enter_async_context(checkout(localstripe, time.time)))
    (thread := threading.Thread(target=loop.run_forever)).start()
    found.wait_for = lambda work: asyncio.run_coroutine_threadsafe(work, loop).result()
    try:
        yield found
    finally:
        found.wait_for(stack.aclose())
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
