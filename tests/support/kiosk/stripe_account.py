"""One account at Stripe: its API, its books, and what owners and banks do to it. Sums are cents.

Sources: the API description in Stripe's library `stripe` for 2026-06-24.dahlia; its changelog of
2025-03-31 on partial captures; its page "Place a hold on a payment method"; and the refusals that
users quote in QuantumNous/new-api 3200, alexmorrisnz/moodle-paygw_stripe 78 and getlago/lago-api
6257. The lists, statuses and balance transactions of refunds and disputes follow the types of that
library's version 15.3.1.
"""

import itertools
import operator
import re
import secrets
from collections.abc import Callable
from dataclasses import dataclass, field

OLD_VERSION = "2024-06-20"
VERSIONS = (OLD_VERSION, "2025-03-31.basil", "2026-06-24.dahlia")
"""After the first, the released rest of an authorisation is no refund."""

ITEM = "line_items[0][price_data]"

PAGE_MIN_S = 30 * 60
DAY_S = 86_400

MINIMUM = 50

SESSION_FIELDS = {
    *("mode", "locale", "expires_at", "success_url", "cancel_url", "line_items[0][quantity]"),
    *("payment_method_types[0]", "managed_payments[enabled]"),
    *("payment_intent_data[capture_method]", "payment_intent_data[description]"),
    *(f"{ITEM}[currency]", f"{ITEM}[unit_amount]"),
    *(f"{ITEM}[product_data][name]", f"{ITEM}[product_data][description]"),
}

REFUND_STATUSES = {"pending", "requires_action", "succeeded", "failed", "canceled"}
UNPAID_REFUNDS = {"failed", "canceled"}

INQUIRIES = {"warning_needs_response", "warning_under_review", "warning_closed"}
CHARGEBACKS = {"needs_response", "under_review", "lost"}
"""The statuses of a dispute in which the bank has taken the money. An inquiry takes none."""
DISPUTE_STATUSES = INQUIRIES | CHARGEBACKS | {"won", "prevented"}

DISPUTE_FEE = 2_000
"""It is in a balance transaction's `fee` and `net`, but not in its `amount`."""

LIST_FIELDS = {
    *("limit", "starting_after", "payment_intent"),
    *(f"created[{each}]" for each in ("gt", "gte", "lt", "lte")),
}
LIST_MAX = 100


class Refusal(Exception):  # noqa: N818
    def __init__(self, status: int, code: str | None, message: str = "") -> None:
        error = {"type": "invalid_request_error", "code": code, "message": message}
        self.answer = status, {"error": error}


@dataclass
class Session:
    """A payment page."""

    id: str
    order: dict[str, str]
    status: str = "open"
    intent: str | None = None
    paid_s: int = 0

    @property
    def is_live(self) -> bool:
        return not self.id.startswith("cs_test_")


@dataclass
class Payment:
    id: str
    session: Session
    amount: int
    status: str = "requires_capture"
    received: int = 0
    refunds: list[dict] = field(default_factory=list)
    disputes: list[dict] = field(default_factory=list)
    balance: list[tuple[str, int]] = field(default_factory=list)
    """Its entries in the account's balance."""

    @property
    def kept(self) -> int:
        return sum(cents for _, cents in self.balance)


class Account:
    """A new account, which has Managed Payments on."""

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self.address = ""
        self.sessions: dict[str, Session] = {}
        self.payments: dict[str, Payment] = {}
        self.events: list[dict] = []
        """The completed sessions, newest first."""
        self.has_managed_payments = True
        self.is_activated = True
        self.authorisation_s = 7 * DAY_S
        self.refund_status = "succeeded"
        """The status of the next refunds."""
        self.exchange_rate: float | None = None
        """Set this for an account whose balance is in dollars."""
        self._serials = itertools.count()
        self._order: dict[str, int] = {}
        """The order in which refunds and disputes were created, also within one second."""

    # What visitors, banks and the owner do.

    def authorise(self, session: Session, name: str = "") -> Payment:
        assert session.order["payment_intent_data[capture_method]"] == "manual"
        session.status, session.paid_s = "complete", int(self._now_s())
        session.intent = name or f"pi_{secrets.token_hex(8)}"
        amount = int(session.order[f"{ITEM}[unit_amount]"])
        self.payments[session.intent] = Payment(session.intent, session, amount)

        shown = {"id": session.id, "metadata": _metadata(session.order)}
        event = {"id": f"evt_{session.id}", "created": session.paid_s, "data": {"object": shown}}
        self.events.insert(0, event)
        return self.payments[session.intent]

    def capture(self, payment: Payment, cents: int, version: str = VERSIONS[-1]) -> None:
        self._require_authorised(payment)
        if not MINIMUM <= cents <= payment.amount:
            raise Refusal(400, "amount_too_small" if cents < MINIMUM else "amount_too_large")
        payment.status, payment.received = "succeeded", cents
        payment.balance.append(("charge", payment.amount if version == OLD_VERSION else cents))
        if payment.kept > cents:
            self._add_refund(payment, payment.amount - cents, {"status": "succeeded"})

    def cancel(self, payment: Payment) -> None:
        self._require_authorised(payment)
        payment.status = "canceled"

    def refund(self, payment: Payment, cents: int, **more: object) -> dict:
        """Refund as the dashboard does, which asks for a reason."""
        if not all(each["is_charge_refundable"] for each in payment.disputes):
            raise Refusal(400, "charge_disputed")
        if payment.status != "succeeded":
            raise Refusal(400, "payment_intent_unexpected_state")
        if payment.kept <= 0:
            raise Refusal(400, "charge_already_refunded")
        if not 0 < cents <= payment.kept:
            raise Refusal(400, None, "The amount is more than is left to refund.")
        usual = {"status": self.refund_status, "reason": "requested_by_customer"}
        return self._add_refund(payment, cents, usual | more)

    def fail_refund(self, payment: Payment, refund: dict, status: str = "failed") -> None:
        """Let the visitor's bank send a refund back."""
        assert refund["status"] not in UNPAID_REFUNDS
        refund["status"] = status
        payment.balance.append(("refund_failure", refund["amount"]))

    def dispute(
        self, payment: Payment, cents: int = 0, status: str = "needs_response", **more: bool
    ) -> dict:
        """Open a dispute; see `close_dispute` for `more`."""
        dispute = self._new_object("du", payment, cents or payment.kept)
        payment.disputes.append(dispute | {"balance_transactions": []})
        self.close_dispute(payment, status, **more)
        return payment.disputes[-1]

    def close_dispute(self, payment: Payment, status: str, *, has_left: bool | None = None) -> None:
        """Change the status of the latest dispute.

        Args:
            has_left: Whether its money is gone afterwards; by default, the status says that.
        """
        assert status in DISPUTE_STATUSES
        dispute = payment.disputes[-1]
        if has_left is None:
            has_left = status in CHARGEBACKS | {"prevented"}
        dispute |= {"status": status, "is_charge_refundable": status not in CHARGEBACKS}

        moves = dispute["balance_transactions"]
        if has_left == (len(moves) == 1):
            return
        assert len(moves) < 2, "a dispute has at most two balance transactions"
        self._move_disputed(payment, -dispute["amount"] if has_left else dispute["amount"])

    def win_partly(self, payment: Payment, cents: int) -> None:
        """Return a part of the latest dispute, whose status stays `lost`."""
        self._move_disputed(payment, cents)

    def _move_disputed(self, payment: Payment, cents: int) -> None:
        dispute, has_left = payment.disputes[-1], cents < 0
        moves = dispute["balance_transactions"]
        category = "dispute" if has_left else "dispute_reversal"
        payment.balance.append((category, cents))
        amount, fee = round(cents * (self.exchange_rate or 1)), DISPUTE_FEE if has_left else 0
        move = {"id": f"txn_{secrets.token_hex(8)}", "amount": amount, "fee": fee}
        move |= {"net": amount - fee, "type": "adjustment", "reporting_category": category}
        currency = "usd" if self.exchange_rate else dispute["currency"]
        moves.append(move | {"currency": currency, "exchange_rate": self.exchange_rate})

    def _add_refund(self, payment: Payment, cents: int, more: dict) -> dict:
        assert more["status"] in REFUND_STATUSES
        payment.refunds.append(self._new_object("re", payment, cents) | {"reason": None} | more)
        if more["status"] not in UNPAID_REFUNDS:
            payment.balance.append(("refund", -cents))
        return payment.refunds[-1]

    def _new_object(self, prefix: str, payment: Payment, cents: int) -> dict:
        name = f"{prefix}_{secrets.token_hex(8)}"
        self._order[name] = next(self._serials)
        return {
            "id": name,
            "amount": cents,
            "currency": payment.session.order[f"{ITEM}[currency]"],
            "created": int(self._now_s()),
            "charge": f"ch_{payment.id[3:]}",
            "payment_intent": payment.id,
            "metadata": {},
        }

    def _require_authorised(self, payment: Payment) -> None:
        if self._status(payment) != "requires_capture":
            raise Refusal(400, "payment_intent_unexpected_state")

    def _status(self, payment: Payment) -> str:
        is_over = self._now_s() > payment.session.paid_s + self.authorisation_s
        if payment.status == "requires_capture" and is_over:
            payment.status = "canceled"
        return payment.status

    # The API.

    def answer(self, request: str, fields: dict[str, str], *, version: str, is_live: bool) -> dict:
        """Answer a request such as `GET refunds`, or raise its `Refusal`."""
        if version not in VERSIONS:
            raise Refusal(400, None, f"There is no API version {version}.")

        def find(name: str, objects: dict, status: int = 404) -> Session | Payment:
            found = objects.get(name)
            if found is None or getattr(found, "session", found).is_live != is_live:
                raise Refusal(status, "resource_missing", f"This mode has no object {name}.")
            return found

        match re.split("[ /]", request.replace("checkout/", "")):
            case ["GET", "sessions" | "payment_intents"] if set(fields) == {"limit"}:
                return _page([], fields)
            case ["GET", "payment_intents"]:
                payments = [it for it in self.payments.values() if it.session.is_live == is_live]
                return self._list([self._intent(it, is_expanded=False) for it in payments], fields)
            case ["GET", "events"]:
                return self._list_events(fields)
            case ["POST", "sessions"]:
                return self._create_session(fields, version, is_live=is_live)
            case ["GET", "sessions", name]:
                return self._session(find(name, self.sessions))
            case ["POST", "sessions", name, "expire"]:
                return self._expire(find(name, self.sessions))
            case ["GET", "refunds" | "disputes" as kind]:
                payments = [it for it in self.payments.values() if it.session.is_live == is_live]
                if "payment_intent" in fields:
                    payments = [find(fields["payment_intent"], self.payments, 400)]
                return self._list([each for it in payments for each in getattr(it, kind)], fields)
            case ["POST", "refunds"]:
                payment = find(fields["payment_intent"], self.payments, 400)
                more = {"metadata": _metadata(fields), "reason": None}
                return self.refund(payment, int(fields["amount"]), **more)
            case ["GET", "payment_intents", name]:
                payment = find(name, self.payments)
            case ["POST", "payment_intents", name, "capture"]:
                payment = find(name, self.payments)
                self.capture(payment, int(fields["amount_to_capture"]), version)
            case ["POST", "payment_intents", name, "cancel"]:
                self.cancel(payment := find(name, self.payments))
            case _:
                raise Refusal(404, "resource_missing")
        return self._intent(payment, is_expanded=fields.get("expand[]") == "latest_charge")

    def _create_session(self, order: dict[str, str], version: str, *, is_live: bool) -> dict:
        if order.keys() - SESSION_FIELDS:
            raise Refusal(400, "parameter_unknown")
        if "" in order.values():
            raise Refusal(400, "parameter_invalid_empty")
        if self.has_managed_payments and order.get("managed_payments[enabled]") != "false":
            raise Refusal(400, None, f"Managed Payments does not take this request in {version}.")
        if is_live and not self.is_activated:
            raise Refusal(400, "testmode_charges_only", "This account cannot make live charges.")
        if not PAGE_MIN_S <= int(order["expires_at"]) - self._now_s() <= DAY_S:
            raise Refusal(400, "parameter_invalid_integer")
        if int(order[f"{ITEM}[unit_amount]"]) < MINIMUM:
            raise Refusal(400, "amount_too_small")
        session = Session(f"cs_{'live' if is_live else 'test'}_{secrets.token_hex(8)}", order)
        self.sessions[session.id] = session
        return self._session(session)

    def _expire(self, session: Session) -> dict:
        if self._session(session)["status"] != "open":
            raise Refusal(400, None, "Only an open session can be expired.")
        session.status = "expired"
        return self._session(session)

    def _session(self, session: Session) -> dict:
        if session.status == "open" and self._now_s() > int(session.order["expires_at"]):
            session.status = "expired"
        shown = {"id": session.id, "status": session.status, "payment_intent": session.intent}
        url = f"{self.address}/pay/{session.id}" if session.status == "open" else None
        return shown | {"url": url, "livemode": session.is_live}

    def _intent(self, payment: Payment, *, is_expanded: bool) -> dict:
        paid_s = payment.session.paid_s
        card = {"brand": "visa", "last4": "4242", "capture_before": paid_s + self.authorisation_s}
        refunds = (each for each in payment.refunds if each["status"] not in UNPAID_REFUNDS)
        charge = {
            "id": f"ch_{payment.id[3:]}",
            "created": paid_s,
            "amount_captured": payment.received,
            "amount_refunded": sum(each["amount"] for each in refunds),
            "disputed": bool(payment.disputes),
            "payment_method_details": {"type": "card", "card": card},
        }
        return {
            "id": payment.id,
            "status": self._status(payment),
            "amount": payment.amount,
            "amount_received": payment.received,
            "created": paid_s,
            "description": payment.session.order.get("payment_intent_data[description]"),
            "livemode": payment.session.is_live,
            "latest_charge": charge if is_expanded else charge["id"],
        }

    def _list(self, found: list[dict], fields: dict[str, str]) -> dict:
        """Return a page of refunds or disputes, newest first."""
        if fields.keys() - LIST_FIELDS:
            raise Refusal(400, "parameter_unknown")
        for name in ("gt", "gte", "lt", "lte"):
            if (bound := fields.get(f"created[{name}]")) is not None:
                holds = getattr(operator, name.replace("te", "e"))
                found = [each for each in found if holds(each["created"], _whole(bound))]
        found = sorted(found, key=lambda each: (each["created"], self._order.get(each["id"], 0)))
        return _page(found[::-1], fields)

    def _list_events(self, fields: dict[str, str]) -> dict:
        assert fields["type"] == "checkout.session.completed"
        since_s = int(fields["created[gte]"])
        return _page([each for each in self.events if each["created"] >= since_s], fields)


def _metadata(fields: dict[str, str]) -> dict[str, str]:
    marks = (re.fullmatch(r"metadata\[(\w+)]", each) for each in fields)
    return {each[1]: fields[each[0]] for each in marks if each}


def _whole(text: str) -> int:
    if not text.isdecimal():
        raise Refusal(400, "parameter_invalid_integer")
    return int(text)


def _page(found: list[dict], fields: dict[str, str]) -> dict:
    ids = [each["id"] for each in found]
    if "starting_after" in fields:
        if fields["starting_after"] not in ids:
            raise Refusal(400, "resource_missing")
        found = found[ids.index(fields["starting_after"]) + 1 :]
    if not 1 <= (limit := _whole(fields.get("limit", "10"))) <= LIST_MAX:
        raise Refusal(400, "parameter_invalid_integer")
    return {"object": "list", "data": found[:limit], "has_more": len(found) > limit}
