"""Finds the programs behind settings files and folders, and the files that each one needs.

A *program* is a seller, a car, a card's holder, a kiosk, a node, a validator or a treasurer.
A seller that runs with `--with-ledger` is one program together with its node, and so is a site.
Each file or folder of a program is an *item*. All paths are absolute.
"""

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import nullcontext, suppress
from enum import StrEnum
from pathlib import Path

import msgspec

from ledger_core import InputError, TanglewayError
from tangleway.buying import read_card
from tangleway.node.operators import INVITATION, SAVED_NETWORK
from tangleway.node.store import has_ledger
from tangleway.operations.folders import site_folder as site
from tangleway.operations.folders.network_currency import AGENTS
from tangleway.operations.folders.network_folder import (
    MACHINE,
    NAMES,
    TREASURY,
    KnownNetwork,
    node_in,
)
from tangleway.operations.folders.settings_files import kind_of
from tangleway.operations.folders.watched_site import card_in, is_car
from tangleway.operations.sites.layout import SiteLayout, whole_site
from tangleway.runtime import BrokerSettings, LedgerSettings, is_journal_missing, marker_of
from tangleway.settings import FilePath, SettingsError, load, read_key, read_table

MANIFEST = "backup.json"
"""The file that describes a backup. Folders that have it are not searched."""

DEPTH_MAX = 3
"""Levels of folders that are searched: enough for `/var/lib/tangleway/tangleway/chargers/mill`."""

OWNERS_FILES = re.compile(
    r".*\.(toml|toml\.data|key|key\.next|key\.until-.*|change|gone|txt|operator\.jsonl)"
    r"|genesis|wallet\.json|names\.db|(sellers|uptime)\.sqlite"
)
"""Matches the names of the files that are copied from a folder even if no settings name them."""

FILE_SETTING = re.compile(r"(?!customers_file$)((.*_)?file|card|records|logo|certificate.*)")
"""Matches the settings whose files must exist."""

DEVICE_FOLDERS = ("/dev/", "/proc/", "/sys/")
"""Folders whose files belong to the machine, even if settings name them."""

SHARED_MEMORY = "/dev/shm"  # noqa: S108 (nothing is created there but the owner's own files)
"""The exception among them: owners keep secrets there."""

CARD_FOLDERS = ("cards", "sellers")
"""The parts of the user's state folder that have a folder for each card."""


class ItemKind(StrEnum):
    """How an item is copied; a backup copies the kinds in this order."""

    FILE = "file"
    KEY = "key"
    JOURNAL = "journal"
    RECEIPTS = "receipts"
    LEDGER = "ledger"


class Item(msgspec.Struct, frozen=True):
    """A file or folder of a program."""

    path: str
    kind: ItemKind = ItemKind.FILE

    def exists(self) -> bool:
        """Return whether the item exists and has its data."""
        path = Path(self.path)
        if self.kind is ItemKind.LEDGER:
            return has_ledger(path)
        if self.kind is ItemKind.JOURNAL:
            return not is_journal_missing(path)
        return path.exists()


class OwnedProgram(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A program, with its items and what is needed to find a running copy of it."""

    verb: str = ""
    """The command that starts it, `card` or `treasury`; empty for an agent on a shared ledger."""
    settings_file: str = ""
    """Empty for a site folder whose settings are unknown."""
    site_folder: str = ""
    """Its folder of `--with-ledger`, if any."""
    items: tuple[Item, ...]
    """Everything that it needs, even if that is missing."""
    network: str = ""
    node: str = ""
    """The address of its own node, or else of the node that it uses."""
    node_key: str = ""
    """That node's public key, hexadecimal."""
    account: str = ""
    """The public key of an agent that has no ledger of its own, hexadecimal."""
    broker: str = ""
    """That agent's broker."""
    own_log: tuple[str, str] | None = None
    """The network and node key of that agent's own ledger, if it is a joined site."""
    page: str = ""
    """A kiosk's address."""

    @property
    def label(self) -> str:
        """The path by which people know the program."""
        return self.settings_file or self.site_folder

    def paths(self, *kinds: ItemKind) -> list[Path]:
        """Return the paths of its items of some kinds."""
        return [Path(item.path) for item in self.items if item.kind in kinds]

    def data_paths(self) -> list[Path]:
        """Return the paths of its journal and its ledger."""
        return self.paths(ItemKind.JOURNAL, ItemKind.LEDGER)


class _AgentFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of an agent that a backup needs."""

    name: str
    network: str
    key_file: FilePath
    journal: FilePath = site.JOURNAL
    receipts: FilePath = site.RECEIPTS
    ledger: LedgerSettings
    broker: BrokerSettings = BrokerSettings()


class _NodeFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a node or validator that a backup needs."""

    network: str
    key_file: FilePath
    data: FilePath
    bind: str = ""


class _KioskFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a kiosk that a backup needs."""

    card: FilePath
    data: FilePath = "kiosk-data"
    members: FilePath = "members.csv"
    address: str = ""


def program_of(path: Path) -> OwnedProgram | None:
    """Return the program of a settings file or a site folder; None for any other file or folder.

    Raises:
        SettingsError: The file cannot be read, or has the invalid settings of a program.
    """
    # In a folder, an invalid `site.toml` is no error: `search` still copies that file.
    tolerance = suppress(SettingsError) if path.is_dir() else nullcontext()
    with tolerance:
        if (layout := whole_site(path)) is not None:
            has_started = layout.data.exists() or site.folder_note(layout.file).exists()
            return _whole_site(layout) if has_started or not layout.has_own_ledger else None
    if path.is_dir():
        return _site_with_ledger(path, _settings_of(path)) if site.is_site_folder(path) else None

    keys = read_table(path).keys()
    kind = kind_of(path)
    if path.name == INVITATION:
        return _treasury(path.parent)
    if kind == "kiosk":
        return _kiosk(path, load(path, _KioskFiles, is_part=True))
    if kind == "card" or is_car(path):
        return _card_holder(path, verb=kind)
    if kind in {"node", "validator"}:
        is_of_site = path.name == site.NODE_SETTINGS and site.is_site_folder(path.parent)
        if is_of_site:
            return program_of(path.parent)
        return _node(path, verb=kind)
    if {"name", "network", "ledger"} <= keys:
        folder = site.site_folder(path)
        if folder is not None:
            return _site_with_ledger(folder, path)
        return _agent(path, load(path, _AgentFiles, is_part=True))
    return None


def search(folder: Path, *, depth: int = DEPTH_MAX) -> Iterator[OwnedProgram | Item]:
    """Yield the owner's files in and below a folder, and the programs that have run there.

    Raises:
        SettingsError: The settings of a program are invalid.
    """
    if (folder / MANIFEST).exists() or (folder / "pyvenv.cfg").exists():
        return
    yield from _owners_files(folder)
    for path in (folder, *sorted(folder.glob("*.toml"))):
        if not (path.is_dir() or _is_toml(path)):
            continue
        # A backup reports an unreadable card, and goes on.
        has_card = path.is_file() and (is_car(path) or kind_of(path) == "card")
        tolerance = suppress(InputError) if has_card else nullcontext()
        with tolerance:
            program = program_of(path)
            if program is not None and _has_run(program):
                yield program

    if not depth:
        return
    for inner in sorted(folder.iterdir()):
        is_plain = inner.is_dir() and not inner.is_symlink() and not inner.name.startswith(".")
        if is_plain and inner.name not in {site.RECEIPTS, "lost+found"}:
            yield from search(inner, depth=depth - 1)


def _has_run(program: OwnedProgram) -> bool:
    """Return whether a program has been started, even if a part of its data is lost."""
    if program.verb == "treasury":
        return True
    data = (ItemKind.JOURNAL, ItemKind.LEDGER, ItemKind.RECEIPTS)
    if any(item.exists() for item in program.items if item.kind in data):
        return True
    # A kiosk creates its key at the first start, and a node a note beside its key.
    ending = "" if program.verb == "kiosk" else ".data"
    return any(Path(f"{key}{ending}").exists() for key in program.paths(ItemKind.KEY))


def has_had_key(key_file: Path, key: bytes) -> bool:
    """Return whether a key, as the content of a file, is in a key file or was replaced there."""
    return key_file.read_bytes().strip() == key.strip() or is_replaced_key(key_file, key)


def is_replaced_key(key_file: Path, key: bytes) -> bool:
    """Return whether a key, as the content of a file, is kept beside the key that replaced it."""
    kept = key_file.parent.glob(f"{key_file.name}.until-*")
    return any(file.read_bytes().strip() == key.strip() for file in kept)


def _whole_site(layout: SiteLayout) -> OwnedProgram:
    """Return a site of `site run` as one program, with the data of parts that it once had."""
    file = _normal(layout.file)
    data = layout.data
    first, *further = (
        _agent(file, layout.load(part, _AgentFiles, is_part=True)) for part in layout.sellers
    )
    others = [*_existing([file.with_name("members.csv")])]
    others += [item for seller in further for item in seller.items]
    if not layout.has_own_ledger:
        program = _joined_site(layout, first)
    elif "charger" in layout.sellers:
        program = _site_with_ledger(data, file)
    else:
        program = _without_charger(_site_with_ledger(data, file))
        others += first.items

    kiosk = layout.load("kiosk", _KioskFiles, is_part=True) if "kiosk" in layout.table else None
    if kiosk is not None:
        others += [*_kiosk(file, kiosk).items, Item(str(_normal(kiosk.card)))]
    for folder in (layout.kiosk_data, *layout.gate_folders):
        if not folder.is_dir():  # The site has not started with this part yet.
            others = [each for each in others if Path(each.path).parent != folder]
            continue
        journals = filter(Item.exists, [Item(str(folder / site.JOURNAL), ItemKind.JOURNAL)])
        others += [*journals, *_receipts(folder / site.RECEIPTS), *_owners_files(folder)]

    items = unique([*program.items, *others])
    return msgspec.structs.replace(
        program, verb="site", items=items, page=kiosk.address if kiosk else ""
    )


def _without_charger(program: OwnedProgram) -> OwnedProgram:
    """Return a site folder without a charger's key and journal, unless it still has them."""
    unused = {site.SELLER_KEYS["charger"], site.JOURNAL}
    items = (each for each in program.items if each.exists() or Path(each.path).name not in unused)
    return msgspec.structs.replace(program, items=tuple(items))


def _joined_site(layout: SiteLayout, seller: OwnedProgram) -> OwnedProgram:
    """Add the ledger that a site keeps for its kiosk, or what is left of an abandoned one."""
    if not layout.data.is_dir():
        return seller
    own = _site_with_ledger(layout.data, None)
    needed = {site.NODE_KEY, site.GENESIS, site.LEDGER, TREASURY} if layout.kept_ledger else ()
    items = [each for each in own.items if each.exists() or Path(each.path).name in needed]
    return msgspec.structs.replace(
        seller,
        items=(*seller.items, *items),
        own_log=(own.network, own.node_key) if own.node_key else None,
    )


def _site_with_ledger(folder: Path, settings_file: Path | None) -> OwnedProgram:
    key = site.seller_key(folder)
    items = [
        Item(str(key), ItemKind.KEY),
        Item(str(folder / site.NODE_KEY), ItemKind.KEY),
        Item(str(folder / site.GENESIS)),
        Item(str(folder / site.JOURNAL), ItemKind.JOURNAL),
        Item(str(folder / site.LEDGER), ItemKind.LEDGER),
        *_receipts(folder / site.RECEIPTS),
        *_owners_files(folder),
    ]
    if (folder / TREASURY).exists() or not marker_of(folder / TREASURY).exists():
        items.insert(0, Item(str(folder / TREASURY), ItemKind.KEY))
    if settings_file is not None:
        items += _settings_items(settings_file, unused="key_file")

    program = OwnedProgram(
        verb=next(verb for verb, name in site.SELLER_KEYS.items() if name == key.name),
        settings_file=str(settings_file or ""),
        site_folder=str(folder),
        items=unique(items),
    )
    with suppress(TanglewayError):  # The next start writes these files again.
        network = KnownNetwork.read(folder)
        node = network.node.endpoint
        node_key = network.node.key.hex()
        return msgspec.structs.replace(program, network=network.name, node=node, node_key=node_key)
    return program


def _settings_of(folder: Path) -> Path | None:
    """Return the settings file of a site folder; None if it is unknown."""
    start = site.last_start(folder)
    if start is not None:
        return _normal(start.settings_file) if Path(start.settings_file).is_file() else None
    for file in sorted(folder.parent.glob("*.toml")):  # 0.1.0 may have saved no note.
        with suppress(TanglewayError):
            if "ledger" in read_table(file) and site.site_folder(file) == folder:
                return file
    return None


def _agent(file: Path, agent: _AgentFiles) -> OwnedProgram:
    journal = _normal(agent.journal)
    node = node_in(agent.ledger)
    items = [
        *_key_items(_normal(agent.key_file)),
        Item(str(journal), ItemKind.JOURNAL),
        *_receipts(_normal(agent.receipts)),
        *_existing(journal.parent.glob(f"{agent.name}.operator.jsonl")),
        *_settings_items(file),
    ]
    return OwnedProgram(
        settings_file=str(file),
        items=unique(items),
        network=agent.network,
        node=node.endpoint,
        node_key=node.key.hex(),
        account=_public_key(agent.key_file),
        broker=agent.broker.url,
    )


def _card_holder(file: Path, *, verb: str) -> OwnedProgram:
    """Return a car, or the scripts that use a card. Their data is in the user's state folder."""
    from tangleway.scripting.checkout import folder_of

    card = read_card(file) if verb == "card" else card_in(file)
    folders = [folder_of(card, kind) for kind in CARD_FOLDERS]
    used = [each for each in folders if (each / site.JOURNAL).exists()]
    items = [*_settings_items(file)]
    for folder in used or folders[:1]:
        items += [Item(str(folder / site.JOURNAL), ItemKind.JOURNAL)]
        items += _receipts(folder / site.RECEIPTS)
        if folder.is_dir():
            items += _owners_files(folder)
    return OwnedProgram(verb=verb, settings_file=str(file), items=unique(items))


def _treasury(folder: Path) -> OwnedProgram | None:
    """Return a treasurer's own folder; None for other folders with an invitation."""
    keys = [*_key_items(folder / TREASURY)] if (folder / TREASURY).exists() else []
    # The folders for three machines stay here when they are copied to those machines.
    nodes = folder.glob(f"*/{site.NODE_SETTINGS}")
    has_node = any(not each.with_name(MACHINE).exists() for each in nodes)
    if has_node or site.is_site_folder(folder):
        return None
    has_treasurers_files = keys or (folder / NAMES).exists()
    if not has_treasurers_files:
        return None
    items = unique([*keys, *_owners_files(folder)])
    return OwnedProgram(verb="treasury", settings_file=str(folder / INVITATION), items=items)


def _kiosk(file: Path, settings: _KioskFiles) -> OwnedProgram:
    folder = _normal(settings.data)
    items = [
        Item(str(folder / "kiosk.key"), ItemKind.KEY),
        Item(str(folder / site.JOURNAL), ItemKind.JOURNAL),
        *_receipts(folder / site.RECEIPTS),
        *_settings_items(file),
        *_existing([_normal(settings.members)]),
    ]
    return OwnedProgram(
        verb="kiosk", settings_file=str(file), items=unique(items), page=settings.address
    )


def _node(file: Path, *, verb: str) -> OwnedProgram:
    node = load(file, _NodeFiles, is_part=True)
    items = [
        *_key_items(_normal(node.key_file)),
        Item(str(_normal(node.data)), ItemKind.LEDGER),
        *_settings_items(file),
        *_existing([file.parent / AGENTS, *file.parent.glob("database/*.yml")]),
    ]
    address = node.bind.replace("//*:", "//127.0.0.1:")
    with suppress(TanglewayError):  # This file has the address that other machines use.
        address = KnownNetwork.read(file.parent).node.endpoint
    return OwnedProgram(
        verb=verb,
        settings_file=str(file),
        items=unique(items),
        network=node.network,
        node=address if verb == "node" and not address.endswith("*") else "",
        node_key=_public_key(node.key_file),
    )


def _settings_items(file: Path, *, unused: str = "") -> Iterator[Item]:
    """Yield a settings file, and the files that it names.

    Drivers have settings of their own, so every text that is the path of a file counts.

    Args:
        unused: A setting whose file need not exist.
    """
    yield Item(str(file))
    yield from _existing([site.folder_note(file), file.with_name("records.toml")])
    for setting, text in _texts(read_table(file)):
        path = _normal(file.parent / os.path.expanduser(text))  # noqa: PTH111 (never raises)
        if str(path).startswith(DEVICE_FOLDERS) and not path.is_relative_to(SHARED_MEMORY):
            continue
        if setting != unused and FILE_SETTING.fullmatch(setting):
            yield Item(str(path))
        elif setting != "journal":
            yield from _existing([path])
        if setting == "policy_file":
            yield from _existing(path.parent.glob("*.change"))
            yield from _existing(map(path.with_name, (INVITATION, SAVED_NETWORK)))


def _texts(value: object, setting: str = "") -> Iterator[tuple[str, str]]:
    """Yield the texts in a table that may be paths, each with the name of its setting."""
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from _texts(inner, key)
    elif isinstance(value, list):
        for inner in value:
            yield from _texts(inner, setting)
    elif isinstance(value, str) and value:
        if in_address := re.search(r"[?&]password_file=([^&#]+)", value):
            yield "password_file", in_address[1]
        elif own_code := re.fullmatch(r"(\w+):\w+", value):
            yield "module", f"{own_code[1]}.py"
        else:
            yield setting, value


def _owners_files(folder: Path) -> Iterator[Item]:
    files = sorted(each for each in folder.iterdir() if OWNERS_FILES.fullmatch(each.name))
    return _existing(files)


def _key_items(key: Path) -> Iterator[Item]:
    """Yield a key, and the other keys of its changes."""
    yield Item(str(key), ItemKind.KEY)
    yield from _existing([*key.parent.glob(f"{key.name}.until-*"), Path(f"{key}.next")])


def _receipts(folder: Path) -> list[Item]:
    """Return the folder of receipts; none before the first sale."""
    return [Item(str(folder), ItemKind.RECEIPTS)] if folder.is_dir() else []


def _existing(files: Iterable[Path]) -> Iterator[Item]:
    # `os.path.isfile` also takes texts that are no valid paths.
    return (Item(str(file)) for file in files if os.path.isfile(file))  # noqa: PTH113


def unique(items: Iterable[Item]) -> tuple[Item, ...]:
    """Return one item for each path, the first one."""
    by_path: dict[str, Item] = {}
    for item in items:
        by_path.setdefault(item.path, item)
    return tuple(by_path.values())


def _normal(path: str | Path) -> Path:
    """Return an absolute path without `..`; links stay, because the settings name them."""
    return Path(os.path.abspath(path))  # noqa: PTH100


def _public_key(file: str) -> str:
    """Return the public key of a key file, hexadecimal; empty if the file is missing."""
    return read_key(file).public_key.hex() if Path(file).exists() else ""


def _is_toml(file: Path) -> bool:
    try:
        read_table(file)
    except InputError:
        return False
    return True
