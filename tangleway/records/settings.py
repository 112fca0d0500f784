"""The seller's data for receipts and exports: the operator, its taxes and its location."""

import re
from collections.abc import Iterator
from decimal import Decimal, InvalidOperation
from typing import Annotated, Literal, Self
from zoneinfo import ZoneInfo

import msgspec

from ledger_core import Currency
from tangleway.records.errors import RecordSettingsError

COUNTRY_3 = r"^[A-Z]{3}\Z"
"""Pattern of country codes with three letters (ISO 3166-1 alpha-3)."""

DECIMAL_MAX = 10**12
"""Maximum for prices and percentages. Without a maximum, `1e999999999` would be a valid number, and
it has a billion digits."""

USUAL_RATES = Decimal(1), Decimal(50)
"""The lowest and the highest tax rate that get no warning, besides 0. [%]"""

HOUSE_NUMBER = re.compile(
    r"(n[.º°o]* ?)?\d{1,4} ?([a-z]|bis|ter)?([-/]\w{1,4})?|s/n", re.IGNORECASE
)
"""Matches a house number, which many countries separate from its street by a comma."""

DecimalText = Annotated[str, msgspec.Meta(extra={"needs_no_quotes": True})]
"""An exact number. A file may have it with a decimal comma, or without quotes."""

ConnectorStandard = Literal[
    "CHADEMO",
    "CHAOJI",
    "DOMESTIC_E",
    "DOMESTIC_F",
    "DOMESTIC_G",
    "GBT_AC",
    "GBT_DC",
    "IEC_62196_T1",
    "IEC_62196_T1_COMBO",
    "IEC_62196_T2",
    "IEC_62196_T2_COMBO",
    "MCS",
    "SAE_J3400",
]
"""OCPI's names for the usual connectors."""


class TaxSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A tax on everything that is sold."""

    name: Annotated[str, msgspec.Meta(min_length=1, max_length=255)] = "VAT"
    """The tax's name on receipts."""
    percentage: DecimalText
    """Rate of the tax: `19`, `"19 %"`, `8.1` or `"8,1"`. [%]"""
    account_number: str = ""
    """The operator's tax number, if the records must contain it."""

    def __post_init__(self) -> None:
        digits = _plain_digits(self.percentage.replace("%", " ", 1))
        try:
            decimal(digits, "percentage")
        except ValueError as error:
            raise ValueError(
                f"percentage must be a number, such as 19 or 8.1, not {self.percentage!r}"
            ) from error
        msgspec.structs.force_setattr(self, "percentage", digits)


class OutletRecord(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An outlet, with its ids for roaming partners."""

    evse_id: Annotated[str, msgspec.Meta(min_length=1, max_length=48)]
    """The outlet's EVSE ID, such as `NL*TWY*E42*1`."""
    connector_id: Annotated[str, msgspec.Meta(min_length=1, max_length=36)] = "1"
    """The connector's id within its EVSE."""
    connector_standard: ConnectorStandard = "IEC_62196_T2"
    """The kind of plug, by its name in OCPI."""
    connector_format: Literal["SOCKET", "CABLE"] = "SOCKET"
    """Whether the driver or the outlet provides the cable."""
    connector_power_type: Literal[
        "AC_1_PHASE", "AC_2_PHASE", "AC_2_PHASE_SPLIT", "AC_3_PHASE", "DC"
    ] = "AC_3_PHASE"
    """The kind of current."""
    meter_id: Annotated[str, msgspec.Meta(max_length=255)] = ""
    """Id of the outlet's meter, if known."""


class LocationSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The location of the outlets."""

    id: Annotated[str, msgspec.Meta(min_length=1, max_length=36)]
    """The location's id for roaming partners."""
    address: Annotated[str, msgspec.Meta(min_length=1, max_length=45)]
    """Street and number."""
    city: Annotated[str, msgspec.Meta(min_length=1, max_length=45)]
    """The town or city."""
    country: Annotated[str, msgspec.Meta(pattern=COUNTRY_3)]
    """Country, three letters."""
    latitude: Annotated[str, msgspec.Meta(pattern=r"^-?[0-9]{1,2}\.[0-9]{5,7}\Z")]
    """Latitude, with five to seven decimals. [°]"""
    longitude: Annotated[str, msgspec.Meta(pattern=r"^-?[0-9]{1,3}\.[0-9]{5,7}\Z")]
    """Longitude, with five to seven decimals. [°]"""
    name: Annotated[str, msgspec.Meta(max_length=255)] = ""
    """The name under which drivers know the location."""
    postal_code: Annotated[str, msgspec.Meta(max_length=10)] = ""
    """The postcode."""
    outlets: dict[str, OutletRecord] = {}
    """The outlets by their names in the agent's settings."""


class ParkingRecord(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A car park, with its ids for partners."""

    place_id: Annotated[str, msgspec.Meta(min_length=1)]
    """Id of the place in the operator's hierarchy."""
    right_id: Annotated[str, msgspec.Meta(min_length=1)]
    """Id of the APDS right specification under which cars park."""
    version: Annotated[int, msgspec.Meta(ge=1)] = 1
    """Version number of both the place and the right specification."""


class RecordSettings(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The operator's data for all receipts and exported sessions."""

    country_code: Annotated[str, msgspec.Meta(pattern=r"^[A-Z]{2}\Z")] = ""
    """Country of the operator, two letters; only OCPI and APDS need it."""
    party_id: Annotated[str, msgspec.Meta(pattern=r"^[A-Z0-9]{3}\Z")] = ""
    """Id of the operator, three letters; only OCPI and APDS need it."""
    operator: Annotated[str, msgspec.Meta(min_length=1, max_length=100)]
    """The operator's name."""
    address: Annotated[str, msgspec.Meta(max_length=255)] = ""
    """The operator's own address for receipts, with commas between its lines; if empty, the address
    of the location."""
    time_zone: str = ""
    """The time zone of receipts and accounts, such as `Europe/Berlin`; if empty, the machine's."""
    note: Annotated[str, msgspec.Meta(max_length=500)] = ""
    """Text at the foot of each receipt, such as a phone number or why there is no VAT."""
    currency: Annotated[str, msgspec.Meta(pattern=r"^[A-Z]{3}\Z")] = ""
    """Currency of the records (ISO 4217); not needed if the network has a currency."""
    token_price: DecimalText | None = None
    """Value of one token in the records' currency, in decimal digits: "0.42". Not needed if the
    network has a currency."""
    in_cents: bool = False
    """Whether the sums in OCPI and APDS records are whole cents, as on receipts. This is always so
    if the records are in the network's own currency."""
    taxes: tuple[TaxSettings, ...] = ()
    """Taxes that are included in payments."""
    location: LocationSettings | None = None
    """The location of the outlets, for CDRs."""
    parking: ParkingRecord | None = None
    """The car park, for parking sessions."""

    def __post_init__(self) -> None:
        if self.token_price is not None:
            msgspec.structs.force_setattr(self, "token_price", _plain_digits(self.token_price))
            if decimal(self.token_price, "token_price") <= 0:
                raise ValueError("token_price must be above 0")
        try:
            _ = self.zone
        except (LookupError, ValueError, OSError) as error:
            raise ValueError(
                f"time_zone {self.time_zone!r} is unknown: write a name like Europe/Berlin"
            ) from error

    @property
    def zone(self) -> ZoneInfo | None:
        """The time zone; None for the machine's own."""
        return ZoneInfo(self.time_zone) if self.time_zone else None

    @property
    def address_lines(self) -> tuple[str, ...]:
        """The lines of the operator's address; none if it is unknown."""
        if not self.address and (place := self.location) is not None:
            return place.address, f"{place.postal_code} {place.city}".strip()
        lines: list[str] = []
        for line in self.address.splitlines():
            lines += _address_parts(line)
        return tuple(lines)

    def own_doubts(self) -> Iterator[str]:
        """Yield a sentence for each probable mistake; see `settings_warnings`."""
        lowest, highest = USUAL_RATES
        for index, tax in enumerate(self.taxes):
            rate = Decimal(tax.percentage)
            key = f"taxes[{index}].percentage"
            if 0 < rate < lowest:
                meant = f"{(rate * 100).normalize():f}"
                yield f"{key}: {rate} means only {rate} %: write {meant} for {meant} %"
            elif rate > highest:
                yield f"{key}: {rate} % is very high: write the rate alone, such as 19 or 8.1"
        if self.taxes and not self.address_lines:
            yield "address is missing: add your postal address, which a receipt with VAT needs"

    def for_partners(self, network: Currency) -> Self:
        """Return the settings with everything that OCPI and APDS need.

        Args:
            network: The network's currency. It is the default for the records.

        Raises:
            RecordSettingsError: A key is missing, or contradicts the network's currency.
        """
        settings = self
        if network.code is not None and self.currency in {"", network.code}:
            if decimal(self.token_price or "1", "token_price") != 1:
                raise RecordSettingsError(
                    f"token_price is {self.token_price}, but this network counts in"
                    f" {network.code}: leave out token_price"
                )
            settings = msgspec.structs.replace(
                self, currency=network.code, token_price=str(1), in_cents=True
            )
        for key in ("country_code", "party_id", "currency", "token_price"):
            if not getattr(settings, key):
                raise RecordSettingsError(f"the key {key} is missing: add it to the settings")
        return settings


def _address_parts(line: str) -> list[str]:
    """Split an address at its commas, except between a street and its house number.

    >>> _address_parts("Calle Mayor, 12, 28013 Madrid"), _address_parts("12, rue Haute, Lille")
    (['Calle Mayor, 12', '28013 Madrid'], ['12, rue Haute', 'Lille'])
    """
    parts: list[str] = []
    for part in filter(None, map(str.strip, line.split(","))):
        follows_street = parts and not parts[-1][-1].isdigit() and HOUSE_NUMBER.fullmatch(part)
        if follows_street or (parts and HOUSE_NUMBER.fullmatch(parts[-1])):
            parts[-1] += f", {part}"
        else:
            parts.append(part)
    return parts


def _plain_digits(text: str) -> str:
    return text.strip().replace(",", ".")


def decimal(text: str, name: str) -> Decimal:
    """Return a number from decimal digits.

    Args:
        text: The digits.
        name: The number's name, for the error message.

    Raises:
        ValueError: The text is not a number, or the number is negative.
    """
    try:
        number = Decimal(text)
    except InvalidOperation:
        number = Decimal(-1)
    if not number.is_finite() or not 0 <= number <= DECIMAL_MAX:
        raise ValueError(f"{name} must be a number, such as 0.42, not {text!r}")
    return number
