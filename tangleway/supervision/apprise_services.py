"""Sends a notification with Apprise, so that its text stays text in each service.

Alerts quote stations and members. Apprise escapes the body for most services, but not for Discord,
not every title, and no `@name`.
"""

import html
import logging
import re

from apprise import Apprise, AppriseAsset, NotifyBase, NotifyFormat, NotifyType

from tangleway.supervision.notification_text import Message

# Their lines quote addresses and the answers of services.
logging.getLogger("apprise").propagate = False
logging.getLogger("urllib3").setLevel(logging.ERROR)

DISCORD = "NotifyDiscord"
SLACK = "NotifySlack"
TEAMS = "NotifyWorkflows"
TELEGRAM = "NotifyTelegram"

PRIORITIES: dict[str, tuple[object, object]] = {
    "NotifyGotify": (3, 8),
    "NotifyNtfy": ("low", "high"),
}
"""The usual and the urgent priority, by the name of a service's class."""

WITHOUT_MENTIONS = frozenset({"NotifyEmail", *PRIORITIES})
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


def service_at(address: str) -> NotifyBase | None:
    """Return the service for an address; None if Apprise does not understand it."""
    asset = AppriseAsset(
        app_id="Tangleway",
        app_desc="Tangleway",
        app_url="",
        image_url_mask="",  # A reader's app would fetch Apprise's pictures from the web.
        image_url_logo="",
        async_mode=False,
    )
    return Apprise.instantiate(DISCORD_API.sub("https://discord.com/api/", address), asset=asset)


def send(service: NotifyBase, message: Message, *, sets_priority: bool) -> tuple[str, bool] | None:
    """Send a message. If that fails, return the reason, and whether the service has refused it."""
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
    with Apprise(service).notify(
        body,
        title,
        notify_type=NotifyType.SUCCESS if message.is_end else kind,
        body_format=NotifyFormat.TEXT,
        log_level=logging.WARNING,
    ) as result:
        if result:
            return None
        log = " ".join(each.message for each in result.logs())

    # The log may quote a part of the address, so only these facts are taken from it.
    if status := HTTP_STATUS.search(log):
        return f"HTTP status {status[1]}", True
    if "connection error" in log.lower():
        return f"no connection to {service.service_name}, or a wrong login", False
    return f"{service.service_name} has not accepted it", True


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
