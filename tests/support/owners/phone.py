"""A visitor's browser and prepaid card. A page that does not load is a result, not an error."""

import html
import re

import aiohttp


class Phone:
    def __init__(self, session, card):
        self._session = session
        self.code = card["code"]
        self.number = card["number"]
        self.url = self.html = ""
        self.status = 0

    @property
    def text(self):
        main = re.search(r"<main.*</main>", self.html, re.DOTALL)
        words = re.sub("<[^>]+>", " ", main[0] if main else self.html)
        return " ".join(html.unescape(words).split())

    def __repr__(self):
        return f"{self.status} {self.text[:400]}"

    async def load(self, url=""):
        return await self._send("GET", url or self.url)

    async def tap(self, *, button="", action="", **typed):
        """Send the page's first form that is not for bank cards.

        Args:
            button: Send the form with a button of this name instead.
            action: Consider only forms whose address ends with this.
        """
        forms = re.finditer(r'(?s)<form method="post"(?: action="([^"]+)")?.*?</form>', self.html)
        forms = (each for each in forms if (each[1] or "").endswith(action))
        wanted = f'name="{button or "bank"}"'
        form = next((each for each in forms if (wanted in each[0]) == bool(button)), None)
        if not form:
            return self.text

        fields = dict(re.findall('type="hidden" name="([^"]+)" value="([^"]+)"', form[0]))
        if first := re.search(r'<button[^>]* name="(\w+)"(?: value="(\w+)")?', form[0]):
            fields[first[1]] = first[2] or ""
        if 'name="code"' in form[0]:
            fields["code"] = self.code
        origin = re.match(r"\w+://[^/]+", self.url)[0]
        url = origin + form[1] if form[1] else self.url
        return await self._send("POST", url, data=fields | typed, headers={"Origin": origin})

    async def _send(self, method, url, **options):
        try:
            async with self._session.request(method, url, **options) as answer:
                self.html = await answer.text()
                self.url, self.status = str(answer.url), answer.status
        except (aiohttp.ClientError, TimeoutError) as error:
            self.html = f"no page: {error!r}"
            self.url, self.status = url, 0
        return self.text
