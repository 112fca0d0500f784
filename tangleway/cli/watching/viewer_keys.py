"""Finds the keys with which a viewer reads a private ledger, and its agents' telemetry."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from ledger_core import KeyPair, TanglewayError
from tangleway.buying import read_card
from tangleway.operations.folders.own_sales import own_sellers
from tangleway.operations.folders.reader_keys import operator_keys
from tangleway.operations.folders.site_folder import is_site_folder, seller_key, site_folder
from tangleway.operations.folders.watched_site import card_in, is_town
from tangleway.operations.sites.layout import whole_site
from tangleway.settings import read_key, read_table


class ViewerKeys(NamedTuple):
    auditor: KeyPair | None = None
    """The key with which the ledger shows everything."""
    own: tuple[KeyPair, ...] = ()
    """The keys of the owner's agents, and of the node if the owner runs it."""


def viewer_keys(paths: Sequence[Path], *, node_key: bytes) -> ViewerKeys:
    """Return the keys at the paths of `--config` that this user can read."""
    operators = []
    own = []
    for path in paths:
        with suppress(TanglewayError, OSError):
            keys = operator_keys(_ledger_folder(path))
            # A joined site's folder has the keys of its own ledger, not those of the town's.
            is_this_ledger = any(each.public_key == node_key for each in keys)
            operators += keys if is_this_ledger or is_town(path) else []
        with suppress(TanglewayError, OSError):
            for key in _agent_keys(path):
                own.append(key)  # noqa: PERF402 (the earlier keys count if a later one is missing)
    node = [each for each in operators if each.public_key == node_key]
    return ViewerKeys(next(iter(node or operators[::-1]), None), (*own, *node[:1]))


def _ledger_folder(path: Path) -> Path:
    if (site := whole_site(path)) is not None:
        return site.data
    if path.is_dir():
        return path
    return path.parent if is_town(path) else site_folder(path) or path


def _agent_keys(path: Path) -> Iterator[KeyPair]:
    site = whole_site(path)
    if site is None and is_site_folder(folder := _ledger_folder(path)):
        yield read_key(seller_key(folder))
        return
    if site is None and path.is_file() and "card" in read_table(path):
        yield card_in(path).key_pair
        return
    for seller in own_sellers(path):
        with suppress(TanglewayError):
            yield read_key(seller.key_file)
    if site is not None and "kiosk" in site.table:
        yield read_card(site.folder / site.table_of("kiosk")["card"]).key_pair
