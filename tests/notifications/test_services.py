"""Each service gets an alert and its end, as text, and no address is revealed."""

import io
import json
import logging
import re
import subprocess
import sys
import threading

import pytest

from tangleway.alerts.alert import Alert, Level
from tangleway.supervision import delivery
from tangleway.supervision.delivery import (
    address_failure,
    deliver,
    needs_missing_extra,
    send_test_notification,
)
from tangleway.supervision.notification_text import Reported, message_about
from tests.notifications.receivers import (
    DISCORD,
    GOTIFY,
    SECRET,
    SLACK,
    TEAMS,
    TELEGRAM,
    chat_services,
    mail_server,
    ntfy_server,
)
from tests.support.processes.servers import free_port

CHATS = {
    "Slack": SLACK,
    "Slack by scheme": f"slack://T0001/B0001/{SECRET}",
    "Slack with blocks": f"{SLACK}?blocks=yes",
    "Discord": DISCORD,
    "Discord with embeds": f"{DISCORD}?format=markdown",
    "Discord's test app": DISCORD.replace("//", "//canary."),
    "Discord with a version": DISCORD.replace("/api/", "/api/v10/"),
    "Teams": TEAMS,
    "Telegram": TELEGRAM,
    "Gotify": GOTIFY,
}

FAULT = Alert(about="2", problem="Fehlerstrom ausgelöst: call an electrician")
PRICES = Alert(about="prices", problem="the feed is late: check it", level=Level.WARN)
MARKUP = "@everyone <!channel> <@7> <at>Al</at> [a](b) *c* <b>\r\nBcc: x@example.org"


def send(address, *alerts, is_end=False):
    reported = [Reported(each) for each in alerts]
    message = message_about(reported, sender="mill", is_end=is_end, outlets=["2"])
    assert deliver(address, message, now_us=lambda: 0) is None


def text_of(payload):
    return json.dumps(payload, ensure_ascii=False)


@pytest.fixture
def shown():
    with chat_services() as payloads:
        yield payloads


@pytest.fixture
def ntfy(server_program, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{sys.prefix}/ntfy/bin", prepend=":")  # `.ci/run` puts it there.
    with ntfy_server(server_program("ntfy"), tmp_path) as server:
        yield server


@pytest.fixture
def without_extra(monkeypatch):
    monkeypatch.setitem(sys.modules, "apprise", None)
    monkeypatch.delitem(sys.modules, "tangleway.supervision.apprise_services", raising=False)
    monkeypatch.delattr("tangleway.supervision.apprise_services", raising=False)


@pytest.mark.parametrize("address", ["http://{}/topic", "ntfy://{}/topic?mode=private"])
def test_real_ntfy_rings_only_for_an_urgent_alert(address, ntfy):
    place, messages = ntfy
    address = address.format(place)
    send(address, PRICES, FAULT)
    send(address, PRICES)
    send(address, FAULT, is_end=True)
    send(f"{address}{'&' if '?' in address else '?'}priority=max", PRICES)
    received = messages("topic")

    assert [(each["title"], each["priority"]) for each in received] == [
        ("mill: outlet 2: Fehlerstrom ausgelöst (and 1 more)", 4),
        ("mill: prices: the feed is late", 2),
        ("mill: ended: outlet 2: Fehlerstrom ausgelöst", 2),
        ("mill: prices: the feed is late", 5),
    ]
    assert received[0]["message"] == f"outlet {FAULT.text}\n{PRICES.text}"
    assert received[2]["message"] == f"Ended: outlet {FAULT.text}"


def test_mail_server_gets_an_alert_and_its_end_as_plain_text():
    with mail_server() as (address, mails):
        send(address, FAULT)
        send(address, FAULT, is_end=True)

    assert [(each["Subject"], each.get_content().strip()) for each in mails] == [
        ("mill: outlet 2: Fehlerstrom ausgelöst", f"outlet {FAULT.text}"),
        ("mill: ended: outlet 2: Fehlerstrom ausgelöst", f"Ended: outlet {FAULT.text}"),
    ]


@pytest.mark.parametrize("text", [MARKUP, "=?UTF-8?Q?=0D=0ABcc=3A_x?="])
def test_text_of_a_station_adds_nothing_to_a_mail(text):
    with mail_server() as (address, mails):
        send(address, FAULT)
        send(address, Alert(about="2", problem=text))

    usual, mail = mails
    assert (mail.keys(), mail.recipients) == (usual.keys(), ["owner@example.org"])
    assert mail.get_content_type() == "text/plain"
    assert mail["Subject"].isprintable()
    assert text.replace("\r\n", "  ") in mail.get_content()


@pytest.mark.parametrize("chat", CHATS)
def test_chat_shows_an_alert_and_its_end(chat, shown):
    send(CHATS[chat], FAULT)
    send(CHATS[chat], FAULT, is_end=True)

    alert, end = map(text_of, shown)
    assert "mill: outlet 2: Fehlerstrom ausgelöst" in alert
    assert f"outlet {FAULT.text}" in alert
    assert f"Ended: outlet {FAULT.text}" in end


@pytest.mark.parametrize("signs", ["*_~", "&<>@"])
@pytest.mark.parametrize("chat", CHATS)
def test_many_alerts_fit_into_one_message_that_counts_the_rest(chat, signs, shown):
    send(CHATS[chat], *(Alert(about=f"g{it}", problem=f"{signs} {it}" * 19) for it in range(300)))

    (payload,) = shown
    assert re.search(r"and \d+ more: see tangleway status", text_of(payload))


@pytest.mark.parametrize(
    "address", [SLACK, f"https://hooks.slack.com/triggers/T1/1/{SECRET}", DISCORD, TEAMS, TELEGRAM]
)
def test_text_of_a_station_mentions_nobody_and_is_no_markup(address, shown):
    send(address, Alert(about="2", problem=MARKUP))

    (payload,) = shown
    text = text_of(payload).replace('"<b>mill', "").replace("</b>\\r\\n", "")  # Telegram's title
    assert "everyone" in text
    assert not re.search(r"@\w|(?<!\\)<|mentioned", text)
    if address in {DISCORD, TEAMS}:
        assert not re.search(r"(?<!\\)(\[a|\*)", text)
    if address == DISCORD:
        assert payload["allowed_mentions"] == {"parse": [], "users": [], "roles": []}


@pytest.mark.parametrize(
    ("address", "key", "values"),
    [(GOTIFY, "priority", [8, 3]), (TELEGRAM, "disable_notification", [False, True])],
)
def test_priority_follows_the_severity(address, key, values, shown):
    send(address, FAULT)
    send(address, PRICES)

    assert [each[key] for each in shown] == values


@pytest.mark.parametrize("chat", ["Slack", "Discord", "Telegram", "Gotify"])
def test_refusal_names_its_status_and_no_log_has_the_address(chat, shown, caplog, monkeypatch):
    caplog.set_level(logging.DEBUG)
    log = io.StringIO()  # Unlike `caplog`, the product's log gets only what reaches the root.
    monkeypatch.setattr(logging.root, "handlers", [logging.StreamHandler(log)])
    address = CHATS[chat].replace(SECRET, "wr0ngT0ken")

    assert send_test_notification(address, "mill") == "HTTP status 404"
    assert "T0ken" not in log.getvalue()


def test_unreachable_mail_server_is_named_without_the_login():
    address = f"mailto://al:{SECRET}@127.0.0.1:{free_port()}?smtp=127.0.0.1&from=al@example.org"

    assert send_test_notification(address, "mill") == "no connection to E-Mail"


def test_service_that_never_answers_fails_in_time(monkeypatch):
    is_over = threading.Event()
    monkeypatch.setattr(delivery, "APPRISE_TIMEOUT_S", 0.01)
    monkeypatch.setattr(delivery, "_by_apprise", lambda *_: is_over.wait())

    assert send_test_notification(TELEGRAM, "mill") == "no answer within 0.01 s"
    is_over.set()


@pytest.mark.parametrize("address", ["htps://ntfy.example/topic", "tgram://no-token"])
def test_address_that_apprise_does_not_understand_fails_without_a_request(address, shown):
    assert address_failure(address).reason == "Apprise does not understand the address"
    assert send_test_notification(address, "mill") == "Apprise does not understand the address"


def test_without_the_extra_a_pasted_webhook_gets_plain_text(shown, without_extra):
    assert all(map(needs_missing_extra, CHATS.values()))
    assert not any(map(needs_missing_extra, ["", "https://ntfy.example/a", f"{DISCORD}/slack"]))
    assert send_test_notification(SLACK, "mill") == "HTTP status 400"
    assert send_test_notification(TELEGRAM, "mill") == "the extra notify is not installed"


def test_plain_web_address_does_not_load_apprise():
    code = (
        "import sys; from tangleway.supervision.delivery import *\n"
        f"address = 'http://127.0.0.1:{free_port()}/topic'\n"
        "assert not needs_missing_extra(address) and not address_failure(address)\n"
        "assert 'refused' in send_test_notification(address, 'mill')\n"
        "assert 'apprise' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", code], check=True)
