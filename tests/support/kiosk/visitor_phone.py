"""The phone of a kiosk's visitor: a plain HTTP client that sends the forms of its pages."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from aiohttp import ClientSession, CookieJar

from ledger_core import TOKEN
from tangleway.kiosk import KioskSettings
from tests.support.patience import until


def with_plain_spaces(page: str) -> str:
    return page.replace("\N{NO-BREAK SPACE}", " ")


class Phone:
    """A visitor's phone, with the code of a prepaid card on paper."""

    def __init__(self, session: ClientSession, settings: KioskSettings) -> None:
        self.session, self.settings = session, settings
        self.address = self.text = self.code = ""

    async def load(self, path: str = "") -> str:
        """Open a page, or the last one again."""
        address = self.settings.address + path if path else self.address
        async with self.session.get(address) as answer:
            self.address, self.text = str(answer.url), with_plain_spaces(await answer.text())
        return self.text

    async def tap(self, to: str = "", **fields: str) -> str:
        """Send the form of the page, with a button that leads elsewhere if `to` is given."""
        hidden = dict(re.findall('type="hidden" name="([^"]+)" value="([^"]+)"', self.text))
        (action, *_) = re.findall('<form method="post"(?: action="([^"]+)")?', self.text)
        address = self.settings.address + (to or action) if to or action else self.address
        own = {"Origin": self.settings.origin}
        async with self.session.post(address, data=hidden | fields, headers=own) as answer:
            self.address, self.text = str(answer.url), with_plain_spaces(await answer.text())
        return self.text

    async def until(self, text: str) -> str:
        """Load the page again until it shows a text."""

        async def is_shown() -> bool:
            return text in await self.load()

        try:
            await until(is_shown, text)
        except AssertionError as error:
            error.add_note(f"The page shows: {self.text}")
            raise
        return self.text

    async def balance(self) -> int:
        """Return what the card holds. [base units]"""
        (held,) = re.findall(r"holds ([\d.]+) tokens", await self.load(f"/card/{self.code}"))
        return round(float(held) * TOKEN)


@asynccontextmanager
async def phone_of(settings: KioskSettings) -> AsyncIterator[Phone]:
    """Return a phone; its owner still has to buy a card."""
    async with ClientSession(cookie_jar=CookieJar(unsafe=True)) as session:  # it has no name
        yield Phone(session, settings)
