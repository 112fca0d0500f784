"""A notification reaches each recipient once, and a refusing service is left in peace."""

import asyncio
import ssl
import threading
from concurrent.futures import Future
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import patch
from urllib.parse import urlsplit

import pytest
import structlog
from aiosmtpd.smtp import AuthResult
from requests.adapters import HTTPAdapter

from tangleway.alerts.alert import Alert
from tangleway.basics.http_requests import ANSWER_S
from tangleway.runtime.clock import ManualClock
from tangleway.supervision import apprise_services, delivery
from tangleway.supervision.delivery import address_failure, send_test_notification
from tangleway.supervision.delivery_failure import Failure
from tangleway.supervision.mail_addresses import SPELLING
from tangleway.supervision.notifier import Notifier, Recipient
from tests.integration.support.certificates import make_certificate
from tests.notifications.receivers import DISCORD, GOTIFY, chat_services, mail_server

# aiosmtpd warns about its own attribute, and about a login without STARTTLS.
pytestmark = pytest.mark.filterwarnings("ignore:Session.login_data", "ignore:Requiring AUTH")

ALERT = Alert(about="kiosk", problem="it is down: start it")
PEOPLE = "from=mill@example.org&to=owner@example.org"


async def play(address, minutes):
    """Let an alert last for ten minutes; return the notifier."""
    clock = ManualClock()
    recipient = Recipient("mill", address, 120)
    notifier = Notifier(recipient, clock=clock, log=structlog.get_logger(), save=lambda _: None)
    for at_s in range(0, minutes * 60, 15):
        await notifier.update([ALERT] if at_s < 600 else [])
        await clock.advance(15)
    return notifier


def kinds_of(notifier):
    return [each.kind for _, each in notifier.faults.problems()]


@contextmanager
def server_with_login(**options):
    """Yield a mail server's port, its mails, and the logins that it has seen."""
    logins = []

    def check(_server, _session, _envelope, _mechanism, login):
        logins.append((login.login.decode(), login.password.decode()))
        return AuthResult(success=login.password == b"r@ght", handled=False)

    with mail_server(authenticator=check, auth_require_tls=False, **options) as (address, mails):
        yield urlsplit(address).port, mails, logins


@pytest.fixture
def tls(tmp_path, monkeypatch):
    certificate, key = make_certificate(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context


@pytest.mark.alerts("recipient-refused")
@pytest.mark.cures("recipient-refused")
@pytest.mark.parametrize("colleague", [",gone@example.org", "&cc=gone@example.org"])
async def test_dead_mailbox_raises_a_warning_and_repeats_no_mail(colleague):
    with mail_server() as (address, mails):
        notifier = await play(address + colleague, 60)
        assert ["ended:" in each["Subject"] for each in mails] == [False, True]
        assert (kinds_of(notifier), notifier.is_failing) == (["recipient-refused"], False)

        assert kinds_of(await play(address, 15)) == []


async def test_mail_that_no_recipient_accepts_is_a_failure():
    with mail_server() as (address, _):
        assert (await play(address.replace("owner@", "gone@"), 5)).is_failing


async def test_wrong_password_is_a_refusal_and_is_rarely_retried():
    with server_with_login() as (port, _, logins):
        notifier = await play(f"mailto://al:old@127.0.0.1:{port}?{PEOPLE}", 120)

    assert "refuses the login" in notifier.faults["notify"]
    assert len(logins) <= 2 * 10  # Each attempt tries two mechanisms.


@pytest.mark.parametrize("scheme", ["http", "gotify"])
async def test_service_is_not_asked_again_before_its_retry_after(scheme):
    requests = []

    class Busy(BaseHTTPRequestHandler):
        def do_POST(self):
            requests.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(429)
            self.send_header("Retry-After", "3600")
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Busy) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            await play(f"{scheme}://127.0.0.1:{server.server_port}/topic", 65)
        finally:
            server.shutdown()
    assert len(requests) == 2


class SlowService:
    """Stands for a plugin of Apprise that waits, and a notifier whose time limit it outlasts."""

    def __init__(self):
        self.clock = ManualClock()
        self.attempts = []
        self.notifier = Notifier(
            Recipient("mill", DISCORD, 120),
            clock=self.clock,
            log=structlog.get_logger(),
            save=lambda _: None,
        )

    def deliver(self, _address, message, **_):
        self.attempts.append((message.is_end, result := Future()))
        return Failure("no answer within 60 s", late_result=result)

    async def play(self, alerts, minutes):
        with patch("tangleway.supervision.notifier.deliver", self.deliver):
            for _ in range(minutes):
                await self.notifier.update(alerts)
                await self.clock.advance(60)
        return [is_end for is_end, _ in self.attempts]

    def finish(self, failure=None):
        self.attempts[-1][1].set_result(failure)


async def test_late_success_counts_for_an_alert_and_for_its_end():
    service = SlowService()
    assert await service.play([ALERT], 20) == [False]
    assert service.notifier.is_failing
    service.finish()
    assert await service.play([ALERT], 20) == [False]
    assert not service.notifier.is_failing

    assert await service.play([], 20) == [False, True]
    service.finish()
    assert await service.play([], 20) == [False, True]


async def test_alert_that_returns_while_its_end_is_on_the_way_is_sent_again():
    service = SlowService()
    await service.play([ALERT], 5)
    service.finish()
    await service.play([], 10)
    assert await service.play([ALERT], 5) == [False, True]
    service.finish()
    assert await service.play([ALERT], 5) == [False, True, False]


async def test_late_failure_is_retried_and_an_attempt_that_hangs_is_given_up_after_a_day():
    service = SlowService()
    await service.play([ALERT], 5)
    service.finish(Failure("HTTP status 500", is_refusal=True))
    assert await service.play([ALERT], 5) == [False] * 2
    await service.clock.advance(86_400)
    assert await service.play([ALERT], 5) == [False] * 3


async def test_alert_arrives_once_after_discords_rate_limit(monkeypatch):
    statuses = []
    may_answer = threading.Event()

    class Discord(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            statuses.append(204 if statuses else 429)
            if len(statuses) > 1:  # The plugin's own retry outlasts the time limit.
                may_answer.wait()
            self.send_response(statuses[-1])
            self.send_header("Retry-After", "1")
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_):
            pass

    def to_stand_in(adapter, request, send=HTTPAdapter.send, **options):
        request.url = f"http://127.0.0.1:{server.server_port}/"
        return send(adapter, request, **options | {"proxies": {}})

    monkeypatch.setattr(HTTPAdapter, "send", to_stand_in)
    monkeypatch.setattr(delivery, "APPRISE_TIMEOUT_S", 0.01)
    with ThreadingHTTPServer(("127.0.0.1", 0), Discord) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            notifier = await play(DISCORD, 9)
            may_answer.set()
            await asyncio.wrap_future(notifier._late.result)
            await notifier.update([ALERT])
        finally:
            may_answer.set()
            server.shutdown()
    assert (statuses, kinds_of(notifier)) == ([429, 204], [])
    assert notifier.has_posted(ALERT)


def request_to(address):
    """Return the address and the time limits of the request that a chat service gets."""
    with chat_services():
        send = HTTPAdapter.send
        with patch.object(HTTPAdapter, "send", autospec=True, side_effect=send) as spy:
            assert send_test_notification(address, "mill") == ""
    return spy.call_args.args[1].url, spy.call_args.kwargs["timeout"]


def test_apprise_waits_as_long_as_our_own_requests():
    assert request_to(GOTIFY)[1] == (ANSWER_S, ANSWER_S)


def test_discord_gets_the_thread_of_a_copied_webhook():
    assert request_to(f"{DISCORD}?thread_id=77")[0].endswith("thread_id=77")


def test_login_may_be_a_mail_address(tls):
    with server_with_login(tls_context=tls) as (port, mails, logins):
        address = f"mailtos://mill@example.org:r%40ght@127.0.0.1:{port}?{PEOPLE}"
        assert send_test_notification(address, "mill") == ""
    assert (len(mails), logins) == (1, [("mill@example.org", "r@ght")])


def test_login_is_the_sender_unless_the_address_names_one():
    with server_with_login() as (port, mails, _):
        address = f"mailto://mill+1@example.org:r%40ght@127.0.0.1:{port}?to=owner@example.org"
        assert send_test_notification(address, "mill") == ""
    assert mails[0]["From"].addresses[0].addr_spec == "mill+1@example.org"


def test_server_without_tls_gets_no_password():
    with server_with_login() as (port, _, logins):
        assert send_test_notification(f"mailtos://al:x@127.0.0.1:{port}?{PEOPLE}", "mill")
    assert logins == []


def test_password_that_begins_like_a_port_is_refused():
    assert address_failure("mailto://mill@127.0.0.2:12/b@127.0.0.1").reason == SPELLING


def test_port_465_has_tls_from_the_first_byte(tls, monkeypatch):
    assert (
        apprise_services.service_at(f"mailtos://al:x@127.0.0.1:465?{PEOPLE}").secure_mode == "ssl"
    )

    with server_with_login(ssl_context=tls) as (port, mails, _):
        monkeypatch.setattr(apprise_services, "IMPLICIT_TLS_PORT", port)  # Only root gets 465.
        address = f"mailtos://al:r%40ght@127.0.0.1:{port}?{PEOPLE}"
        assert (send_test_notification(address, "mill"), len(mails)) == ("", 1)


def test_unknown_certificate_is_named_and_gets_no_password(tls, monkeypatch):
    monkeypatch.delenv("SSL_CERT_FILE")
    with server_with_login(tls_context=tls) as (port, _, logins):
        reason = send_test_notification(f"mailtos://al:x@127.0.0.1:{port}?{PEOPLE}", "mill")
    assert (reason, logins) == ("the certificate of E-Mail is not trusted", [])


@pytest.mark.parametrize("password", ["Sun@127.0.0.2", "a#b", "a:b", "a/b", "a?b"])
def test_password_that_apprise_would_misread_is_refused_before_it_is_sent(password):
    with server_with_login() as (port, _, logins):
        address = f"mailto://mill:{password}@127.0.0.1:{port}?{PEOPLE}"
        assert address_failure(address).reason == SPELLING
        assert send_test_notification(address, "mill") == SPELLING
    assert logins == []
