"""A browser without scripts that reaches a kiosk's web server in memory.

No socket is involved, so simulated time is the only time, and a seed repeats its run.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from email.parser import BytesParser
from html.parser import HTMLParser
from http.cookies import SimpleCookie
from urllib.parse import urlencode, urljoin

from aiohttp import web

HOST = "pay.example"
ORIGIN = f"http://{HOST}"

Request = tuple[str, dict[str, str] | None]
"""An address, and a form's fields if it is sent as one."""


@dataclass
class Form:
    action: str
    fields: dict[str, str] = field(default_factory=dict)
    """The fields with the values that a tap would send."""
    inputs: dict[str, bool] = field(default_factory=dict)
    """The fields that a visitor can fill in, and whether each is required."""
    buttons: dict[str, dict[str, str]] = field(default_factory=dict)
    """The fields that each button adds, by its text."""
    unchecked: list[dict[str, str]] = field(default_factory=list)
    """Those of `buttons` that also work while a required field is empty."""
    link_code: str = ""


@dataclass
class Row:
    """A line of a list."""

    text: str = ""
    address: str = ""


class Page(HTMLParser):
    """What a visitor finds in a page's `main`."""

    def __init__(self, html: str, *, address: str, status: int, reloads: bool) -> None:
        super().__init__()
        self.html, self.address, self.status, self.reloads = html, address, status, reloads
        self.state = ""
        self.updates = False
        """Whether the script would update the page."""
        self.onward = ""
        """The other site to which the page leads at once."""
        self.sums: dict[str, int] = {}
        self.forms: list[Form] = []
        self.links: dict[str, str] = {}
        self.rows: list[Row] = []
        self._texts: list[str] = []
        self._open: dict[str, tuple[int, dict[str, str]]] = {}
        self._list_start: int | None = None
        self.feed(html[html.index("<main") : html.index("</main>")])
        self.text = self._text_from(0)
        self.panel = " ".join("".join(self._texts[: self._list_start]).split())
        """The text above the list of purchases."""

    def form_with(self, button: str) -> tuple[Form, dict[str, str]] | None:
        """Return the first form with a button whose text begins so, and that button's fields."""
        found = (
            (form, fields)
            for form in self.forms
            for text, fields in form.buttons.items()
            if text.startswith(button)
        )
        return next(found, None)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = {name: value or "" for name, value in attrs}
        self._open[tag] = len(self._texts), values
        if "data-sum" in values:
            self.sums[values["data-sum"]] = int(values["data-amount"])
        if tag == "main":
            self.state = values.get("data-state", "")
            self.reloads = self.reloads or 'http-equiv="refresh"' in self.html
            self.updates = "data-refresh" in values
        elif tag == "section":
            self._list_start = len(self._texts)
        elif tag == "form":
            action = urljoin(self.address, values.get("action", ""))
            self.forms.append(Form(action, link_code=values.get("data-link", "")))
        elif tag == "li" and self._list_start is not None:
            self.rows.append(Row())
        elif tag == "input":
            self._add_input(values)
        elif tag == "select":
            self.forms[-1].inputs[values["name"]] = False
        elif tag == "option":
            name = self._open["select"][1]["name"]
            if "selected" in values or name not in self.forms[-1].fields:
                self.forms[-1].fields[name] = values["value"]

    def handle_endtag(self, tag: str) -> None:
        start, values = self._open.pop(tag, (0, {}))  # Only nested layout is missing.
        if tag == "button":
            own = {values["name"]: values.get("value", "")} if "name" in values else {}
            self.forms[-1].buttons[self._text_from(start)] = own
            if "formnovalidate" in values:
                self.forms[-1].unchecked.append(own)
        elif tag == "a":
            address = urljoin(self.address, values["href"])
            self.links.setdefault(self._text_from(start), address)
            if "li" in self._open and self.rows:
                self.rows[-1].address = address
        elif tag == "li" and self.rows:
            self.rows[-1].text = self._text_from(start)

    def handle_data(self, data: str) -> None:
        self._texts.append(data)

    def _add_input(self, values: dict[str, str]) -> None:
        form, name = self.forms[-1], values["name"]
        if values.get("type") != "hidden":
            form.inputs[name] = "required" in values
        if values.get("type") != "checkbox" or "checked" in values:
            form.fields[name] = values.get("value", "on" if "checked" in values else "")

    def _text_from(self, start: int) -> str:
        return " ".join("".join(self._texts[start:]).split())


class _Connection(asyncio.Transport):
    """Collects a server's answer."""

    def __init__(self) -> None:
        super().__init__({"peername": ("127.0.0.1", 1)})
        self.received = b""
        self.is_closed = asyncio.Event()

    def write(self, data: bytes) -> None:
        self.received += data

    def is_closing(self) -> bool:
        return self.is_closed.is_set()

    def close(self) -> None:
        self.is_closed.set()


class Browser:
    """A visitor's phone.

    Args:
        server: Returns the server of the kiosk that runs now.
    """

    page: Page

    def __init__(self, server: Callable[[], web.Server], *, language: str = "en") -> None:
        self._server, self.language = server, language
        self.headers: dict[str, str] = {}
        self.cookies: dict[str, str] = {}
        self.history: list[Page] = []
        self._latest: Request = ("/", None)
        self._referrer = ""

    @property
    def text(self) -> str:
        return self.page.text

    async def open(self, address: str, fields: dict[str, str] | None = None) -> str:
        """Open an address or send a form to it, follow redirects, and return the page's text."""
        request: Request = (address, fields)
        status, headers, html = await self._send(*request)
        while status == web.HTTPSeeOther.status_code:
            request = (headers["Location"], None)
            status, headers, html = await self._send(*request)
        if request != self._latest and hasattr(self, "page"):
            self.history.append(self.page)
        self._latest, self._referrer = request, ""
        self.page = Page(html, address=request[0], status=status, reloads="Refresh" in headers)
        self.page.onward = headers.get("Refresh", "").partition("url=")[2]
        return self.text

    async def reload(self) -> str:
        """Repeat the latest request, even if that sends a form again."""
        return await self.open(*self._latest)

    def back(self) -> None:
        """Show the previous page as the browser has kept it."""
        self.page = self.history.pop()
        self._latest = (self.page.address, None)

    async def follow(self, link: str) -> str:
        assert link in self.page.links, f"no link {link!r}: {self.text}"
        self._referrer = ORIGIN + self.page.address
        return await self.open(self.page.links[link])

    def filled(self, button: str, **typed: str) -> Request:
        """Return what a button would send. Only fields that the page shows can be filled in."""
        found = self.page.form_with(button)
        assert found is not None, f"no button {button!r}: {self.text}"
        form, own = found
        assert typed.keys() <= form.inputs.keys(), f"no field for {typed}: {self.text}"
        fields = form.fields | typed | own
        missing = [name for name, needed in form.inputs.items() if needed and not fields.get(name)]
        assert not missing or own in form.unchecked, f"{missing} is required: {self.text}"
        return form.action, fields

    async def tap(self, button: str, **typed: str) -> str:
        return await self.open(*self.filled(button, **typed))

    async def tap_twice(self, button: str, **typed: str) -> str:
        """Send a form twice at once. The browser drops the first answer, with its cookies."""
        request = self.filled(button, **typed)
        _, text = await asyncio.gather(self._send(*request, is_dropped=True), self.open(*request))
        return text

    async def _send(
        self, address: str, fields: dict[str, str] | None, *, is_dropped: bool = False
    ) -> tuple[int, dict[str, str], str]:
        body = urlencode(fields or {})
        lines = (
            f"{'GET' if fields is None else 'POST'} {address} HTTP/1.1",
            f"Host: {HOST}",
            f"Origin: {ORIGIN}",
            f"Referer: {self._referrer}",
            f"Accept-Language: {self.language}",
            "Cookie: " + "; ".join(f"{name}={value}" for name, value in self.cookies.items()),
            "Content-Type: application/x-www-form-urlencoded",
            f"Content-Length: {len(body)}",
            *(f"{name}: {value}" for name, value in self.headers.items()),
            "Connection: close",
            "",
            body,
        )
        connection, handler = _Connection(), self._server()()
        handler.connection_made(connection)
        handler.data_received("\r\n".join(lines).encode())
        await connection.is_closed.wait()
        handler.connection_lost(None)

        head, _, content = connection.received.partition(b"\r\n\r\n")
        first, _, rest = head.partition(b"\r\n")
        headers = BytesParser().parsebytes(rest, headersonly=True)
        for line in () if is_dropped else headers.get_all("Set-Cookie", ()):
            for name, cookie in SimpleCookie(line).items():
                self.cookies[name] = cookie.coded_value
                if cookie["max-age"] == "0":
                    del self.cookies[name]
        return int(first.split()[1]), dict(headers), content.decode()
