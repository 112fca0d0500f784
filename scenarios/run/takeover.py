"""A scenario's fault `operator`: node and broker vanish for good, and a validator takes over."""

import asyncio
from contextlib import AsyncExitStack, ExitStack
from dataclasses import replace
from pathlib import Path
from shutil import copy

import msgspec

from ledger_core import log_key
from scenarios.run.cast import GENESIS_FILE, KEY_FILE, POLICY_FILE, SETTINGS_FILE, Cast
from scenarios.run.events import Reporter, ScenarioStepBegan
from scenarios.run.operators import Operator
from scenarios.run.supervisor import Supervisor
from scenarios.schema.demo_keys import demo_key
from scenarios.schema.node_names import NODE
from tangleway.node import NodeSettings, read_policy, write_policy
from tangleway.node.audit import stored_facts
from tangleway.node.cosigning import policy_settings, read_change, read_changes, save_change
from tangleway.node.operators import Invitation
from tangleway.node.protocol import OperatorAddress
from tangleway.node.validator import propose_takeover, sign_change
from tangleway.runtime import local_broker
from tangleway.settings import dump, read_table, write_key
from tangleway.supervision.events import ProcessDied
from tangleway.supervision.ports import HOST, choose_ports


class ScenarioTakeover:
    """Does what the operators do with `ledger take-over` and `ledger sign`.

    Args:
        broker: Keeps the run's broker running, and later the successor's.
        ports: Reserves the successor's ports.
    """

    def __init__(
        self,
        cast: Cast,
        supervisor: Supervisor,
        report: Reporter,
        *,
        broker: AsyncExitStack,
        ports: ExitStack,
    ) -> None:
        self._cast = cast
        self._supervisor = supervisor
        self._report = report
        self._broker = broker
        self._folder = cast.ledger_data.parent
        node, self._broker_port, changes = choose_ports(0, 0, 0, kept_until=ports)
        self._address = OperatorAddress(
            name="successor",
            node=f"tcp://{HOST}:{node}",
            broker=f"mqtt://{HOST}:{self._broker_port}",
            changes=f"tcp://{HOST}:{changes}",
        )
        self._task: asyncio.Task[None] | None = None

    def announce(self) -> None:
        """Write the invitation, from which the agents know where a successor would be."""
        addresses = self._cast.addresses
        founder = OperatorAddress(name="founder", node=addresses.ledger, broker=addresses.broker)
        self._write_invitation(self._cast.folder, founder, self._address)

    def begin(self, offline_s: float) -> None:
        """Lose the operator now, and take over after some time. [real s]"""
        self._task = asyncio.create_task(self._lose_and_replace(offline_s))

    def cancel(self) -> None:
        if self._task is not None:
            self._task.cancel()

    async def finished(self) -> None:
        """Wait for the end of a takeover that has begun."""
        if self._task is not None:
            await self._task

    def publish_policy(self) -> None:
        """Make the successor's policy that of the run's folder, once all agents have ended."""
        for note in read_changes(self._folder):
            save_change(self._cast.folder, note)
            copy(self._folder / POLICY_FILE, self._cast.policy_file)

    async def _lose_and_replace(self, offline_s: float) -> None:
        cast = self._cast
        supervisor = self._supervisor
        next(each for each in supervisor.keepers if each.part == cast.node).kill()
        await supervisor.stop(cast.nodes)
        await self._broker.aclose()
        self._report(ProcessDied(NODE, "its operator is gone for good, with the broker", ""))
        await asyncio.sleep(offline_s)

        await supervisor.stop(cast.validators)
        successor = max(cast.operators, key=lambda each: int(stored_facts(each.data)["records"]))
        self._report(ScenarioStepBegan(f"{successor.name} takes over, and the validators sign"))
        note, _ = read_change(await self._write_node(successor))
        await self._broker.enter_async_context(local_broker(self._broker_port))
        await supervisor.start(cast.nodes)
        for each in cast.operators:
            save_change(self._folder, await sign_change(each.folder / SETTINGS_FILE, note))
        await supervisor.start(cast.validators)

    async def _write_node(self, successor: Operator) -> Path:
        """Replace the node's folder by one from a validator's copy; return the change to sign."""
        scenario = self._cast.scenario
        folder = self._folder
        old = read_policy(self._cast.policy_file)
        settings = msgspec.structs.replace(
            msgspec.convert(read_table(folder / SETTINGS_FILE), NodeSettings),
            policy_file=POLICY_FILE,
            bind=self._address.node,
            publish=f"tcp://{HOST}:*",
            changes=self._address.changes,
        )
        folder.rename(folder.with_name(f".lost-{folder.name}"))

        key = demo_key(scenario, f"{NODE}/{successor.name}")
        new = replace(old, log=log_key(scenario.network.name, key.public_key))
        config = successor.folder / SETTINGS_FILE
        data = self._cast.ledger_data
        file = await propose_takeover(config, data, old=old, new=new, key_pair=key)
        copy(successor.folder / GENESIS_FILE, folder)
        write_key(folder / KEY_FILE, key)
        write_policy(folder / POLICY_FILE, new)
        (folder / SETTINGS_FILE).write_text(dump(settings), "utf-8")
        self._write_invitation(folder, msgspec.structs.replace(self._address, name=successor.name))
        return file

    def _write_invitation(self, folder: Path, *operators: OperatorAddress) -> None:
        network = self._cast.scenario.network
        Invitation(
            network=network.name,
            currency=network.currency,
            genesis=(self._folder / GENESIS_FILE).read_bytes().hex(),
            policy=policy_settings(read_policy(folder / POLICY_FILE)),
            operators=operators,
        ).save(folder)
