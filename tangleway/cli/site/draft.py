"""The answers for a new site: their defaults, their checks, and the `site.toml` that they make."""

import json
import re
import socket
import sys
import tempfile
from collections.abc import Callable, Mapping
from contextlib import suppress
from decimal import Decimal
from importlib.resources import files
from pathlib import Path
from string import Template
from typing import Any, Self
from unicodedata import normalize

import msgspec
import typer

from charger_agent.drivers import VOLTAGE_V
from charger_agent.drivers.contract import DIRECT_CURRENT_W
from charger_agent.drivers.phases import phases_by_rating
from ledger_core import TOKEN, Currency, InputError, using_currency
from parking_agent.settings import BAYS_MAX
from tangleway.basics.terminal_lines import remark
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, read_file
from tangleway.cli.site.join import check_currency
from tangleway.cli.site.new_tables import car_park_hint, car_park_tables, toll_gate_tables
from tangleway.cli.site.own_driver import EXAMPLE_OPTIONS
from tangleway.node.operators import Invitation
from tangleway.operations.folders.network_currency import named_currency
from tangleway.operations.networks.joining import read_invitation, read_location
from tangleway.operations.sites import SITE_FILE
from tangleway.operations.sites.layout import OCPP_PORTS, SiteLayout
from tangleway.operations.sites.own_address import lan_address
from tangleway.operations.sites.site_file import check_files_and_devices, read_parts
from tangleway.operations.sites.supply import GridSupply, outlet_power, power_text, watts, with_unit
from tangleway.runtime.accounts import machine_zone
from tangleway.settings import SettingsError, read_table
from tangleway.settings.prices_in_cents import PER_EURO, Goods
from tangleway.settings.quantities import LOOKS_LIKE_BASE_UNITS

_SUGGESTED = """
    AED AUD BGN BRL CAD CHF CNY CZK DKK EUR GBP HKD HUF ILS INR MXN NOK NZD PLN RON RSD SEK SGD USD
    ZAR
"""
"""The currencies whose worth is steady enough to suggest a price and a limit."""

# The suggested price of a kWh, and the least limit of one purchase. [euros]
USUAL_PRICE = Decimal("0.49")
USUAL_UP_TO = 80

# The suggested prices of an hour's parking, and of a crossing. [euros]
USUAL_HOUR = Decimal(2)
USUAL_TOLL = Decimal("2.50")

PURCHASE_HOURS = 24
"""The parking time that the limit of one purchase covers. [h]"""

PURCHASE_KWH = 160
"""The energy that the limit of one purchase covers: more than a car's battery holds. [kWh]"""

NAME_LENGTH_MAX = 56
"""The longest name of a site whose car park can be named after it. [characters]"""

PAGE_PORT = 8080
PORTS_TRIED = 100
CONNECTORS_MAX = 16

QUESTIONS = {
    "sells": "What the site sells, one or more of: charging, parking, tolls",
    "operator": "Your name or company, for receipts",
    "postal_address": "Your postal address",
    "currency": "Currency",
    "vat": "VAT in percent",
    "tax_number": "Your VAT number",
    "time_zone": "Time zone",
    "supply": "Supply for all outlets: phases x fuse, voltage",
    "price": "Price of a kWh, VAT included",
    "bays": "Number of bays",
    "parking_price": "Price of an hour's parking, VAT included",
    "toll": "Toll for a car, VAT included",
    "address": "Address at which phones reach this machine",
    "station": "Stations, each as NAME:CONNECTORS",
    "rating": "Power or current of each outlet",
    "phases": "Phases of each outlet: 1, 3 or dc",
}
"""What a terminal is asked, by the option that answers it."""

KEYS_BY_SERVICE = {
    "charging": ("supply", "grid_limit", "price", "station", "rating", "phases"),
    "parking": ("bays", "parking_price"),
    "tolls": ("toll",),
}
"""The answers that matter only if the site sells that service."""

PRICES = {"price": Goods.ENERGY, "parking_price": Goods.PARKING, "toll": Goods.TOLL}
"""What each price is for."""


class SiteDraft(msgspec.Struct):
    """The answers for a new site, as people have typed them."""

    name: str
    driver: str
    is_emulated: bool
    answers: dict[str, str]
    is_gantry: bool = False
    heading: float | None = None
    invitation: Invitation | None = None
    location: str = ""
    """The line with the site's location, if it is known."""
    taken_ports: set[int] = set()

    @classmethod
    def of_options(cls, folder: Path, options: Mapping[str, Any]) -> Self:
        """Return the draft for the options of `site new`, by their parameters' names."""
        if (options["heading"] is not None) != bool(options["gantry"] and options["location"]):
            raise InputError("real cars need --gantry, --location and --heading: give all three")
        chosen = {
            "charging": options["station"] or options["driver"],
            "parking": options["bays"] is not None or options["parking_price"] is not None,
            "tolls": options["toll"] is not None or options["gantry"],
        }
        given = {key: options.get(key) for key in (*QUESTIONS, "up_to")}
        given["sells"] = " ".join(service for service in chosen if chosen[service]) or None
        given["station"] = " ".join(options["station"] or ()) or None
        given["supply"] = options["supply"] or options["grid_limit"]
        given["grid_limit"] = options["grid_limit"] if options["supply"] else None
        return cls(
            _site_name(folder),
            driver=options["driver"] or "ocpp16",
            is_emulated=options["emulated"],
            answers={key: value.strip() for key, value in given.items() if value is not None},
            is_gantry=options["gantry"],
            heading=options["heading"],
        )

    def place(self, folder: Path, *, join: Path | None, location: str | None) -> None:
        """Set the site's network and location, and leave their ports to the sites beside it."""
        self.location = f"location = {read_location(location)}" if location else ""
        if join is not None:
            self.invitation = read_invitation(join)
            if self.invitation.currency:
                self.answers.setdefault("currency", self.invitation.currency)
            check_currency(self._currency, self.invitation)
        with suppress(OSError):
            for other in folder.absolute().parent.glob(f"*/{SITE_FILE}"):
                self.taken_ports.update(
                    map(int, re.findall(rb":([0-9]{4})\b", read_file(other, SETTINGS_BYTES_MAX)))
                )

    def open_questions(self) -> list[str]:
        """Return the keys of the questions that have no answer yet."""
        needless = self._unused_keys | (set() if self._has_ocpp else {"station", "phases"})
        return [key for key in QUESTIONS if key not in needless and key not in self.answers]

    def ask(self) -> None:
        """Ask for each missing answer, until it is valid."""
        self._check_so_far()
        while questions := self.open_questions():
            key = questions[0]
            usual = self.value(key)
            remark(f"{QUESTIONS[key]}{f' [{usual}]' if usual else ''}: ", end="")
            if not (line := sys.stdin.readline()):
                raise typer.Abort
            self.answers[key] = line.strip() or usual
            try:
                self._check_so_far()
            except InputError as error:
                remark(f"  {error}")
                del self.answers[key]

    def _check_so_far(self) -> None:
        """Check the answers; prices may be unknown yet."""
        prices = {key: "1" for key in PRICES if key not in self._unused_keys}
        msgspec.structs.replace(self, answers=prices | self.answers).checked_text()

    @property
    def services(self) -> set[str]:
        """What the site sells, as keys of `KEYS_BY_SERVICE`. Their beginnings are enough."""
        found = set[str]()
        for word in re.findall(r"[^\s,;+&]+", self.value("sells").lower()):
            meant = {each for each in KEYS_BY_SERVICE if each.startswith(word)}
            if not meant and word != "and":
                raise InputError(f"a site cannot sell {word!r}: write charging, parking or tolls")
            found |= meant
        if not found:
            raise InputError("a site must sell something: write charging, parking or tolls")
        return found

    @property
    def has_outlets(self) -> bool:
        return "charging" in self.services

    @property
    def _unused_keys(self) -> set[str]:
        unsold = KEYS_BY_SERVICE.keys() - self.services
        return {key for service in unsold for key in KEYS_BY_SERVICE[service]}

    def value(self, key: str) -> str:
        """Return an answer, or its default."""
        if key in self.answers:
            return self.answers[key]
        usual: dict[str, Callable[[], str]] = {
            "operator": lambda: self.name,
            "postal_address": lambda: "1 Example Road, 12345 Example" * self.is_emulated,
            "currency": lambda: "EUR",
            "vat": lambda: "19",
            "time_zone": lambda: machine_zone() or "UTC",
            "supply": lambda: "3 x 32 A, 400 V",
            "sells": lambda: "charging",
            "price": lambda: self._suggested(USUAL_PRICE),
            "bays": lambda: "20",
            "parking_price": lambda: self._suggested(USUAL_HOUR),
            "toll": lambda: self._suggested(USUAL_TOLL),
            "address": lambda: f"http://{self._host(lan_address)}:{self._free_port(PAGE_PORT)}",
            "station": lambda: "CP1:2",
            "rating": self._usual_rating,
            "phases": self._usual_phases,
            "up_to": self._suitable_limit,
        }
        return usual.get(key, str)()

    def _sum(self, key: str) -> str:
        """Return an amount of money; a large one needs its currency's code in the file."""
        text = self.value(key)
        is_large = re.fullmatch(r"[0-9]{1,20}([.,]00?)?", text.strip()) and (
            self._currency.parse(text) >= LOOKS_LIKE_BASE_UNITS * TOKEN
        )
        return f"{text} {self._currency.code}" if is_large and self._currency else text

    def _suggested(self, euros: Decimal) -> str:
        return f"{euros * self._per_euro:.2f}" if self._per_euro else ""

    def checked_text(self) -> str:
        """Return the text of `site.toml`.

        Raises:
            InputError: An answer is invalid.
        """
        # An own driver's file does not exist yet, so the answers are checked with a built-in one.
        text = msgspec.structs.replace(self, driver=self._ocpp_driver)._text()  # noqa: SLF001
        with tempfile.TemporaryDirectory(prefix="tangleway-site-") as folder:
            file = Path(folder, SITE_FILE)
            file.write_text(text, "utf-8")
            try:
                with using_currency(self._currency):
                    check_files_and_devices(read_parts(SiteLayout(file, read_table(file))))
            except SettingsError as error:
                raise InputError(error.detail or str(error)) from error
        return self._text()

    def _text(self) -> str:
        self._check_prices()
        values = {key: self.value(key) for key in (*QUESTIONS, "up_to")}
        values["up_to"] = self._sum("up_to")
        values |= {"name": self.name, "currency": self._currency.code or ""}
        quoted = {key: _quoted(value) for key, value in values.items()}
        return _template("site").substitute(
            quoted,
            supply=self._supply_lines() if self.has_outlets else "",
            charger=self._charger_tables() if self.has_outlets else "",
            gates=self._gate_tables(),
            location=self.location or "# location = [48.1371, 11.5754]",
            emulated=str(self.is_emulated).lower(),
            no_vat="# " if values["vat"].strip("0.,% ") == "" else "",
        )

    def _check_prices(self) -> None:
        if unused := sorted(self._unused_keys & self.answers.keys()):
            raise InputError(
                f"{_option_of(unused[0])} is for outlets: add --station, or leave it out; an hour's"
                " parking has --parking-price"
            )
        for key, goods in PRICES.items():
            if key in self._unused_keys:
                continue
            if not self.value(key):
                raise InputError(
                    f"the price of {goods.words} in {self._currency.code} is missing: add"
                    f" {_option_of(key)}"
                )
            self._currency.parse(self.value(key))

    def price_warnings(self) -> list[str]:
        """Return a sentence for each price that is probably meant in cents."""
        sold = [key for key in PRICES if key not in self._unused_keys]
        with using_currency(self._currency):
            found = [PRICES[key].warning(self._currency.parse(self.value(key))) for key in sold]
        return list(filter(None, found))

    def _supply_lines(self) -> str:
        supply = self._supply
        return _template("supply").substitute(
            grid_limit=_quoted(self._site_power()),
            no_supply="" if supply else "# ",
            site_phases=supply.outlet_phases if supply else 3,
            site_voltage=self._voltage_v,
        )

    def _charger_tables(self) -> str:
        port = self._free_port(OCPP_PORTS[self._ocpp_driver])
        host = self._host(lambda: "0.0.0.0")  # noqa: S104
        return _template("outlets").substitute(
            outlets="\n".join(self._outlet_lines()),
            driver=self._ocpp_driver,
            no_ocpp="" if self._has_ocpp else "# ",
            listen=_quoted(f"ws://{host}:{port}/ocpp"),
            price=_quoted(self._sum("price")),
        )

    def _gate_tables(self) -> str:
        if self.services == {"charging"}:
            return car_park_hint(price=_quoted(self._suggested(USUAL_HOUR) or "2.00"))
        text = ""
        if "parking" in self.services:
            price = _quoted(self._sum("parking_price"))
            text += car_park_tables(bays=self._bays, price=price, is_emulated=self.is_emulated)
        if "tolls" in self.services:
            text += toll_gate_tables(
                price=_quoted(self._sum("toll")),
                is_gantry=self.is_gantry,
                heading=self.heading,
                is_emulated=self.is_emulated,
            )
        return text

    @property
    def _bays(self) -> int:
        text = self.value("bays")
        if not (re.fullmatch(r"[0-9]{1,9}", text) and 1 <= int(text) <= BAYS_MAX):
            raise InputError(f"a car park cannot have {text!r} bays: write 1 to {BAYS_MAX}")
        return int(text)

    def _site_power(self) -> str:
        supply = self._supply
        limit = self.value("grid_limit")
        most_w = (
            supply.power_w(is_direct=self.phases == "dc") if supply else watts(self.value("supply"))
        )
        if watts(limit) > most_w:
            raise InputError(f"the supply gives only {power_text(most_w)}: lower --grid-limit")
        return with_unit(limit) if limit else power_text(most_w)

    def _outlet_lines(self) -> list[str]:
        phases = self.phases
        power = with_unit(self.value("rating"))
        if phases:
            power = outlet_power(self.value("rating"), phases=phases, voltage_v=self._voltage_v)
        rating = _quoted(power)
        if not self._has_ocpp:
            outlet = f'name = "1", power_w_max = {rating}, driver = "{self.driver}"'
            return [f"    {{ {outlet}, options = {EXAMPLE_OPTIONS} }},"]
        lines: list[str] = []
        wiring = {"": "", "dc": ', phases = "dc"'}.get(phases, f", phases = {phases}")
        by_rating = phases_by_rating(watts(power), voltage_v=self._voltage_v)
        if phases == "3" and not by_rating.is_assumed:
            wiring = ""  # The rating implies it.
        for word in self.value("station").replace(",", " ").split():
            name, _, count = word.partition(":")
            if (count or "1") not in map(str, range(1, CONNECTORS_MAX + 1)):
                raise InputError(
                    f"{word} is not a station with its connectors: write it like CP1:2"
                )
            for connector in range(1, int(count or 1) + 1):
                options = f"{{ station = {_quoted(name)}, connector = {connector}{wiring} }}"
                lines.append(
                    f'    {{ name = "{len(lines) + 1}", power_w_max = {rating},'
                    f' driver = "{self.driver}", options = {options} }},'
                )
        return lines

    def _usual_rating(self) -> str:
        phases = self.answers.get("phases", "").lower()
        if phases == "dc":
            return "50 kW"
        if phases == "1" or self.has_one_phase:
            return "7.4 kW"
        return "22 kW" if self._has_ocpp else "11 kW"

    def _usual_phases(self) -> str:
        """Return the phases that the rating shows; empty if it fits one as well as three."""
        if (rating_w := watts(self.value("rating"))) > DIRECT_CURRENT_W:
            return "dc"
        if self.has_one_phase or not rating_w:  # A rating in amperes is right for any phases.
            return "1" if self.has_one_phase else "3"
        number, is_assumed = phases_by_rating(rating_w, voltage_v=self._voltage_v)
        return "" if is_assumed and number > 1 else str(number)

    def _suitable_limit(self) -> str:
        """Return a round sum that fills any battery, and pays for a day's parking and a toll."""
        quantities = {"price": PURCHASE_KWH, "parking_price": PURCHASE_HOURS, "toll": 2}
        full = max(
            quantity * self._currency.parse(self.value(key)) // TOKEN
            for key, quantity in quantities.items()
            if key not in self._unused_keys
        )
        limit = max(full, USUAL_UP_TO * self._per_euro, 1)
        return str(round(limit, 2 - len(str(limit))))

    def _free_port(self, usual: int) -> int:
        """Return the usual port, or the next one that no program or neighbour uses."""
        for port in sorted(set(range(usual, usual + PORTS_TRIED)) - self.taken_ports):
            with suppress(OSError), socket.create_server(("127.0.0.1", port)):
                return port
        return usual

    def _host(self, for_real_ones: Callable[[], str]) -> str:
        return "127.0.0.1" if self.is_emulated else for_real_ones()

    @property
    def _supply(self) -> GridSupply | None:
        """The supply; None if only its power is known."""
        return None if watts(text := self.value("supply")) else GridSupply.parse(text)

    @property
    def _voltage_v(self) -> int:
        return self._supply.voltage_v if self._supply else VOLTAGE_V

    @property
    def has_one_phase(self) -> bool:
        return self._supply is not None and self._supply.outlet_phases == 1

    @property
    def phases(self) -> str:
        """The phases of each outlet: `1`, `3` or `dc`; empty if they are unknown."""
        if (phases := self.value("phases").lower()) not in {"", "1", "3", "dc"}:
            raise InputError(f"an outlet cannot have {phases!r} phases: write 1, 3 or dc")
        if phases == "3" and self.has_one_phase:
            raise InputError("an outlet cannot have three phases at this supply: write 1 or dc")
        return phases

    @property
    def _has_ocpp(self) -> bool:
        return self.driver in OCPP_PORTS

    @property
    def _ocpp_driver(self) -> str:
        return self.driver if self._has_ocpp else "ocpp16"

    @property
    def _currency(self) -> Currency:
        return named_currency(self.value("currency"))

    @property
    def _per_euro(self) -> int:
        code = self._currency.code or ""
        return PER_EURO[code] if code in _SUGGESTED.split() else 0


def _template(name: str) -> Template:
    return Template(files(__package__).joinpath(f"{name}.toml.template").read_text("utf-8"))


def _option_of(key: str) -> str:
    return f"--{key.replace('_', '-')}"


def _site_name(folder: Path) -> str:
    """Return the name of a folder's site, with only the characters that addresses allow."""
    letters = normalize("NFKD", folder.resolve().name).encode("ascii", "ignore").decode()
    return re.sub(r"[^A-Za-z0-9._-]+", "-", letters).strip("._-")[:NAME_LENGTH_MAX] or "site"


def _quoted(text: str) -> str:
    """Return a text as a TOML string."""
    plain = text.encode(errors="replace").decode()
    return json.dumps(plain, ensure_ascii=False).replace("\x7f", "\\u007F")
