"""The languages of the kiosk's pages: which one a visitor gets, its texts, numbers and dates.

A *catalogue* is the file `locales/LANGUAGE.po` with the translations of all English texts. It is
compiled in memory when its first visitor comes, so a corrected file needs no build step.
"""

import datetime as dt
import gettext
import re
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from functools import cache, lru_cache
from io import BytesIO
from pathlib import Path

import structlog
from babel import Locale, UnknownLocaleError
from babel.dates import format_date, format_time
from babel.messages.mofile import write_mo
from babel.messages.pofile import read_po
from babel.numbers import format_currency, format_decimal, get_currency_symbol
from markupsafe import Markup, escape

from ledger_core import TOKENS, Currency, TanglewayError
from ledger_core.units import S_PER_MINUTE, US_PER_S
from tangleway.kiosk.reasons import REWORDED, Reason, reason_of
from tangleway.kiosk.settings import LANGUAGES
from tangleway.kiosk.web.package_files import files_in

CATALOGUES = Path(__file__).parent / "locales"

ENGLISH = "en"
"""The language of the source, which needs no catalogue."""

ACCEPTED_MAX = 20
"""How many languages of a browser are considered; real ones name fewer than ten."""

_ACCEPTED = re.compile(
    r"([a-z]{2,3})(?:-[a-z]{4})?(?:-([a-z]{2}))?(?:-[a-z0-9-]+)?(?:;q=([01](?:\.[0-9]{0,3})?))?"
)
"""An entry of `Accept-Language` (RFC 9110, 12.5.4): language, region and weight."""

_PLACEHOLDER = re.compile(r"%(?:%|\(\w+\)s)?")

# Each page of a flood shows the same few prices, and a visitor waits for those pages.
_format_decimal = lru_cache(format_decimal)
_format_currency = lru_cache(format_currency)


def choose_locale(accepted: str, *, chosen: str = "", usual: str = ENGLISH) -> Locale:
    """Return a visitor's language, with the browser's region if it has formats of its own.

    Args:
        accepted: The header `Accept-Language`.
        chosen: The language that the visitor has chosen on a page, if any.
        usual: The language for browsers that accept none of the kiosk's.

    >>> str(choose_locale("tr, de-CH;q=0.8, en;q=0.5")), str(choose_locale("de", chosen="pl"))
    ('de_CH', 'pl')
    """
    wanted = sorted(_accepted_languages(accepted), key=lambda each: -each[0])
    if chosen not in LANGUAGES:
        chosen = next((language for _, language, _ in wanted), usual)

    for _, language, region in wanted:
        if language == chosen and region:
            with suppress(UnknownLocaleError):
                return Locale(language, region.upper())
    return Locale(chosen, "GB" if chosen == ENGLISH else None)


def _accepted_languages(header: str) -> Iterator[tuple[float, str, str]]:
    """Yield weight, language and region of each language that browser and kiosk both have."""
    for entry in header.lower().split(",")[:ACCEPTED_MAX]:
        if found := _ACCEPTED.fullmatch("".join(entry.split())):
            language = found[1]
            region = found[2] or ""
            weight = float(found[3] or 1)
            if language in LANGUAGES and weight:
                yield weight, language, region


def placeholders(text: str) -> set[str]:
    """Return the placeholders of a text, like `%(amount)s`. A stray `%` counts as one."""
    return set(_PLACEHOLDER.findall(text)) - {"%%"}


@cache
def translations_of(language: str) -> gettext.NullTranslations:
    """Return the translations into a language. A text with wrong placeholders stays English."""
    if language == ENGLISH:
        return gettext.NullTranslations()
    catalogue = read_po(BytesIO(files_in(CATALOGUES, "*.po")[f"{language}.po"].encode()))

    for message in catalogue:
        english = str(message.id)
        translated = str(message.string)
        if english and translated and placeholders(translated) != placeholders(english):
            structlog.get_logger().warning(
                "a translation has wrong placeholders, so the page shows English: correct it",
                file=f"{language}.po",
                text=english,
            )
            message.string = ""

    compiled = BytesIO()
    write_mo(compiled, catalogue)
    return gettext.GNUTranslations(BytesIO(compiled.getvalue()))


class Wording:
    """Texts, numbers and dates as one visitor reads them.

    Args:
        locale: The visitor's language and region.
        currency: The network's currency.
        zone: The kiosk's time zone; None for the machine's.
    """

    def __init__(
        self, locale: Locale, currency: Currency = TOKENS, *, zone: dt.tzinfo | None = None
    ) -> None:
        self._zone = zone
        self._locale = locale
        self._translations = translations_of(locale.language)
        self.language = locale.language
        self.currency = currency

    def gettext(self, english: str, **values: object) -> Markup:
        """Return a translated text as HTML, with its placeholders filled in."""
        text = escape(self._translations.gettext(english))
        return text % values if "%" in text else text

    def reason(self, cause: TanglewayError | str, *, stopped: str = "", seller: str = "") -> Markup:
        """Return why something was refused or has ended, as a part of a sentence.

        An unknown sentence is replaced by a general one: it may be meant for a car's agent.

        Args:
            cause: An error, or the reason why a sale has ended.
            stopped: The site's code for the end of the delivery, if any.
            seller: The site's name, for reasons that contain it.
        """
        code = reason_of(cause, stopped=stopped)
        general = Reason.ENDED if isinstance(cause, str) else Reason.REFUSED
        return self.gettext(REWORDED.get(code or general, code or general), seller=seller)

    def sentence(self, cause: TanglewayError | str, **details: str) -> Markup:
        """Return `reason` as a whole sentence."""
        text = self.reason(cause, **details)
        return text[:1].upper() + text[1:] + "."

    def money(self, amount: int) -> str:
        """Return a sum with its unit: `4,25 €`, or `4,25 Token`. [base units]"""
        if self.currency:
            return self.amount(amount)
        return self.gettext("%(amount)s tokens", amount=self.amount(amount))

    def balance(self, amount: int) -> str:
        """Return `money` that can be spent: without the parts of a cent that old cards hold."""
        return self.money(self.currency.round_down(amount))

    def amount(self, amount: int) -> str:
        """Return a sum in whole cents, or a number of tokens without that word. [base units]"""
        return self._with_currency(self.currency.sum_digits(amount))

    def price(self, price: int) -> str:
        """Return a unit price like `amount`, but with up to four decimals. [base units]"""
        return self._with_currency(self.currency.price_digits(price))

    def _with_currency(self, digits: str) -> str:
        if self.currency.code is None:
            return self.number(Decimal(digits), "0.00####")
        if self.language == ENGLISH:  # As the commands write it.
            return f"{self.number(Decimal(digits), '#,##0.00##')}\xa0{self.currency.unit}"
        return _format_currency(
            Decimal(digits),
            self.currency.code,
            locale=self._locale,
            currency_digits=False,
            decimal_quantization=False,
        )

    @property
    def unit(self) -> str:
        """The name of the money, as in `€`."""
        if self.currency.code is None:
            return self.gettext("tokens")
        return get_currency_symbol(self.currency.code, self._locale)

    def number(self, number: Decimal | int, pattern: str = "#,##0.###") -> str:
        return _format_decimal(number, pattern, locale=self._locale)

    def energy(self, energy_wh: int, pattern: str = "#,##0.00") -> str:
        return f"{self.number(Decimal(energy_wh) / 1000, pattern)} kWh"

    def power(self, power_w: int) -> str:
        return f"{self.number(Decimal(power_w) / 1000, '#,##0.0')} kW"

    def duration(self, seconds: int, *, is_exact: bool = False) -> str:
        """Return a duration in international units, for example `1 h 3 min`.

        Args:
            is_exact: Whether to show seconds after the first minute, too.
        """
        minutes, rest_s = divmod(seconds, S_PER_MINUTE)
        hours, minutes = divmod(minutes, S_PER_MINUTE)
        parts = ((hours, "h"), (minutes, "min"), (rest_s if is_exact else 0, "s"))
        return " ".join(f"{count} {unit}" for count, unit in parts if count) or f"{rest_s} s"

    def date(self, moment: dt.datetime) -> str:
        return format_date(moment, "long", locale=self._locale)

    def time_of_day(self, at_us: int, zone: dt.tzinfo | None = None) -> str:
        """Return hour and minute, by default in the kiosk's time zone. [µs since the Unix epoch]"""
        moment = dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC).astimezone(zone or self._zone)
        return format_time(moment, "short", locale=self._locale)

    def day_and_time(self, at_us: int) -> str:
        """Return the date and `time_of_day`. [µs since the Unix epoch]"""
        moment = dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC).astimezone(self._zone)
        return f"{format_date(moment, 'medium', locale=self._locale)}, {self.time_of_day(at_us)}"

    def time(self, moment: dt.datetime) -> str:
        """Return the date and the time of day in the moment's own time zone."""
        day = format_date(moment, "medium", locale=self._locale)
        return f"{day}, {format_time(moment, 'medium', locale=self._locale)}"
