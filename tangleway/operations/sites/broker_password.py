"""Gives the broker that a site runs for itself a password, unless that would lock a client out."""

import msgspec

from ledger_core import TanglewayError
from tangleway.buying import read_card
from tangleway.node import LedgerClient
from tangleway.node.operators import INVITATION
from tangleway.operations.folders.network_folder import write_broker
from tangleway.operations.folders.site_folder import NODE_KEY
from tangleway.operations.folders.treasury_keys import treasury_keys
from tangleway.operations.networks.operators import new_login
from tangleway.operations.sites.site_file import PartSettings
from tangleway.runtime import BrokerSettings, latest_first
from tangleway.settings import read_key

USER = "site"


def with_password(port: int) -> BrokerSettings:
    """Return the address of a broker on this machine, with a new password."""
    return BrokerSettings(url=f"{new_login(USER)}127.0.0.1:{port}")


async def add_password(site: PartSettings) -> bool:
    """Add a password to the broker of a site whose node runs; return whether one was added."""
    broker = site.common.broker
    if "broker" in site.layout.table or broker.user or _may_have_devices(site):
        return False
    try:
        if await _has_card_files(site):
            return False
    except TanglewayError:  # The next start looks again.
        return False
    write_broker(site.layout.data, with_password(broker.port))
    return True


def _may_have_devices(site: PartSettings) -> bool:
    """Return whether a driver, a meter, Home Assistant or another member may use the broker."""
    port = site.common.broker.port
    sellers = site.sellers.values()
    return (
        port == BrokerSettings().port  # Drivers use it unless they name another.
        or str(port).encode() in msgspec.json.encode(site.layout.table, enc_hook=str)
        or any(each.home_assistant for each in sellers)
        or (site.layout.data / INVITATION).exists()
    )


async def _has_card_files(site: PartSettings) -> bool:
    """Return whether the treasury may have paid a card file, which has the broker's old address."""
    node = read_key(site.layout.data / NODE_KEY)
    own = {read_key(each.key_file).public_key for each in site.sellers.values()}
    if site.kiosk is not None and (card := site.layout.folder / site.kiosk.card).exists():
        own.add(read_card(card).key_pair.public_key)

    endpoint = site.common.ledger.endpoint
    async with LedgerClient(endpoint, node_key=node.public_key, key_pair=node) as client:
        if (await client.info()).first:
            return True
        treasuries = await treasury_keys(client, site.layout.data)
        own.update(treasuries)
        for treasury in treasuries:
            async for each in latest_first(client, treasury):
                if each.record["amount"] and each.record["target"].tobytes() not in own:
                    return True
    return False
