"""Reads a site's members as its kiosk does, without starting it."""

from pathlib import Path

from structlog.typing import FilteringBoundLogger

from tangleway.kiosk.members.member_file import MemberFile, member_problems
from tangleway.operations.sites.site_file import PartSettings


def site_member_problems(site: PartSettings, log: FilteringBoundLogger) -> list[str]:
    """Return a sentence for each mistake in the members' file."""
    if (kiosk := site.kiosk) is None:
        return []
    file = MemberFile(Path(kiosk.members), currency=site.layout.currency, log=log)
    if len(kiosk.sellers) > len(site.sellers):  # Only the others know their groups and outlets.
        return [f"{file.path.name}, {each}" for each in file.content().problems]
    groups = [each.name for seller in site.sellers.values() for each in seller.pricing.groups]
    charger = site.charger
    outlets = {charger.name: [each.name for each in charger.outlets]} if charger else {}
    return member_problems(file, groups=groups, outlets_by_site=outlets)
