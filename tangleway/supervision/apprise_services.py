"""Sends a notification with Apprise, so that its text stays text in each service.

Alerts quote stations and members. Apprise escapes the body for most services, but not for Discord,
not every title, and no `@name`.
"""

import html
import logging
import re
from collections.abc import Callable, Sequence

from apprise import Apprise, AppriseAsset, NotifyBase, NotifyFormat, NotifyType

from tangleway.basics.http_requests import ANSWER_S, retry_after_s
from tangleway.supervision.apprise_answers import collect_retry_headers
from tangleway.supervision.delivery_failure import Failure
from tangleway.supervision.mail_addresses import with_escaped_user
from tangleway.supervision.notification_text import Message

# Their lines quote addresses and the answers of services.
logging.getLogger("apprise").propagate = False
logging.getLogger("apprise").setLevel(logging.DEBUG)  # Only that level names a refused login.
logging.getLogger("urllib3").setLevel(logging.ERROR)

DISCORD = "NotifyDiscord"
MAIL = "NotifyEmail"
SLACK = "NotifySlack"
TEAMS = "NotifyWorkflows"
TELEGRAM = "NotifyTelegram"

PRIORITIES: dict[str, tuple[object, object]] = {
    "NotifyGotify": (3, 8),
    "NotifyNtfy": ("low", "high"),
}
"""The usual and the urgent priority, by the name of a service's class."""

WITHOUT_MENTIONS = frozenset({MAIL, *PRIORITIES})
"""The services in which `@name` notifies nobody."""

DISCORD_API = re.compile(
    r"^https?://(canary\.|ptb\.)?discord(app)?\.com/api/(v\d+/)?", re.IGNORECASE
)
"""Matches the start of a webhook as Discord's apps copy it. Apprise knows only the usual form."""

MARKDOWN_SIGN = re.compile(r"[\\`*_~|<>\[\]#]")

BODY_SIZE_MAX = 3_000
"""Slack's limit for a block of text, and enough for a phone. [bytes]"""

BODY_SIZE_MIN = 200
"""Apprise itself cuts the text for services that take less, such as SMS. [bytes]"""

HTTP_STATUS = re.compile(r"error=(\d{3})\b")
"""Matches a refusal in Apprise's log."""

SMTP_STATUS = re.compile(r"Socket Exception: \((5\d\d),")
"""Matches a mail server's lasting refusal in Apprise's log."""

LOGIN_REFUSALS = frozenset({"530", "534", "535"})
"""The statuses with which a mail server refuses a login, or demands one (RFC 4954)."""

IMPLICIT_TLS_PORT = 465
"""On this port, a mail server expects TLS from the first byte (RFC 8314)."""


def service_at(address: str) -> NotifyBase | None:
    """Return the service for an address; None if Apprise does not understand it.

    Raises:
        InputError: Apprise would misread its login.
    """
    asset = AppriseAsset(
        app_id="Tangleway",
        app_desc="Tangleway",
        app_url="",
        image_url_mask="",  # A reader's app would fetch Apprise's pictures from the web.
        image_url_logo="",
        async_mode=False,
    )
    if DISCORD_API.match(address):
        address = DISCORD_API.sub("https://discord.com/api/", address)
        address = re.sub(r"(?<=[?&])thread_id=", "thread=", address)
    service = Apprise.instantiate(with_escaped_user(address), asset=asset)
    if service is None:
        return None

    service.socket_connect_timeout = max(service.socket_connect_timeout, ANSWER_S)
    service.socket_read_timeout = max(service.socket_read_timeout, ANSWER_S)
    is_implicit_tls = type(service).__name__ == MAIL and service.port == IMPLICIT_TLS_PORT
    if is_implicit_tls and not re.search(r"[?&]mode=", address):
        vars(service)["secure_mode"] = "ssl"
    return service


def send(
    service: NotifyBase, message: Message, *, sets_priority: bool, now_us: Callable[[], int]
) -> Failure | None:
    """Send a message; return None if all of its recipients have received it."""
    name = type(service).__name__
    if name in PRIORITIES and sets_priority:
        usual, urgent = PRIORITIES[name]
        vars(service)["priority"] = urgent if message.is_urgent else usual
    elif name == TELEGRAM and not message.is_urgent:
        vars(service)["silent"] = True
    elif name == DISCORD:
        vars(service)["parse"] = False  # Only the mentions in the address count.

    kind = NotifyType.FAILURE if message.is_urgent else NotifyType.WARNING
    title, body = _texts_for(service, message)
    reached: list[object] = []  # Apprise reports a failure if any one recipient is missing.
    vars(service)["mark_delivered"] = lambda recipient, *_, **__: reached.append(recipient)
    retry_headers = collect_retry_headers()
    with Apprise(service).notify(
        body,
        title,
        notify_type=NotifyType.SUCCESS if message.is_end else kind,
        body_format=NotifyFormat.TEXT,
        log_level=logging.DEBUG,
    ) as result:
        if result:
            return None
        log = list(result.logs())

    warnings = " ".join(each.message for each in log if each.level not in {"DEBUG", "INFO"})
    # A mail with a refused `cc` or `bcc` has reached the others, but is not marked as delivered.
    if reached or "SMTP recipient " in warnings:
        return Failure("one of the recipients does not accept it", is_partial=True)
    errors = [each.message for each in log if each.message.startswith("Socket Exception")]
    failure = _failure_in(warnings, errors, str(service.service_name))
    wait_s = max((retry_after_s(each, now_us()) for each in retry_headers), default=0)
    return failure._replace(retry_after_s=wait_s)


def _failure_in(warnings: str, errors: Sequence[str], service: str) -> Failure:
    """Return what Apprise's log says. It may quote the address, so only facts are taken from it."""
    for error in errors:
        if status := SMTP_STATUS.match(error):
            is_login = status[1] in LOGIN_REFUSALS
            reason = "the mail server refuses the login" if is_login else f"SMTP status {status[1]}"
            return Failure(reason, is_refusal=True)
        if "CERTIFICATE_VERIFY_FAILED" in error:
            return Failure(f"the certificate of {service} is not trusted")

    if status := HTTP_STATUS.search(warnings):
        return Failure(f"HTTP status {status[1]}", is_refusal=True)
    if "connection error" in warnings.lower():
        return Failure(f"no connection to {service}")
    return Failure(f"{service} has not accepted it", is_refusal=True)


def _texts_for(service: NotifyBase, message: Message) -> tuple[str, str]:
    """Return a title and a body that fit a service, and have neither markup nor mentions."""
    name = type(service).__name__
    title = message.title.replace("=?", "= ?")  # In a mail's subject, that starts encoded text.
    lines = list(message.lines)
    if name == SLACK:  # Its workflows get the title unescaped.
        title = title.replace("<", "(").replace(">", ")")
    if name in {DISCORD, TEAMS}:
        title = _escaped(title)
    if name == DISCORD and service.resolve_format(NotifyFormat.TEXT) is NotifyFormat.TEXT:
        lines = [_escaped(each) for each in lines]
    if name == TEAMS:  # It joins lines that have no empty one between them.
        lines = [f"{each}\n" for each in lines]
    if name not in WITHOUT_MENTIONS:
        title, *lines = (each.replace("@", "@\N{ZERO WIDTH SPACE}") for each in (title, *lines))

    room = max(BODY_SIZE_MIN, min(BODY_SIZE_MAX, service.body_maxlen - len(f"{title}\r\n")))
    return title, message._replace(lines=lines).body(room, _sent_size).strip()


def _sent_size(text: str) -> int:
    """Return a text's size after Apprise has escaped it, as it does for Slack. [bytes]"""
    return len(html.escape(text, quote=False).encode())


def _escaped(text: str) -> str:
    return MARKDOWN_SIGN.sub(r"\\\g<0>", text)
