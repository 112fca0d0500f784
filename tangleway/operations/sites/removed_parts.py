"""Writes the settings of the processes that end the sales of a site's removed sellers."""

from collections.abc import Iterable
from pathlib import Path

import msgspec

from tangleway.basics.whole_files import write_whole
from tangleway.negotiation import Service
from tangleway.operations.sites.edits import last_start
from tangleway.operations.sites.seller_kinds import SELLER_KINDS, SellerPart
from tangleway.operations.sites.site_file import PartSettings
from tangleway.runtime import AgentSettings
from tangleway.settings import dump
from tangleway.supervision.child import Part

SERVICES = {"charger": Service.CHARGE, "car_park": Service.PARK, "toll_gate": Service.TOLL}

SITE_KEYS = ("network", "ledger", "broker", "own_ledger", "receipt_book")
"""The settings that come from a present seller, because they may have changed meanwhile."""


def write_removed_parts(site: PartSettings, removed: Iterable[SellerPart]) -> list[Part]:
    """Return a process for each removed seller. Call this after `write_parts`."""
    present = last_start(site, next(iter(site.sellers)))
    keys = {each.encode_name for each in msgspec.structs.fields(AgentSettings)} - {*SITE_KEYS}
    parts = []
    for name in removed:
        kind = SELLER_KINDS[name]
        last = last_start(site, name)
        table = {key: value for key, value in last.items() if key in keys}
        table |= {key: present[key] for key in SITE_KEYS if key in present}
        table |= {"service": SERVICES[name].value, "kiosks": last["pricing"].get("kiosks", [])}
        if not Path(last["journal"]).exists():  # The site's folder has moved, too.
            for key in ("key_file", "journal", "receipts"):
                table[key] = str(kind.data_in(site.layout.data) / Path(last[key]).name)

        file = site.layout.run_folder / f"removed-{name}.toml"
        write_whole(file, dump(table).encode())
        part = Part(
            name=name,
            role=kind.role,
            agents=(last["name"],),
            module="tangleway.operations.processes.removed_seller",
            verbs=(SERVICES[name].value,),
            configurations=(file,),
        )
        parts.append(part)
    return parts
