"""The folder of a whole site: its `site.toml`, where its data lies, and the tables of its parts.

`site.toml` has the site's own keys, a charger's keys if the site has outlets, and a table for each
other part. A *part* is one of the programs that `site run` starts.
Each part's table is completed here with all that the site
provides: keys, journals, ledger, broker, currency and time zone.

```
site.toml, members.csv
data/             the charger's key, journal and receipts; the site's own ledger; logs
data/kiosk/       the kiosk's keys, journal and receipts; the site's book of issued receipts
data/car_park/    the car park's key, journal and receipts
data/toll_gate/   the same for the toll gate
data/.run/        files of the running site, which each start writes again
```

`data` is laid out like a folder of `--with-ledger`, so such a site can move in with its folder.
"""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Literal, TypeAlias, TypeVar
from urllib.parse import urlsplit

import msgspec

from ledger_core import Currency, TanglewayError, currency_in_use, using_currency
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, read_file
from tangleway.node import read_policy
from tangleway.node.operators import INVITATION
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.operations.folders.network_folder import (
    CUSTOMERS,
    POLICY,
    network_name,
    read_broker_url,
)
from tangleway.operations.folders.site_folder import (
    JOURNAL,
    NODE_KEY,
    RECEIPTS,
    SELLER_KEYS,
    is_site_folder,
    last_start,
    noted_folder,
    site_folder,
)
from tangleway.operations.sites import SITE_FILE
from tangleway.operations.sites.key_lines import key_path, line_of
from tangleway.operations.sites.seller_kinds import GATE_PARTS, SELLER_KINDS, SellerPart
from tangleway.records import RecordSettings
from tangleway.runtime import is_loopback
from tangleway.settings import SettingsError, from_table, load, read_key, read_table, text_of

DATA = "data"
RUN = ".run"
RECORDS = "records.toml"

SITE_KEYS = ("currency", "time_zone", "emulated", "heartbeat", "records", "kiosk", *GATE_PARTS)
"""The keys that a whole site has in addition to those of a charger."""

NETWORK_KEYS = ("network", "ledger", "broker")
"""The keys that name a site's network, which all its sellers share."""

COMMON_KEYS = ("name", "notify", "notify_after_s", "heartbeat")
"""Further keys that belong to the site itself."""

INHERITED_KEYS = ("listen", "telemetry", "location", "position_m", "log_level", "trace_size_mb")
"""The site's keys that also apply to each seller whose table does not set them."""

OCPP_PORTS = {"ocpp16": 9016, "ocpp201": 9201}
"""The drivers of OCPP stations, with the ports at which they listen by default."""

EMULATED = "emulated"
"""The `broker` of a relay or camera that the site emulates."""

USUAL_NETWORK = "pilot"
"""The name of a site's own network, unless its file names another."""

NOT_STARTED = "tcp://127.0.0.1:0"
"""The address of a site's own node before the first start has chosen a port."""

DEVICE_BROKER = "device-broker.txt"
"""The file in which each start notes the broker of the emulated relays, loops and cameras."""

KEY_DIGITS = 12
"""Digits of a key by which the kiosk tells the site's sellers from others with the same name."""

PartName: TypeAlias = SellerPart | Literal["site", "kiosk", "records"]
Table: TypeAlias = dict[str, Any]
StructT = TypeVar("StructT", bound=msgspec.Struct)


def whole_site(path: Path) -> "SiteLayout | None":
    """Return the site whose folder, file or data folder is at a path.

    Returns:
        None for anything else, such as a plain charger's file that `site run` has never run.

    Raises:
        SettingsError: The folder's `site.toml` is not valid TOML.
    """
    file = site_file_at(path)
    if file is None:
        return None
    table = read_table(file)
    if not has_sellers(table) or "card" in table:  # A car may name its usual outlets.
        return None
    is_new = not table.keys().isdisjoint(SITE_KEYS) or table.keys().isdisjoint(
        ("key_file", "ledger")
    )
    has_run = ((noted_folder(file) or file.parent / DATA) / RUN).is_dir()
    return SiteLayout(file, table) if is_new or has_run else None


def has_sellers(table: Table) -> bool:
    """Return whether a file has outlets, or the table of a car park or toll gate."""
    return "outlets" in table or any(isinstance(table.get(part), dict) for part in GATE_PARTS)


def site_file_at(path: Path) -> Path | None:
    """Return the settings file at a path, or that of a site's folder or data folder."""
    if not path.is_dir():
        return path if path.suffix == ".toml" and path.is_file() else None
    start = last_start(path)
    files = [path / SITE_FILE, *([Path(start.settings_file)] if start else [])]
    files += [path.resolve().parent / SITE_FILE] if path.resolve().name == DATA else []
    return next(filter(Path.is_file, files), None)


@dataclass(frozen=True)
class SiteLayout:
    """A site's file as it was read, not checked yet, and the places that follow from it."""

    file: Path
    table: Table
    joined: "SiteLayout | None" = None
    """For the result of `unjoined`: the site as its file has it."""

    @property
    def folder(self) -> Path:
        return self.file.absolute().parent.resolve()

    @cached_property
    def data(self) -> Path:
        """The data folder: that of the last start, wherever it is, or else `data`."""
        return self._earlier_data or self.folder / DATA

    @property
    def run_folder(self) -> Path:
        return self.data / RUN

    @cached_property
    def has_own_ledger(self) -> bool:
        """Whether the site runs its own node.

        Files for `--with-ledger` may have any `node_key`, and a `key_file` that does not exist.
        """
        ledger = self._inner("ledger")
        if not ledger.get("node_key"):
            return "policy_file" not in ledger
        with suppress(TanglewayError):
            if read_key(self.data / NODE_KEY).public_key.hex() == ledger["node_key"]:
                return True
        if "policy_file" in ledger:
            return False
        if own := self._own_node():
            return bool(own["endpoint"] == ledger.get("endpoint"))
        files = (self._path("key_file", SITE_FILE), self._path("journal", JOURNAL))
        return not any(map(Path.exists, files))

    @property
    def unjoined(self) -> "SiteLayout | None":
        """A joined site with a kiosk, without its network's settings; None for any other site."""
        is_joined = "policy_file" in self._inner("ledger") and (self.folder / INVITATION).exists()
        if not is_joined or self.has_own_ledger or not {"kiosk", "broker"} <= self.table.keys():
            return None
        table = {key: each for key, each in self.table.items() if key not in NETWORK_KEYS}
        currency = {"currency": self.currency.code} if self.currency else {}
        return SiteLayout(self.file, _without_accounts(table) | currency, joined=self)

    @property
    def kept_ledger(self) -> "SiteLayout | None":
        """`unjoined`, if the site has that ledger already and its kiosk pays there; else None."""
        own = self.unjoined
        return own if own and is_site_folder(self.data) and not self.kiosk_pays_on_network else None

    @property
    def kiosk_pays_on_network(self) -> bool:
        """Whether a joined site's kiosk has a card for the network's ledger."""
        file = self.folder / str(self._kiosk()["card"])
        card = read_table(file) if file.is_file() else None
        if card is None or card.get("node_key") == self._own_node().get("node_key"):
            return False
        return card.get("network") == self._network().get("network")

    @property
    def currency(self) -> Currency:
        own = self._own_node() if self.has_own_ledger else {}
        codes = (each.get("currency") for each in (self.table, self._inner("ledger"), own))
        return Currency.announced(next(filter(None, codes), None))

    @property
    def sellers(self) -> tuple[SellerPart, ...]:
        gates = tuple(part for part in GATE_PARTS if part in self.table)
        return ("charger", *gates) if self.table.get("outlets") or not gates else gates

    def ignored_key_warnings(self) -> list[str]:
        """Return a warning for the keys of a charger at a site without outlets."""
        used = {*SITE_KEYS, *COMMON_KEYS, *NETWORK_KEYS, *INHERITED_KEYS, "outlets"}
        unused = [] if "charger" in self.sellers else [key for key in self.table if key not in used]
        warnings = []
        if "pricing" in unused:
            unused.remove("pricing")
            tables = " or ".join(f"[{part}.pricing]" for part in self.sellers)
            warnings.append(
                f"[pricing] has no effect, because the site has no outlets: move it to {tables}"
            )
        if unused:
            keys = ", ".join(unused)
            warnings.append(f"the site has no outlets, so these keys have no effect: {keys}")
        return warnings

    @property
    def has_chosen_broker(self) -> bool:
        """Whether its file names a broker, or its first start has chosen a port for its own."""
        return "broker" in self.table or bool(read_broker_url(self.data))

    @property
    def device_broker(self) -> str:
        """The URL of the emulated devices' broker. Before the first start, it is unused."""
        with suppress(OSError):
            return (self.run_folder / DEVICE_BROKER).read_text("ascii").strip()
        return "mqtt://127.0.0.1:1"

    @property
    def gate_folders(self) -> list[Path]:
        """The data folders of all kinds of `GATE_PARTS`, since the site may once have had them."""
        return [SELLER_KINDS[part].data_in(self.data) for part in GATE_PARTS]

    @cached_property
    def kiosk_data(self) -> Path:
        """The kiosk's folder. One that has moved in keeps the folder that it had.

        `kiosk-data` is where earlier releases kept it.
        """
        usual = self.data / "kiosk"
        released = self.folder / "kiosk-data"
        if named := self._inner("kiosk").get("data"):
            return self.folder / str(named)
        return released if released.is_dir() and not usual.is_dir() else usual

    @property
    def _records_file(self) -> Path | None:
        """The file with the data for receipts, if the site has that instead of `[records]`."""
        if "records" in self.table:
            return None
        file = self.folder / str(self._inner("kiosk").get("records") or RECORDS)
        return file if file.is_file() or self._inner("kiosk").get("records") else None

    def records(self) -> RecordSettings | None:
        """Return the seller's data and taxes; None if the site has none."""
        if "records" in self.table:
            return self.load("records", RecordSettings)
        return load(file, RecordSettings) if (file := self._records_file) else None

    def load(self, part: PartName, shape: type[StructT], *, is_part: bool = False) -> StructT:
        """Return the settings of a part; see `tangleway.settings.load`.

        Raises:
            SettingsError: The file has no such part, or a mistake in it.
        """
        table = self.table_of(part)
        is_top_level = part in {"site", "charger"}
        # Variables are for the file's top level alone: TANGLEWAY_NAME would rename all parts.
        environment: dict[str, str] | None = None if is_top_level else {}
        if is_top_level and self.joined:
            of_network = tuple(f"TANGLEWAY_{key.upper()}" for key in NETWORK_KEYS)
            environment = {
                name: each for name, each in os.environ.items() if not name.startswith(of_network)
            }
        with (
            self.naming_lines("" if is_top_level else part),
            using_currency(self.currency or currency_in_use()),
        ):
            return from_table(
                table, shape, path=self.file, environment=environment, is_part=is_part
            )

    def table_of(self, part: PartName) -> Table:
        """Return a part's table, with all that the site provides.

        Raises:
            SettingsError: The file has no such part.
        """
        if part == "site":
            return self._common()
        if part == "charger":
            return self._charger()
        if not isinstance(self.table.get(part), dict):
            raise self.mistake(part, f"the table [{part}] is missing: add it")
        if part == "kiosk":
            return self._kiosk()
        return self._records() if part == "records" else self._gate(part)

    @contextmanager
    def naming_lines(self, table: str = "") -> Iterator[None]:
        """Add the line, and the name of the table, to errors about the file's settings."""
        try:
            yield
        except SettingsError as error:
            if error.file != str(self.file):
                raise
            key = error.key
            message = error.detail
            if table:
                message = f"{table}.{message}" if key else f"{table}: {message}"
            key = ".".join(filter(None, [table, key]))
            raise self.mistake(key, message, lacks_key=error.lacks_key) from error

    def mistake(self, key: str, message: str, *, lacks_key: bool = False) -> SettingsError:
        """Return the error for a mistake at a key, such as `outlets[2].name`.

        If the key is a table, the line is that of the first key in it that the message names.
        For a table that `lacks_key`, it is the table's own line.
        """
        path = key_path(key)
        value: Any = self.table
        with suppress(LookupError, TypeError):
            for step in path:
                value = value[step]
            named = map(key_path, re.findall(r"\w[\w.]*", message.removeprefix(key)))
            if isinstance(value, dict) and not lacks_key:
                path = [*path, *next((each for each in named if each[0] in value), [])]
        line = line_of(text_of(read_file(self.file, SETTINGS_BYTES_MAX)), path)
        error = SettingsError(f"{self.file}{f', line {line}' if line else ''}: {message}")
        error.detail = message
        return error

    # --- the tables of the parts

    def _common(self) -> Table:
        own = {key: self.table[key] for key in (*COMMON_KEYS, *NETWORK_KEYS) if key in self.table}
        return own | self._network()

    def _charger(self) -> Table:
        own = {key: value for key, value in self.table.items() if key not in SITE_KEYS}
        usual: Table = {"position_m": [0, 0], "receipt_book": self._book()}
        table = usual | own | self._charger_files() | self._network()
        table |= self._with_site_pricing(own)
        if "kiosk" in self.table:
            table |= self._with_kiosk(str(self.kiosk_data / "kiosk.sock"))
        return table

    def _charger_files(self) -> Table:
        """Return the charger's files. One that has only run on a foreign ledger keeps its own."""
        if self.joined:
            return self.joined._charger_files()  # noqa: SLF001 (the same class)
        in_data = self._seller_files(self.data, SELLER_KEYS["charger"])
        if self.has_own_ledger:
            return in_data
        has_data = self._earlier_data is not None or (self.data / JOURNAL).exists()
        if "key_file" in self.table and not has_data:
            return {}
        named = {key: self.table[key] for key in in_data if key in self.table}
        if has_data and not self._path("key_file", SITE_FILE).exists():
            named.pop("key_file", None)  # `--with-ledger` has never used it.
        return in_data | named

    def _gate(self, part: SellerPart) -> Table:
        own = self._inner(part)
        if self.table.get("emulated") is True:
            own = _with_device_broker(own, self.device_broker)
        kind = SELLER_KINDS[part]
        usual: Table = {
            "name": f"{self.table.get('name')}{kind.suffix}",
            **{key: self.table[key] for key in INHERITED_KEYS if key in self.table},
            "receipt_book": self._book(),
            **self._seller_files(kind.data_in(self.data), SELLER_KEYS[kind.verb]),
        }
        return usual | own | self._network() | self._with_site_pricing(own)

    def _kiosk(self) -> Table:
        own = self._inner("kiosk")
        usual: Table = {"card": str(self.kiosk_data / "money.toml")}
        if "card" not in own:  # A kiosk that has moved in listens where it did.
            usual |= _listen_for(str(own.get("address")))
        if operator := self._inner("records").get("operator"):
            usual["name"] = str(operator)[:80]
        if self.table.get("emulated") is True:
            usual["emulated"] = True

        sellers = [self._seller_name(each) for each in self.sellers]
        names = [each.partition("@")[0] for each in sellers]
        others = own.get("sellers", [])
        if isinstance(others, list):
            others = sellers + [each for each in others if str(each).partition("@")[0] not in names]
        provided = {"sellers": others, "data": str(self.kiosk_data), "records": self._records_path}
        return usual | own | provided

    def _book(self) -> Table:
        """Return the table of the site's book of receipts: the kiosk's, or else the charger's."""
        if "kiosk" in self.table or self.kiosk_data.is_dir():
            return {"records": self._records_path, "kiosk": str(self.kiosk_data)}
        folder = (self.table | self._charger_files()).get("receipts", RECEIPTS)
        return {"records": self._records_path, "folder": folder}

    @property
    def _records_path(self) -> str:
        """The file from which the running parts read the seller's data; empty if there is none."""
        has_table = "records" in self.table
        return str(self.run_folder / RECORDS if has_table else self._records_file or "")

    def _records(self) -> Table:
        return self._zone() | self._inner("records")

    def _network(self) -> Table:
        """Return the network, ledger and broker, which all sellers share."""
        ledger = self.table.get("ledger", {})
        policy = self.data / POLICY
        if not isinstance(ledger, dict):
            return {}
        if self.has_own_ledger:
            own = self._own_node()
            usual = {"endpoint": NOT_STARTED} | {
                key: own[key] for key in ("endpoint", "publish") if key in own
            }
            ledger = usual | ledger | {"node_key": own.get("node_key", "0" * 64)}
            shared: Table = {"network": USUAL_NETWORK}
        else:
            policy = self.folder / str(ledger.get("policy_file", POLICY))
            shared = {}

        with suppress(TanglewayError):
            shared["network"] = network_name(read_policy(policy))
        if url := read_broker_url(self.data):
            shared["broker"] = {"url": url}
        shared |= {key: self.table[key] for key in ("network", "broker") if key in self.table}
        currency = {"currency": self.currency.code} if self.currency else {}
        return shared | {"ledger": currency | ledger}

    def _with_site_pricing(self, seller: Table) -> Table:
        pricing = seller.get("pricing")
        if not isinstance(pricing, dict):
            return {}
        return {"pricing": {"customers_file": str(self.data / CUSTOMERS)} | self._zone() | pricing}

    def _with_kiosk(self, socket: str) -> Table:
        """Return the charger's settings that lead staff and card readers to the kiosk."""
        outlets = self.table.get("outlets")
        drivers = dict(self._inner("drivers"))
        for outlet in outlets if isinstance(outlets, list) else ():
            driver = outlet.get("driver") if isinstance(outlet, dict) else None
            if str(driver) in OCPP_PORTS and isinstance(drivers.get(str(driver), {}), dict):
                drivers[str(driver)] = drivers.get(str(driver), {}) | {"kiosk": socket}
        return {"kiosk_socket": socket} | ({"drivers": drivers} if drivers else {})

    def _seller_name(self, part: PartName) -> str:
        """Return a seller's name, with the digits of its key once it has one."""
        table = self.table_of(part)
        with suppress(TanglewayError):
            key = read_key(self.folder / str(table["key_file"])).public_key
            return f"{table.get('name')}@{key.hex()[:KEY_DIGITS]}"
        return str(table.get("name"))

    @staticmethod
    def _seller_files(folder: Path, key: str) -> Table:
        files = {"key_file": key, "journal": JOURNAL, "receipts": RECEIPTS}
        return {setting: str(folder / name) for setting, name in files.items()}

    def _zone(self) -> Table:
        return {"time_zone": self.table["time_zone"]} if "time_zone" in self.table else {}

    def _own_node(self) -> Table:
        """Return the table `[ledger]` of the site's own node; empty before its first start."""
        file = self.data / AGENTS
        return dict(read_table(file).get("ledger", {})) if file.is_file() else {}

    @cached_property
    def _earlier_data(self) -> Path | None:
        if "key_file" not in self.table:  # Only older files have folders without a note.
            return noted_folder(self.file)
        with self.naming_lines():
            folder = site_folder(self.file)
        return folder and folder.resolve()

    def _inner(self, key: str) -> Table:
        """Return a table of the file; empty if it is missing or no table."""
        value = self.table.get(key)
        return value if isinstance(value, dict) else {}

    def _path(self, key: str, usual: str) -> Path:
        return self.folder / str(self.table.get(key, usual))


def _without_accounts(value: Any) -> Any:  # noqa: ANN401 (any value of a TOML file)
    """Return settings without their lists of accounts, whose addresses name the network."""
    if isinstance(value, dict):
        kept = [key for key in value if key not in {"accounts", "kiosks"}]
        return {key: _without_accounts(value[key]) for key in kept}
    return [*map(_without_accounts, value)] if isinstance(value, list) else value


def _with_device_broker(table: Table, broker: str) -> Table:
    """Return a seller's table in which the emulated devices have the address of their broker."""
    found = {
        key: _with_device_broker(each, broker) if isinstance(each, dict) else each
        for key, each in table.items()
    }
    return found | {"broker": broker} if found.get("broker") == EMULATED else found


def _listen_for(address: str) -> Table:
    """Return where a kiosk listens if phones reach it directly, without a web server in between."""
    with suppress(ValueError):
        parts = urlsplit(address)
        if parts.scheme == "http" and parts.port:
            host = "127.0.0.1" if is_loopback(parts.hostname) else "0.0.0.0"  # noqa: S104
            return {"listen": f"{host}:{parts.port}"}
    return {}
