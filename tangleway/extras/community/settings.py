"""The settings of an energy community: its members, their meters, and the prices."""

import datetime as dt
import re
import unicodedata
from collections import defaultdict
from enum import StrEnum
from fnmatch import fnmatchcase
from fractions import Fraction
from itertools import combinations
from pathlib import Path
from typing import Annotated, Any, Literal, get_args, get_type_hints

import msgspec

from ledger_core import TOKEN, Currency
from tangleway.extras.community.errors import CommunityError
from tangleway.extras.community.months import time_zone
from tangleway.extras.community.shares import WHOLE_SHARE
from tangleway.settings import MONEY, CurrencyCode
from tangleway.settings.prices_in_cents import Goods

MEMBERS_MAX = 10_000
"""Maximum number of members: a small town, whose month still fits into memory."""

USUAL_CURRENCY = "EUR"

MEMBER_NAME = re.compile(r"\w[\w .,'&+-]{0,63}")
"""Matches a name that is safe as the name of a file, and that no spreadsheet takes for a
formula."""

_SHARE = re.compile(r"([0-9]{1,3}(?:[.,][0-9]{1,9})?) ?%|([0-9]{1,9}) ?/ ?([1-9][0-9]{0,8})")
"""Matches a percentage or a fraction."""

Price = Annotated[
    int, MONEY, msgspec.Meta(ge=0, le=1_000_000 * TOKEN, extra={"needs_no_quotes": True})
]
"""The price of a kWh. [base units]"""

MeterId = Annotated[str, msgspec.Meta(pattern=r"\S", max_length=100)]
"""The name of a meter or metering point in the files of readings."""

Division = Literal["by need", "fixed shares"]


class Direction(StrEnum):
    """What a meter counts; each value is a key of a member's settings."""

    DRAWS = "draws"
    FEEDS = "feeds"


class DatedMeter(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A meter, and the days on which its readings count."""

    meter: MeterId
    """The meter's name in the files of readings."""
    first_day: dt.date = msgspec.field(name="from", default=dt.date.min)
    """The first day on which it counts."""
    last_day: dt.date = msgspec.field(name="until", default=dt.date.max)
    """The last day on which it counts."""


class CommunityMember(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A home, firm or charging site that takes part."""

    draws: tuple[MeterId | DatedMeter, ...] = ()
    """The meters that count what the member draws from the grid."""
    feeds: tuple[MeterId | DatedMeter, ...] = ()
    """The meters that count what the member feeds into the grid."""
    first_day: dt.date = msgspec.field(name="from", default=dt.date.min)
    """The first day of the membership."""
    last_day: dt.date = msgspec.field(name="until", default=dt.date.max)
    """The last day of the membership."""
    share: str | None = None
    """The member's fixed share of the surplus, such as `12.5 %` or `1/3`."""
    waits_for_sun: bool = False
    """Whether this is a charging site whose cars wait for the sun. What they have drawn still
    counts as usual surplus; otherwise they would not wait for the same hours in the next month."""

    def __post_init__(self) -> None:
        if not self.draws and not self.feeds:
            raise ValueError("a member needs a meter: list one in draws or feeds")
        if self.last_day < self.first_day:
            raise ValueError("until is before from: correct one of the dates")
        if self.share is not None and not _SHARE.fullmatch(self.share):
            raise ValueError('write the share like "12.5 %" or "1/3"')

    @property
    def share_millionths(self) -> int | None:
        """The fixed share, rounded down."""
        if self.share is None or (match := _SHARE.fullmatch(self.share)) is None:
            return None
        percent, part, whole = match.groups()
        if percent:
            return int(Fraction(percent.replace(",", ".")) * WHOLE_SHARE / 100)
        return int(part) * WHOLE_SHARE // int(whole)

    def meters(self, direction: Direction) -> tuple[DatedMeter, ...]:
        """Return the meters of one direction, each limited to the days of the membership."""
        listed = self.draws if direction is Direction.DRAWS else self.feeds
        dated = (DatedMeter(meter=each) if isinstance(each, str) else each for each in listed)
        return tuple(
            DatedMeter(
                meter=each.meter,
                first_day=max(each.first_day, self.first_day),
                last_day=min(each.last_day, self.last_day),
            )
            for each in dated
        )


class MeterFileOptions(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """What the files of readings do not show by themselves. What is not set is detected."""

    unit: Literal["Wh", "kWh", "MWh", "W", "kW"] | None = None
    """The unit of values in files that name none."""
    decimal: Literal[".", ","] | None = None
    """The sign before the decimals."""
    times: Literal["start", "end"] | None = None
    """Whether a time marks the start or the end of its quarter hour."""
    time_zone: str | None = None
    """The time zone of files that state none or a disproved one, if it is not the community's."""
    values: Literal["interval", "register"] | None = None
    """Whether a value is the energy of one quarter hour, or the count of a meter's register."""
    column: str | tuple[str, ...] = ()
    """The heading of the values, or several whose values are added up."""
    draws: str | tuple[str, ...] = ()
    """Like `column`, for what is drawn. It may also be a word that stands beside the values. These
    may all be negative."""
    feeds: str | tuple[str, ...] = ()
    """Like `draws`, for what is fed in."""
    meter: str | None = None
    """The meter of a file that names none."""

    @property
    def columns(self) -> dict[Direction | None, tuple[str, ...]]:
        """The headings that are named, by the direction that they get."""
        named = {None: self.column, Direction.DRAWS: self.draws, Direction.FEEDS: self.feeds}
        return {key: (each,) if isinstance(each, str) else each for key, each in named.items()}


class OwnFileOptions(MeterFileOptions, frozen=True):
    """Options whose unit was set for this very file, and so replaces one that the file names."""


class CommunitySettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings of an energy community, in `community.toml`."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=100)]
    """The community's name on bills."""
    time_zone: str
    """The time zone of days and months, such as `Europe/Berlin`."""
    currency: CurrencyCode = USUAL_CURRENCY
    """The currency of prices and bills."""
    divided: Division = "by need"
    """How the surplus is divided. Fixed shares are equal if no member has a `share`."""
    price: Price
    """What a member pays for a kWh from neighbours."""
    earns: Price | None = None
    """What a member gets for a kWh that neighbours use; None means `price`."""
    files: dict[str, str | tuple[str, ...] | MeterFileOptions] = {}
    """How the files of readings are read: keys for all files, and tables of the same keys for the
    files whose names match a pattern such as `anna*.csv`."""
    members: Annotated[
        dict[str, CommunityMember], msgspec.Meta(min_length=1, max_length=MEMBERS_MAX)
    ]
    """The homes, firms and charging sites that take part."""

    def __post_init__(self) -> None:
        try:
            time_zone(self.time_zone)
        except CommunityError as error:
            raise ValueError(str(error)) from error
        if self.earns is not None and self.earns > self.price:
            raise ValueError("earns is above price, so the community would lose money: lower it")
        self._options_for_all()
        self._check_names()
        self._check_meters()
        self._check_shares()

    @property
    def priced_goods(self) -> dict[str, Goods]:
        """What each price is for, by its key; see `prices_in_cents`."""
        return dict.fromkeys(("price", "earns"), Goods.MARKET_ENERGY)

    @staticmethod
    def currency_beside(_table: dict[str, Any], _folder: Path) -> Currency:
        """Return the currency of a file that names none, for `tangleway.settings.load`."""
        return Currency(USUAL_CURRENCY)

    def file_options(self, name: str) -> MeterFileOptions:
        """Return the options for a file; those of later patterns win."""
        own: dict[str, Any] = {}
        for pattern, options in self.files.items():
            if isinstance(options, MeterFileOptions) and file_matches(name, pattern):
                own |= {key: each for key, each in msgspec.structs.asdict(options).items() if each}
        kind = OwnFileOptions if "unit" in own else MeterFileOptions
        return kind(**msgspec.structs.asdict(self._options_for_all()) | own)

    @property
    def file_patterns(self) -> list[str]:
        return [key for key, each in self.files.items() if isinstance(each, MeterFileOptions)]

    def _options_for_all(self) -> MeterFileOptions:
        general = {k: v for k, v in self.files.items() if not isinstance(v, MeterFileOptions)}
        for key, value in general.items():
            try:
                msgspec.convert({key: value}, MeterFileOptions)
            except msgspec.ValidationError as error:
                raise ValueError(_option_fault(key, value)) from error
        return msgspec.convert(general, MeterFileOptions)

    def _check_names(self) -> None:
        for name in self.members:
            if not MEMBER_NAME.fullmatch(name):
                raise ValueError(
                    f"{name!r} cannot be the name of a bill's file: use up to 64 letters, digits,"
                    " spaces and hyphens"
                )
        if len({name.casefold() for name in self.members}) < len(self.members):
            raise ValueError("two members' names differ only in capitals: rename one")

    def _check_meters(self) -> None:
        """Check that no reading counts twice."""
        uses: defaultdict[tuple[str, Direction], list[tuple[str, DatedMeter]]] = defaultdict(list)
        for name, member in self.members.items():
            for direction in Direction:
                for dated in member.meters(direction):
                    uses[meter_key(dated.meter), direction].append((name, dated))

        for users in uses.values():
            for (name, one), (other_name, other) in combinations(users, 2):
                if max(one.first_day, other.first_day) <= min(one.last_day, other.last_day):
                    raise ValueError(
                        f"the meter {one.meter} counts for {name} and for {other_name} on the same"
                        " days: separate them with until and from"
                    )

    def _check_shares(self) -> None:
        with_share = [name for name, each in self.members.items() if each.share is not None]
        without = [name for name, each in self.members.items() if each.draws and not each.share]
        if with_share and self.divided == "by need":
            raise ValueError(f'{with_share[0]} has a share: set divided = "fixed shares"')
        if with_share and without:
            raise ValueError(f"{without[0]} has no share: give one to all members, or to none")


def _option_fault(key: str, value: object) -> str:
    """Return what is wrong with a line in `[files]`."""
    hints = get_type_hints(MeterFileOptions)
    if key not in hints:
        return f"[files] has no key {key}: use {', '.join(hints)}"
    choices = [each for part in get_args(hints[key]) for each in get_args(part)]
    right = " or ".join(f'"{each}"' for each in choices if isinstance(each, str)) or "one text"
    return f"{key} in [files] cannot be {value!r}: write {right}"


def file_matches(name: str, pattern: str) -> bool:
    """Return whether a file has a name, or one like `anna*.csv`; capitals do not count."""
    name, pattern = (unicodedata.normalize("NFC", each).casefold() for each in (name, pattern))
    return name == pattern or fnmatchcase(name, pattern)


def meter_key(meter: str) -> str:
    """Return a meter's id without what people and spreadsheets change: case, spaces, first zeros.

    >>> meter_key("AT 0030 01"), meter_key("00471")
    ('at003001', '471')
    """
    key = "".join(unicodedata.normalize("NFKC", meter).casefold().split())
    return key.lstrip("0") or key
