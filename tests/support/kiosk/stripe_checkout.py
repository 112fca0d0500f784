"""A stand-in for Stripe on loopback: keys, idempotency, failing requests and payment pages.

It follows "Idempotent requests" in Stripe's API reference. `stripe_account` has the rest.
"""

import asyncio
import html
import json
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, contextmanager
from email.utils import formatdate
from pathlib import Path
from urllib.parse import parse_qsl

from aiohttp import web

from tests.support.kiosk.stripe_account import DAY_S, ITEM, VERSIONS, Account, Payment, Refusal

KEY, TEST_KEY = "rk_live_kiosk", "rk_test_kiosk"

GOOD_CARD, DECLINED_CARD, ASKING_CARD = "4242424242424242", "4000000000000002", "4000002500003155"
"""Stripe's test cards; the last one needs 3-D Secure."""

CHALLENGE = (
    '<!doctype html><h1>3-D Secure</h1><form method="post">'
    '<button name="answer" value="complete">Complete</button>'
    '<button name="answer" value="fail">Fail</button></form>'
)


class Checkout(Account):
    """Stripe, as a kiosk and a visitor see it."""

    def __init__(self, now_s: Callable[[], float]) -> None:
        super().__init__(lambda: now_s() - self.behind_s)
        self.behind_s = 0
        """How far Stripe's clock is behind the kiosk's."""
        self._answers: dict[str, tuple[float, str, tuple[int, dict]]] = {}
        self.keys = {KEY, TEST_KEY}
        self.forbidden: set[str] = set()
        """What the keys may not do, such as `GET disputes`."""
        self.requests: list[str] = []
        """The method and the path of each request of the kiosk."""
        self.is_offline = False
        self.faults: list[tuple[str, str]] = []
        """What happens to the next POST requests whose path ends with a text: `offline`, `429`,
        `500`; or after the work is done, `late 500` or `lost`, which loses the answer."""

    def settings(self, folder: Path, key: str = KEY) -> dict[str, str]:
        """Return a kiosk's settings for this server."""
        file = folder / "stripe.key"
        file.write_text(key + "\n")
        file.chmod(0o600)
        return {"stripe_key_file": str(file), "stripe_address": self.address}

    @property
    def latest(self) -> Payment:
        return list(self.payments.values())[-1]

    async def money(self) -> list[tuple[str, int]]:
        """Return the status of each paid page, and what the operator has kept of it. [cents]"""
        paid = [self.payments[each.intent] for each in self.sessions.values() if each.intent]
        return [(self._status(each), each.kept) for each in paid]

    def end_authorisations(self) -> None:
        """Let the banks release all money, as they do after some days."""
        for payment in self.payments.values():
            if payment.status == "requires_capture":
                self.cancel(payment)

    async def answer_kiosk(self, request: web.Request) -> web.Response:
        path, body = request.match_info["path"], await request.text()
        self.requests.append(f"{request.method} {path}")
        fault = "offline" if self.is_offline else ""
        if request.method == "POST" and self.faults and path.endswith(self.faults[0][1]):
            fault, _ = self.faults.pop(0)

        key = request.headers["Authorization"].removeprefix("Bearer ")
        if key not in self.keys:
            answer = Refusal(401, "api_key_expired", f"This key has expired: {key}").answer
        elif f"{request.method} {path.partition('/')[0]}" in self.forbidden:
            answer = Refusal(403, None, f"This key lacks a permission: {key}").answer
        elif fault in {"offline", "429"}:
            answer = Refusal(429, "lock_timeout").answer
        else:
            answer = self._answer_once(request, body, fault)

        if fault in {"offline", "lost"}:
            request.transport.abort()
        date = formatdate(self._now_s(), usegmt=True)
        headers = {"Date": date, "Request-Id": f"req_{len(self.requests)}"}
        return web.json_response(answer[1], status=answer[0], headers=headers)

    def _answer_once(self, request: web.Request, body: str, fault: str) -> tuple[int, dict]:
        """Repeat the first answer to an idempotency key for a day, even an error."""
        path, once = request.match_info["path"], request.headers.get("Idempotency-Key", "")
        until_s, asked, answer = self._answers.get(once, (0, "", None))
        if self._now_s() < until_s:
            return (
                answer if asked == path + body else (400, {"error": {"type": "idempotency_error"}})
            )

        if fault != "500":
            answer = self._do(request, dict(parse_qsl(body, keep_blank_values=True)))
        if fault.endswith("500"):
            answer = 500, {"error": {"type": "api_error"}}
        if once:
            self._answers[once] = self._now_s() + DAY_S, path + body, answer
        return answer

    def _do(self, request: web.Request, fields: dict[str, str]) -> tuple[int, dict]:
        try:
            answer = self.answer(
                f"{request.method} {request.match_info['path']}",
                fields | dict(request.query),
                version=request.headers.get("Stripe-Version", VERSIONS[-1]),
                is_live="_live_" in request.headers["Authorization"],
            )
        except Refusal as refusal:
            return refusal.answer
        return 200, json.loads(json.dumps(answer))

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
        if fields.get("number") == DECLINED_CARD:
            return await self.show_page(request, "Your card was declined.")
        if fields.get("number") == ASKING_CARD:  # Until the answer, the session stays open.
            return web.Response(text=CHALLENGE, content_type="text/html")
        if fields.get("answer") == "fail":
            return await self.show_page(request, "We were unable to authenticate your card.")

        self.authorise(session)
        if "closes" in fields:
            return web.Response(text="closed")
        raise web.HTTPSeeOther(session.order["success_url"])


@asynccontextmanager
async def checkout(now_s: Callable[[], float]) -> AsyncIterator[Checkout]:
    """Serve Stripe's API and payment pages on loopback for the length of a block."""
    stripe, application = Checkout(now_s), web.Application()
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
def checkout_in_thread(now_s: Callable[[], float] | None = None) -> Iterator[Checkout]:
    """Serve Stripe in a thread, because commands need the main one."""
    loop, stack = asyncio.new_event_loop(), AsyncExitStack()
    found = loop.run_until_complete(stack.enter_async_context(checkout(now_s or time.time)))
    (thread := threading.Thread(target=loop.run_forever)).start()
    found.wait_for = lambda work: asyncio.run_coroutine_threadsafe(work, loop).result()
    try:
        yield found
    finally:
        found.wait_for(stack.aclose())
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()
