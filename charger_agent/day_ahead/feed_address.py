"""The address of a price feed, which may contain placeholders for dates, and a secret token."""

import datetime as dt
import re
from urllib.parse import parse_qsl, unquote, urlsplit

_PLACEHOLDER = re.compile(r"\{(date|today|tomorrow|after_tomorrow)(?::([^{}]+))?}")

_OTHER_AUCTION = re.compile(r"\.position=[2-9]|contract_MarketAgreement\.type=A07", re.IGNORECASE)

TOKEN_PART = 8
"""A word counts as secret if it shares so many characters in a row with the address."""


class FeedAddress:
    """The value of `prices_url`.

    Raises:
        ValueError: It is invalid. The message does not repeat it.
    """

    def __init__(self, template: str) -> None:
        self._template = template
        plain = _PLACEHOLDER.sub("0", template)
        if "{" in plain or "}" in plain:
            raise ValueError(
                "prices_url has an unknown placeholder: use {date}, {today}, {tomorrow} or"
                " {after_tomorrow}, with a format like {today:%Y%m%d} if the feed needs one"
            )
        if not (_is_web_address(plain) and re.fullmatch("[!-~]+", template)):
            raise ValueError(
                "prices_url must be an address like https://feed.example/prices?day={date}, without"
                " spaces, accents or a user name"
            )
        self._parts = urlsplit(plain)
        self.host = self._parts.hostname or ""
        """The only part of the address that may be shown."""
        self.chooses_auction = _OTHER_AUCTION.search(template) is not None
        """Whether the owner asks ENTSO-E for a secondary auction on purpose."""

    def urls(self, now: dt.datetime) -> list[str]:
        """Return the address to fetch; with `{date}`, that of today and that of tomorrow."""
        midnight = now.replace(hour=0, minute=0, second=0, microsecond=0)
        return list(dict.fromkeys(self._filled(midnight, date_offset=each) for each in (0, 1)))

    def without_token(self, text: str) -> str:
        """Hide the address in a text that quotes an answer, since servers repeat their requests."""
        private = f"{self._parts.path} {self._parts.query}"
        private += f" {unquote(private)}"
        values = {value for _, value in parse_qsl(self._parts.query) if len(value) > 3}

        def shown(word: re.Match[str]) -> str:
            parts = (word[0][at : at + TOKEN_PART] for at in range(len(word[0]) - TOKEN_PART + 1))
            is_secret = any(part in private for part in parts)
            return "***" if is_secret or any(each in word[0] for each in values) else word[0]

        return re.sub(r"[^\s'\"]+", shown, text)

    def _filled(self, midnight: dt.datetime, *, date_offset: int) -> str:
        offsets = {"date": date_offset, "today": 0, "tomorrow": 1, "after_tomorrow": 2}

        def date(placeholder: re.Match[str]) -> str:
            day = midnight + dt.timedelta(days=offsets[placeholder[1]])
            # The system's own %s would use the machine's time zone instead of the site's.
            form = (placeholder[2] or "%Y-%m-%d").replace("%s", str(round(day.timestamp())))
            return day.strftime(form).replace("+", "%2B")

        return _PLACEHOLDER.sub(date, self._template)


def _is_web_address(text: str) -> bool:
    try:
        parts = urlsplit(text)
        has_host = bool(parts.hostname) and parts.port != 0 and "@" not in parts.netloc
    except ValueError:
        return False
    return has_host and parts.scheme in {"http", "https"}
