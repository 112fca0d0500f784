"""Checks all of a `site.toml` before anything starts, and names the line of the first mistake."""

import difflib
import random
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import msgspec

import parking_agent
from charger_agent import ChargerSettings, DriverSetup, SharedParts, load_driver
from ledger_core import InputError, TanglewayError
from parking_agent import GateDriverSetup, ParkingSettings
from tangleway.kiosk import KioskSettings
from tangleway.operations.sites.layout import NETWORK_KEYS, OCPP_PORTS, SITE_KEYS, SiteLayout
from tangleway.records import RecordSettings
from tangleway.runtime import SystemClock
from tangleway.runtime.accounts import zone_named
from tangleway.settings import CurrencyCode, from_table, settings_warnings


class SiteKeys(msgspec.Struct, frozen=True, kw_only=True):
    """The keys that `site.toml` has in addition to those of a charger.

    The site provides what its processes need to work together: their keys and journals, the ledger
    and the broker, and their position. Of a charger's required keys, it needs only `name`,
    `outlets` and `pricing`. To join a network of others, set `ledger` and `broker`.
    """

    currency: CurrencyCode | None = None
    """The currency of all prices, such as `EUR`. Without one, prices are in tokens."""
    time_zone: str = ""
    """The time zone of prices by the hour and of receipts, such as `Europe/Berlin`."""
    emulated: bool = False
    """Whether `site run` also starts emulated stations, to try the site without hardware."""
    records: dict[str, object] | None = None
    """The seller's address and taxes, for receipts and exports."""
    kiosk: dict[str, object] | None = None
    """The page on which visitors buy. The site sets its `sellers`, `card` and `data`."""
    car_park: dict[str, object] | None = None
    """A car park at the same site. It shares the site's network, ledger and broker."""


@dataclass(frozen=True, kw_only=True)
class PartSettings:
    """The settings of all parts of a site."""

    layout: SiteLayout
    charger: ChargerSettings
    car_park: ParkingSettings | None
    kiosk: KioskSettings | None
    records: RecordSettings | None
    is_emulated: bool

    @property
    def sellers(self) -> list[ChargerSettings | ParkingSettings]:
        return [self.charger, *filter(None, [self.car_park])]

    @property
    def stations(self) -> dict[str, str]:
        """The address to which each OCPP station connects, without its name."""
        return {
            str(options["station"]): str(
                options.get("listen", f"ws://127.0.0.1:{OCPP_PORTS[outlet.driver]}/ocpp")
            )
            for outlet in self.charger.outlets
            if outlet.driver in OCPP_PORTS and (options := self.charger.options_of(outlet))
        }

    def settings_warnings(self) -> Iterator[str]:
        """Yield a sentence for each probable mistake that no seller reports itself."""
        for settings in filter(None, [self.kiosk, self.records]):
            yield from settings_warnings(settings)
        if self.kiosk and not self.records:
            yield "the table [records] is missing, so receipts have neither your address nor VAT"


def read_parts(layout: SiteLayout) -> PartSettings:
    """Return the settings of a site's parts.

    Raises:
        SettingsError: The file has a mistake.
    """
    _check_keys(layout)
    with layout.naming_lines():
        own = from_table(layout.table, SiteKeys, path=layout.file, environment={}, is_part=True)
    _check_agreement(layout, own)
    _check_outlet_names(layout)
    return PartSettings(
        layout=layout,
        charger=layout.load("charger", ChargerSettings),
        car_park=None if own.car_park is None else layout.load("car_park", ParkingSettings),
        records=layout.records(),
        kiosk=None if own.kiosk is None else layout.load("kiosk", KioskSettings),
        is_emulated=own.emulated,
    )


def check_files_and_devices(site: PartSettings) -> None:
    """Check the files that a site's settings name, and the options of its drivers.

    Drivers look for their files in the current folder, which must be the site's.

    Raises:
        SettingsError: One of them is missing or invalid.
    """
    layout, kiosk = site.layout, site.kiosk
    files = {"ledger.policy_file": "" if layout.has_own_ledger else site.charger.ledger.policy_file}
    if kiosk is not None:
        files |= {"kiosk.logo": kiosk.logo, "kiosk.stripe_key_file": kiosk.stripe_key_file}
    for key, file in files.items():
        if file and not Path(file).is_file():
            raise layout.mistake(
                key, f"{key}: {file} does not exist: put it there, or correct this"
            )

    if not layout.has_own_ledger and not site.charger.ledger.node_key:
        raise layout.mistake("ledger", "ledger: node_key is missing: copy it from agents.toml")
    if site.car_park and site.car_park.name == site.charger.name:
        raise layout.mistake("car_park.name", "car_park.name is the site's name: choose another")
    _check_chargers(site)
    _check_barriers(site)


def _check_keys(layout: SiteLayout) -> None:
    known = [*SITE_KEYS, *(each.encode_name for each in msgspec.structs.fields(ChargerSettings))]
    for key in layout.table:
        if key not in known:
            similar = difflib.get_close_matches(key, known, n=1)
            hint = f"did you mean {similar[0]}?" if similar else f"allowed: {', '.join(known)}"
            raise layout.mistake(key, f"{key} is unknown here: {hint}")


def _check_agreement(layout: SiteLayout, own: SiteKeys) -> None:
    """Check that no table contradicts a setting of the whole site, such as its time zone."""
    try:
        zone_named(own.time_zone)
    except ValueError as error:
        raise layout.mistake("time_zone", f"time_zone: {error}") from error

    repeated = {
        "time_zone": ("pricing", "records", "car_park.pricing"),
        "currency": ("ledger",),
    }
    for key, tables in repeated.items():
        for name in tables if key in layout.table else ():
            table: object = layout.table
            for step in name.split("."):
                table = table.get(step) if isinstance(table, dict) else None
            if isinstance(table, dict) and table.get(key, layout.table[key]) != layout.table[key]:
                raise layout.mistake(
                    f"{name}.{key}",
                    f"{name}.{key} is not the site's {key}, {layout.table[key]}: correct one",
                )

    for key in NETWORK_KEYS:
        if key in (own.car_park or {}):
            raise layout.mistake(
                f"car_park.{key}", f"the car park uses the site's {key}: delete car_park.{key}"
            )
    if own.records is not None and "records" in (own.kiosk or {}):
        raise layout.mistake(
            "kiosk.records", "the kiosk uses the table [records]: delete kiosk.records"
        )


def _check_outlet_names(layout: SiteLayout) -> None:
    outlets, names = layout.table.get("outlets"), list[object]()
    for index, outlet in enumerate(outlets if isinstance(outlets, list) else ()):
        name = outlet.get("name") if isinstance(outlet, dict) else None
        if name is not None and name in names:
            raise layout.mistake(
                f"outlets[{index}].name", f"two outlets have the name {name}: give each its own"
            )
        names.append(name)


def _check_chargers(site: PartSettings) -> None:
    """Create the driver of each outlet, which checks its options and connects to nothing."""
    shared = SharedParts()
    for index, outlet in enumerate(site.charger.outlets):
        setup = DriverSetup(
            outlet=outlet.name,
            power_w_max=outlet.power_w_max,
            fallback_w=outlet.fallback_w,
            options=site.charger.options_of(outlet),
            clock=SystemClock(),
            random=random.Random(0),  # noqa: S311 (the driver is thrown away)
            agent=site.charger.name,
            shared=shared,
        )
        try:
            load_driver(outlet.driver)(setup)
        except InputError as error:
            common = site.charger.drivers.get(outlet.driver, {}).keys() - outlet.options.keys()
            is_common = any(key in str(error) for key in common - {"kiosk"})
            key = f"drivers.{outlet.driver}" if is_common else f"outlets[{index}]"
            raise site.layout.mistake(key, f"{key}: {error}") from error


def _check_barriers(site: PartSettings) -> None:
    park = site.car_park
    for name, barrier in {**park.ways_in, **park.ways_out}.items() if park else ():
        setup = GateDriverSetup(
            gate=name,
            opens_on_fault=barrier.opens_on_fault,
            pulse_s=barrier.pulse_s,
            options=barrier.options,
            clock=SystemClock(),
            random=random.Random(0),  # noqa: S311 (as above)
        )
        try:
            parking_agent.load_driver(barrier.driver)(setup)
        except TanglewayError as error:
            lanes = "entries." if park and name in park.entries else ""
            key = f"car_park.{'exits.' if park and name in park.exits else lanes}{name}"
            raise site.layout.mistake(key, f"{key}: {error}") from error
