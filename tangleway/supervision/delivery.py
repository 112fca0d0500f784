"""Delivers a notification to the address in the setting `notify`.

A web address gets plain text, with the headers that ntfy reads. The library Apprise serves its own
addresses, such as `mailto://…`, and the webhooks of Slack, Discord and Teams.

The address is a secret: whoever knows it can read the alerts. So no result quotes it.
"""

import base64
import re
import time
from collections.abc import Callable
from http.client import HTTPException
from importlib.util import find_spec
from urllib.parse import parse_qs

from ledger_core.errors import InputError
from tangleway.basics.daemon_executor import DaemonExecutor
from tangleway.basics.extra_libraries import broken_library
from tangleway.basics.http_requests import HttpRequester, reason_of, split_login
from tangleway.supervision.delivery_failure import Failure
from tangleway.supervision.notification_text import Message

EXTRA = "notify"
"""The extra that installs Apprise."""

BODY_SIZE_MAX = 4_000
"""Maximum size of plain text: ntfy turns more than 4,096 bytes into an attachment. [bytes]"""

APPRISE_TIMEOUT_S = 60.0
"""How long to wait for Apprise. It waits as long as a service asks it to, and then tries again by
itself, so its attempt may outlast this. [real s]"""

WEBHOOK = re.compile(
    r"https?://(hooks\.slack(-gov)?\.com/(services|workflows|triggers)/"
    r"|((canary|ptb)\.)?discord(app)?\.com/api/(v\d+/)?webhooks/\d+/[\w-]+/?(\?|$)"
    r"|[\w.-]+\.(logic\.azure|powerplatform|appsplatform)\.[\w.:-]+/(.*/)?workflows/)",
    re.IGNORECASE,
)
"""Matches the webhooks of Slack, Discord and Teams, so that no other web address loads Apprise."""

NTFY_PRIORITY_KEYS = frozenset({"x-priority", "priority", "prio", "p"})
"""The parameters with which an address sets the priority. A header would override them."""

UNKNOWN_ADDRESS = "Apprise does not understand the address"


def needs_missing_extra(address: str) -> bool:
    """Return whether an address needs the extra `notify`, and that is not installed."""
    return _is_for_apprise(address) and find_spec("apprise") is None


def send_test_notification(address: str, sender: str) -> str:
    """Send a test, and return why it has failed; empty if the service has accepted it.

    This blocks until the service answers. A pasted webhook may accept the test and drop it, so ask
    `needs_missing_extra` first.

    Args:
        sender: The name of the site or car.
    """
    message = Message(f"{sender}: test", [f"This is a test. Alerts of {sender} will arrive here."])
    failure = deliver(address, message, now_us=_system_time_us)
    return failure.reason if failure else ""


def deliver(address: str, message: Message, *, now_us: Callable[[], int]) -> Failure | None:
    """Send a notification; return None if it was accepted. This blocks, so use a thread."""
    if not _is_for_apprise(address):
        return _post_text(address, message, now_us)
    sending = DaemonExecutor().submit(_by_apprise_or_as_text, address, message, now_us)
    try:
        return sending.result(APPRISE_TIMEOUT_S)
    except TimeoutError:
        return Failure(f"no answer within {APPRISE_TIMEOUT_S:g} s", late_result=sending)


def address_failure(address: str) -> Failure | None:
    """Return why nothing can ever be sent to an address, without sending. This may load Apprise."""
    if _is_web_address(address) or needs_missing_extra(address):
        return None
    try:
        return _by_apprise(address, None, _system_time_us)
    except _UnusableError as error:
        return Failure(str(error))


class _UnusableError(Exception):
    """Apprise is missing, or does not understand an address."""


def _is_web_address(address: str) -> bool:
    return address.lower().startswith(("http://", "https://"))


def _is_for_apprise(address: str) -> bool:
    return bool(WEBHOOK.match(address) if _is_web_address(address) else address)


def _system_time_us() -> int:
    return time.time_ns() // 1_000


def _by_apprise_or_as_text(
    address: str, message: Message, now_us: Callable[[], int]
) -> Failure | None:
    try:
        return _by_apprise(address, message, now_us)
    except _UnusableError as error:
        if not _is_web_address(address):
            return Failure(str(error))
    return _post_text(address, message, now_us)


def _by_apprise(address: str, message: Message | None, now_us: Callable[[], int]) -> Failure | None:
    """Send a message; without one, only check the address."""
    try:
        from tangleway.supervision import apprise_services
    except ImportError as error:
        reason = broken_library(error, EXTRA) or f"the extra {EXTRA} is not installed"
        raise _UnusableError(reason) from None

    sets_priority = not _has_priority(address)
    failure = None
    try:
        service = apprise_services.service_at(address)
        if service is not None and message is not None:
            failure = apprise_services.send(
                service, message, sets_priority=sets_priority, now_us=now_us
            )
    except InputError as error:
        return Failure(str(error))
    except Exception as error:  # noqa: BLE001 (its text may quote the address)
        return Failure(f"Apprise has failed with {type(error).__name__}")
    if service is None:
        raise _UnusableError(UNKNOWN_ADDRESS)
    return failure


def _has_priority(address: str) -> bool:
    return not NTFY_PRIORITY_KEYS.isdisjoint(parse_qs(address.partition("?")[2].lower()))


def _post_text(address: str, message: Message, now_us: Callable[[], int]) -> Failure | None:
    headers = {
        "Content-Type": "text/plain; charset=utf-8",
        "Title": _header_text(message.title),
        "Tags": "white_check_mark" if message.is_end else "warning",
    }
    if not _has_priority(address):
        headers["Priority"] = "high" if message.is_urgent else "low"
    body = message.body(BODY_SIZE_MAX, lambda text: len(text.encode())).encode()
    try:
        url, login = split_login(address)
        answer = HttpRequester(now_us).request(url, headers=headers | login, body=body)
    except (OSError, HTTPException, ValueError) as error:
        return Failure(reason_of(error))
    if answer.is_success:
        return None
    return Failure(f"HTTP status {answer.status}", True, answer.retry_after_s)


def _header_text(text: str) -> str:
    """Encode a text by RFC 2047, unless a receiver would read it unchanged."""
    if text.isascii() and "=?" not in text:
        return text
    return f"=?UTF-8?B?{base64.b64encode(text.encode()).decode()}?="
