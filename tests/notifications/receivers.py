"""Services that receive notifications, all on loopback.

The chat services are stand-ins that refuse what their documents say is refused:

- Slack, "Sending messages using incoming webhooks": a JSON object with `text`, `blocks` or
  at most 100 `attachments`, answered with `ok`; otherwise 400. "Block Kit": a header has at most
  150 characters of plain text, and a section 3,000.
- Discord, "Execute Webhook" and "Embed Limits": JSON with `content` of at most 2,000 characters, or
  at most ten `embeds` within their limits, answered with 204; otherwise 400.
- A workflow of Teams answers 202 to anything, and shows only an Adaptive Card.
- Telegram, "sendMessage": `chat_id`, and `text` of at most 4,096 characters.
- Gotify, "createMessage": JSON with `message`, and the token in a header.
"""

import json
import socket
import subprocess
import threading
from contextlib import contextmanager
from email import message_from_bytes, policy
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import patch
from urllib.parse import urlsplit
from urllib.request import urlopen

from aiosmtpd.controller import Controller
from requests.adapters import HTTPAdapter

from tangleway.basics.http_requests import HttpRequester
from tests.integration.support.whole_site import wait_for
from tests.support.patience import PATIENCE_S
from tests.support.processes.servers import free_port

SECRET = "s3cretT0ken9"

SLACK = f"https://hooks.slack.com/services/T0001/B0001/{SECRET}"
DISCORD = f"https://discord.com/api/webhooks/1234567890/{SECRET}"
TEAMS = (
    "https://prod-1.westeurope.logic.azure.com:443/workflows/ab12/triggers/manual/paths/invoke"
    f"?api-version=2016-06-01&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig={SECRET}"
)
TELEGRAM = f"tgram://123456789:{SECRET}/4711"
GOTIFY = f"gotifys://gotify.example/{SECRET}"


SLACK_BLOCK_LENGTH_MAX = {"header": 150, "section": 3_000}


def slack(payload):
    if payload is None:
        return 400, "invalid_payload"
    attachments = payload.get("attachments", [])
    if len(attachments) > 100:
        return 400, "too_many_attachments"
    blocks = [block for each in (payload, *attachments) for block in each.get("blocks", [])]
    if not all(map(_is_valid_block, blocks)):
        return 400, "invalid_payload"
    has_text = blocks or any(each.get("text") for each in (payload, *attachments))
    return (200, "ok") if has_text else (400, "no_text")


def _is_valid_block(block):
    if block["type"] not in SLACK_BLOCK_LENGTH_MAX:
        return True
    if block["type"] == "header" and block["text"]["type"] != "plain_text":
        return False
    return 0 < len(block["text"]["text"]) <= SLACK_BLOCK_LENGTH_MAX[block["type"]]


def discord(payload):
    content, embeds = (payload or {}).get("content", ""), (payload or {}).get("embeds", [])
    texts = [pair for each in embeds for pair in _texts_of_embed(each)]
    is_valid = (
        (content or embeds)
        and len(content) <= 2_000
        and len(embeds) <= 10
        and all(len(each.get("fields", [])) <= 25 for each in embeds)
        and all(len(text) <= length_max for text, length_max in texts)
        and sum(len(text) for text, _ in texts) <= 6_000
    )
    return (204, "") if is_valid else (400, '{"code": 50035}')


def _texts_of_embed(embed):
    """Yield each text with its maximum length."""
    yield embed.get("title", ""), 256
    yield embed.get("description", ""), 4_096
    yield embed.get("author", {}).get("name", ""), 256
    yield embed.get("footer", {}).get("text", ""), 2_048
    for field in embed.get("fields", []):
        yield field["name"], 256
        yield field["value"], 1_024


def telegram(payload):
    is_valid = payload and payload.get("chat_id") and 0 < len(payload.get("text", "")) <= 4_096
    return (200, '{"ok": true}') if is_valid else (400, '{"ok": false}')


def gotify(payload):
    return (200, "{}") if payload and payload.get("message") else (400, "{}")


SERVICES = {
    "hooks.slack.com": slack,
    "discord.com": discord,
    "prod-1.westeurope.logic.azure.com": lambda _: (202, ""),
    "api.telegram.org": telegram,
    "gotify.example": gotify,
}


class _ChatService(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_json = self.headers["Content-Type"].startswith("application/json")
        payload = json.loads(body) if is_json else None
        status, answer = SERVICES[self.path.split("/")[1]](payload)
        if SECRET not in self.path + self.headers.get("X-Gotify-Key", ""):
            status, answer = 404, self.path
        if status < 300 and payload:
            self.server.shown.append(payload)
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer.encode())

    def log_message(self, *_):
        pass


@contextmanager
def chat_services():
    """Lead all requests of this process to the stand-ins; yield the payloads that they show."""
    send, request, resolve = HTTPAdapter.send, HttpRequester.request, socket.getaddrinfo

    def local(url):
        parts = urlsplit(url)
        return f"http://127.0.0.1:{server.server_port}/{parts.hostname}{parts.path}?{parts.query}"

    def send_locally(adapter, prepared, **options):
        prepared.url = local(prepared.url)
        return send(adapter, prepared, **options | {"proxies": {}})

    def request_locally(requester, url, **options):
        return request(requester, local(url), **options)

    def resolve_loopback(host, *arguments, **options):
        assert host == "127.0.0.1", "no test may reach a real service"
        return resolve(host, *arguments, **options)

    with (
        ThreadingHTTPServer(("127.0.0.1", 0), _ChatService) as server,
        patch.object(HTTPAdapter, "send", send_locally),
        patch.object(HttpRequester, "request", request_locally),
        patch("socket.getaddrinfo", resolve_loopback),
    ):
        server.shown = []
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.shown
        finally:
            server.shutdown()


@contextmanager
def mail_server(**options):
    """Run an SMTP server; yield Apprise's address for it, and the list of its mails.

    It knows no mailbox whose name starts with `gone`.
    """
    mails = []

    class Mailbox:
        async def handle_RCPT(self, _server, _session, envelope, address, _options):  # noqa: N802
            if address.startswith("gone"):
                return "550 5.1.1 no such user"
            envelope.rcpt_tos.append(address)
            return "250 OK"

        async def handle_DATA(self, _server, _session, envelope):  # noqa: N802
            mail = message_from_bytes(envelope.content, policy=policy.default)
            mail.recipients = envelope.rcpt_tos
            mails.append(mail)
            return "250 OK"

    server = Controller(
        Mailbox(), hostname="127.0.0.1", port=free_port(), server_hostname="mail", **options
    )
    server.start()
    try:
        people = "from=mill@example.org&to=owner@example.org"
        yield f"mailto://127.0.0.1:{server.port}?smtp=127.0.0.1&mode=insecure&{people}", mails
    finally:
        server.stop()


@contextmanager
def ntfy_server(program, folder):
    """Run ntfy; yield its host and port, and a function that returns a topic's messages."""
    place = f"127.0.0.1:{free_port()}"
    (config := folder / "ntfy.yml").write_text(f'listen-http: "{place}"\nlog-level: error\n')

    def messages(topic):
        with urlopen(f"http://{place}/{topic}/json?poll=1") as answer:
            return [json.loads(line) for line in answer]

    def is_up():
        try:
            return messages("probe") == []
        except OSError:
            return False

    with subprocess.Popen([program, "serve", "--config", config]) as process:
        try:
            wait_for(is_up, "ntfy")
            yield place, messages
        finally:
            process.terminate()
            process.wait(PATIENCE_S)
