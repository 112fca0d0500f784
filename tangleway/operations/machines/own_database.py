"""Runs a machine's part of the town's own database: etcd, Patroni, and what guards the head."""

from contextlib import AsyncExitStack
from pathlib import Path

from tangleway.alerts.kinds.network import MACHINE_FAULT
from tangleway.alerts.problem import Problem
from tangleway.node import NodeSettings
from tangleway.node.store import Etcd, has_ledger
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.machines.database_programs import RunningProgram, database_programs
from tangleway.operations.machines.database_servers import DatabaseServers
from tangleway.operations.machines.head_keeper import HeadKeeper
from tangleway.operations.machines.machine import DATABASE, TownMachine
from tangleway.operations.machines.promotion_gate import PromotionGate
from tangleway.operations.machines.replica_copy import ReplicaCopy
from tangleway.operations.machines.restoring import has_database
from tangleway.operations.machines.upgrading import upgrade_folder
from tangleway.settings import load


class OwnDatabase:
    """The database in a machine's folder, which is converted if it is from 0.6.0: see `upgrading`.

    Raises:
        InputError: The folder is invalid, or a program that it needs cannot run here.
    """

    def __init__(self, folder: Path, machine: TownMachine) -> None:
        etcd, patroni = database_programs(folder)
        upgrade_folder(folder, machine)
        settings = load(folder / NODE_SETTINGS, NodeSettings, environment={})
        assert settings.etcd is not None, "the upgrade adds it"
        self._machine = machine
        self._folder = folder
        self._data = Path(settings.data)
        self._etcd = RunningProgram(etcd, folder)
        self._patroni = RunningProgram(patroni, folder, may_start=self._may_start_patroni)

        servers = DatabaseServers(folder, machine)
        self._members = servers.members
        programs = Path(patroni.environment["PATRONI_POSTGRESQL_BIN_DIR"])
        copy = ReplicaCopy(folder / DATABASE, servers, programs=programs)
        copy.tidy()
        self._keeper = HeadKeeper(
            Etcd(settings.etcd),
            servers,
            copy,
            while_stopped=self._patroni.while_stopped,
            data=self._data,
        )
        self._gate = PromotionGate(
            folder / DATABASE, Etcd(settings.etcd), DatabaseServers(folder, machine)
        )

    async def start(self, running: AsyncExitStack) -> None:
        """Start everything, and leave its end on a stack."""
        await running.enter_async_context(self._etcd)
        running.enter_context(self._gate)
        await running.enter_async_context(self._patroni)
        running.enter_context(self._keeper)

    def _may_start_patroni(self) -> bool:
        # A machine that has lost its database must not create an empty one for the town.
        has_lost = has_ledger(self._data) and not has_database(self._folder)
        return self._keeper.is_etcd_ready and (self._keeper.knows_database or not has_lost)

    @property
    def awaits_promotion(self) -> bool:
        return self._keeper.awaits_promotion

    def problems(self) -> dict[str, Problem]:
        """Return why the town stands still, by the machines that a person must look after."""
        names = dict(
            zip(self._members, map(self._machine.name_of, self._machine.numbers), strict=True)
        )
        return {
            " and ".join(names[each] for each in members): MACHINE_FAULT.quoting(problem)
            for members, problem in self._keeper.problems.items()
        }
