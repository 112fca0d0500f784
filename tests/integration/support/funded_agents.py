"""Cards, keys and settings files of agents at a real node."""

from pathlib import Path

from ledger_core import KeyPair, Policy, log_key
from tangleway.buying import PrepaidCard
from tangleway.node import LedgerClient, write_policy
from tangleway.settings import write_key
from tangleway.wallet import Teller
from tests.support.processes.servers import NETWORK, LiveNode

FUNDS = 1_000

CAR = """
place = "home"
fresh_account = true
till = "till"
road = { places = [{ name = "home", position_m = [0, 0] }], roads = [] }
"""


async def charged_card(folder: Path, node: LiveNode, broker: str) -> PrepaidCard:
    """Return a card that holds money."""
    policy, key = folder / "policy.toml", KeyPair.generate()
    write_policy(policy, Policy(log_key(NETWORK, node.node_key)))
    async with LedgerClient(node.endpoint, node_key=node.node_key) as client:
        await Teller(client, network=NETWORK).pay(node.treasury, key.public_key, FUNDS)
    return PrepaidCard(
        network=NETWORK,
        node=node.endpoint,
        node_key=node.node_key.hex(),
        broker=broker,
        policy=policy.read_text("utf-8"),
        key=key.seed.hex(),
    )


def settings(folder: Path, name: str, own: str, *, node: LiveNode, broker: str) -> Path:
    """Write an agent's key and settings; return the settings file."""
    write_key(folder / f"{name}.key", KeyPair.generate())
    path = folder / f"{name}.toml"
    path.write_text(
        f'name = "{name}"\nkey_file = "{name}.key"\njournal = "{name}.db"\n'
        f'network = "{NETWORK}"\n{own}'
        f'[ledger]\nendpoint = "{node.endpoint}"\nnode_key = "{node.node_key.hex()}"\n'
        f'[broker]\nurl = "{broker}"\n',
        encoding="utf-8",
    )
    return path
