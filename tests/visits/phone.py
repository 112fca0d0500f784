"""A visitor's browser."""

import html
import re
from urllib.parse import urljoin

from tests.visits.virtual_time import HOUR, now

ADDRESS = "http://kiosk.example"
"""Only a name in headers: all requests go to loopback."""


class Phone:
    """A browser whose cookies expire in virtual time."""

    def __init__(self, site):
        self.site, self.cookies, self.address, self.page = site, {}, ADDRESS, ""
        self.visited = []

    @property
    def text(self):
        main = re.sub(r"(?s)<(head|footer)>.*?</\1>", "", self.page)
        return " ".join(html.unescape(re.sub("<[^>]*>", " ", main)).split())

    async def open(self, address="", form=None):
        self.address, before = urljoin(self.address, address), self.text
        self.visited.append(self.address)
        cookies = "; ".join(f"{k}={v}" for k, (v, until) in self.cookies.items() if now() < until)
        headers = {"Host": "kiosk.example", "Origin": ADDRESS, "Cookie": cookies}
        target = self.address.replace(ADDRESS, f"http://{self.site.kiosk.listen}")
        assert target.startswith("http://127.0.0.1:")
        method = "GET" if form is None else "POST"
        async with self.site.http.request(
            method, target, data=form, headers=headers, allow_redirects=False
        ) as answer:
            self.page = await answer.text()
        for name, each in answer.cookies.items():
            self.cookies[name] = each.coded_value, now() + int(each["max-age"] or HOUR)
        refresh = re.fullmatch("0; url=(.+)", answer.headers.get("Refresh", ""))
        if onward := answer.headers.get("Location") or (refresh and refresh[1]):
            return await self.open(onward)
        if self.text != before:  # pytest shows this if the visit fails.
            print(f"{now():7.0f} s  {self.text[:420]}")  # noqa: T201
        return self.text

    @property
    def state(self):
        return re.search('<main data-state="([^"]+)"', self.page)[1]

    def sums(self, name):
        """Return the page's sums with a name, in euros."""
        found = re.findall(f'data-sum="{name}" data-amount="([^"]+)"', self.page)
        return [int(each) / 1e6 for each in found]

    def button(self, label):
        """Return the address and the fields that a button sends; None if the page has none."""
        for form in re.findall("(?s)<form.*?</form>", self.page):
            if found := re.search(f"(?i)<button([^>]*)>[^<]*(?:{label})", form):
                tags = [*re.findall('<input(?! type="checkbox")[^>]*>', form), found[1]]
                named = [dict(re.findall(r'(\w+)="([^"]*)"', each)) for each in tags]
                action = re.match('<form[^>]* action="([^"]+)"', form)
                fields = {each["name"]: each.get("value", "") for each in named if "name" in each}
                return action[1] if action else "", fields
        return None

    def link(self, label):
        found = re.search(f'(?i)<a[^>]* href="([^"]+)"[^>]*>[^<]*(?:{label})', self.page)
        return found and html.unescape(found[1])
