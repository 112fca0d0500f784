"""Decides which agents of a shared broker an owner's dashboard and status show."""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from ledger_core import InputError
from tangleway.buying import read_card
from tangleway.cli.watching.own_reports import car_files
from tangleway.dashboard.headless import Owner, OwnSeller
from tangleway.negotiation import SELLERS
from tangleway.node.operators import INVITATION
from tangleway.operations.folders.own_sales import own_sellers
from tangleway.operations.folders.site_folder import is_site_folder, site_folder
from tangleway.operations.folders.watched_site import is_town
from tangleway.operations.sites.layout import SiteLayout, whole_site


def owner_of(paths: Sequence[Path]) -> Owner | None:
    """Return the owner of the sellers and cars in some files or folders; None if there are none."""
    # A kiosk's `name` is that of its operator.
    files = [each for path in paths for each in own_sellers(path) if each.name and each.network]
    cars = tuple(car_files(paths))
    if not files and not cars:
        return None
    sites = list(filter(None, map(whole_site, paths)))
    has_joined = any(not site.has_own_ledger for site in sites) or any(
        (path.parent / INVITATION).exists() for path in paths if path.is_file()
    )

    hidden = set[str]()
    if has_tariffs := any(
        each.pricing for each in files
    ):  # A car's owner wants to see the sellers.
        hidden |= set(SELLERS) | ({"kiosk"} if sites or has_joined else set())
        hidden |= {"vehicle"} if has_joined else set()  # Most cars of a town buy elsewhere.
    return Owner(
        tuple(OwnSeller(name=each.name, role=each.role) for each in files),
        hidden_roles=frozenset(hidden),
        kiosks=tuple(name for site in sites for name in _kiosk_names(site)),
        cars=cars,
        has_town=any(map(is_town, paths)),
        has_tariffs=has_tariffs,
        has_own_ledger=len(paths) == 1 and _has_own_ledger(paths[0]),
    )


def _has_own_ledger(path: Path) -> bool:
    """Return whether a site is watched at a ledger that it runs for itself."""
    if (site := whole_site(path)) is not None:
        return (site.kept_ledger or site).has_own_ledger
    return is_site_folder(path) if path.is_dir() else site_folder(path) is not None


def _kiosk_names(site: SiteLayout) -> Iterator[str]:
    """Yield the names of a site's kiosk on the broker: for its reports, and as a buyer."""
    with suppress(InputError):  # It has none, or has never run.
        key = read_card(site.folder / site.table_of("kiosk")["card"]).key_pair.public_key.hex()
        yield from (f"kiosk-{key[:8]}", f"card-{key[:16]}")
