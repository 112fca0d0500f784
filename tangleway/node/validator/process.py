"""A validator as a process. If the node's log is wrong, it raises an alarm and continues to run."""

import asyncio
import json
import signal
import sys
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path

import structlog

from ledger_core import (
    KeyPair,
    Policy,
    Records,
    TanglewayError,
    VerifierKey,
    log_key,
    policy_terms,
    validator_key,
)
from tangleway.basics.heartbeat import report_waiting
from tangleway.node.client import LedgerClient
from tangleway.node.cosigning import read_changes, read_policy
from tangleway.node.errors import DivergedError, NodeSilentError, PolicyFileError
from tangleway.node.log import Log
from tangleway.node.operators import remember_network
from tangleway.node.process import (
    ClockNote,
    LedgerClock,
    ValidatorCounts,
    check_time,
    choosing_engine,
    freeze_objects,
    now_us,
    say_ready,
    sufficient_window,
)
from tangleway.node.settings import ValidatorSettings
from tangleway.node.snapshots import Pruner, SnapshotFolder, SnapshotManager, SnapshotSigner
from tangleway.node.store import (
    DataDirectory,
    close_state,
    keep_log_room,
    open_state,
    open_stores,
    read_genesis,
    refuse_replaced_ledger,
)
from tangleway.node.validator.follow import Follower, follow_forever, follow_until_alarm
from tangleway.node.validator.joining import join_from_snapshot, prove_old_parents
from tangleway.node.validator.judge import LedgerJudge
from tangleway.node.validator.upkeep import ValidatorUpkeep
from tangleway.settings import load, read_key

MakeJudge = Callable[..., LedgerJudge]
"""A function that creates a validator's judge; it takes the arguments of `LedgerJudge`."""


def run_validator(settings_file: str | Path, *, make_judge: MakeJudge = LedgerJudge) -> int:
    """Run a validator until SIGTERM or SIGINT, and return its exit code.

    Args:
        settings_file: The TOML file, see `ValidatorSettings`.
        make_judge: Creates the judge; a simulation may use a dishonest one.
    """
    log = structlog.get_logger()
    try:
        settings = load(settings_file, ValidatorSettings)
        key_pair = read_key(settings.key_file, needed_by=Path(settings.data))
        genesis = read_genesis(settings.genesis_file)
        asyncio.run(_Validator(settings, key_pair, genesis, make_judge).run())
    except TanglewayError as error:
        log.critical("failed", error=type(error).__name__, message=str(error))
        return error.exit_code
    return 0


async def catch_up(settings: ValidatorSettings, directory: DataDirectory, *, size: int) -> None:
    """Let a stopped validator judge its node's first `size` records, without signing anything.

    Raises:
        NodeSilentError: The node is offline.
        DivergedError: The records do not continue the validator's ledger, or break a rule.
    """
    key_pair = read_key(settings.key_file)
    genesis = read_genesis(settings.genesis_file)
    await _Validator(settings, key_pair, genesis, LedgerJudge).catch_up(directory, size)


@dataclass(frozen=True, slots=True)
class _Validator:
    """One validator, with its settings and the ledger that it judges."""

    settings: ValidatorSettings
    key_pair: KeyPair
    genesis: Records
    make_judge: MakeJudge
    counts: ValidatorCounts = field(default_factory=ValidatorCounts)

    async def run(self) -> None:
        """Run the validator until a signal arrives."""
        watching = asyncio.ensure_future(self._lock_and_follow())
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, watching.cancel)
        with suppress(asyncio.CancelledError):
            await watching
        structlog.get_logger().info("stopped", name=self.settings.name)

    async def catch_up(self, directory: DataDirectory, size: int) -> None:
        with ExitStack() as stack:
            judge = await self._open_judge(directory, stack, clock=LedgerClock())
            async with self._create_client() as client:
                while entries := [e for e in await client.log(judge.size) if e.first < size]:
                    await prove_old_parents(client, judge.state, entries)
                    await judge.take(entries)

    async def _lock_and_follow(self) -> None:
        """Lock the data directory, choose the signature engine, and follow the node forever."""
        with ExitStack() as process_stack:
            refuse_replaced_ledger(Path(self.settings.data))
            directory = process_stack.enter_context(DataDirectory(Path(self.settings.data)))
            directory.keep_reserve(budget_bytes=self.settings.prune.budget_bytes)
            clock = LedgerClock(note=ClockNote(directory.path / "clock"))
            engine = process_stack.enter_context(
                choosing_engine(self.settings.engine, self.settings.signatures)
            )
            served = self._serve_metrics(process_stack)
            is_ready = False

            async def watch() -> int:
                nonlocal is_ready
                with ExitStack() as stack:
                    judge = await self._open_judge(directory, stack, clock=clock)
                    if not is_ready:
                        engine.wait_briefly()
                        is_ready = True
                        freeze_objects()
                        self._say_ready(judge.size, served)
                    pruner = Pruner(judge.state, directory.path, clock=clock.now_us)
                    return await follow_until_alarm(
                        judge,
                        self._follow(judge, pruner, on_confirmed=directory.confirm_latest),
                        self._raise_alarm,
                    )

            async with directory.files.watching(asyncio.sleep):
                await clock.watch(follow_forever(watch))

    async def _open_judge(
        self, directory: DataDirectory, stack: ExitStack, *, clock: LedgerClock
    ) -> LedgerJudge:
        """Open the validator's own ledger and its signed checkpoints."""
        settings = self.settings
        schema = f"{settings.network}_{settings.name}"
        stores = stack.enter_context(open_stores(directory, settings.store, schema=schema))
        stores.watch_files()

        snapshots = self._snapshot_manager(directory)
        if settings.join == "snapshot" and not stores.log.size:
            await self._join_from_snapshot(stores.log, snapshots)

        window = sufficient_window(settings.window)
        state = await open_state(
            stores, self.genesis, window=window, clock=now_us, snapshots=snapshots
        )
        stack.callback(close_state, state)
        keep_log_room(directory.log)
        check_time(state.at_us, now_us=clock.now_us())

        unsure_of = snapshots.policy if directory.is_copy and snapshots.policy.validators else None
        judge = self.make_judge(
            state,
            stores.checkpoints,
            name=settings.name,
            key_pair=self.key_pair,
            log=self._log_key,
            clock=clock.now_us,
            unsure_of=unsure_of,
        )

        self.counts.reopened(size=judge.size, cosigned_size=judge.counts.cosigned_size)
        judge.counts = self.counts
        return judge

    def _serve_metrics(self, stack: ExitStack) -> dict[str, str]:
        """Start the Prometheus exporter if the settings ask for it, and return its address."""
        bind = self.settings.metrics.bind
        if bind is None:
            return {}
        from tangleway.basics.metrics_exporter import Exporter
        from tangleway.node.process import ValidatorExposition

        exposition = ValidatorExposition(counts=self.counts)
        data = Path(self.settings.data)
        exporter = Exporter(bind, gather=exposition.gather, data=data)
        return {"metrics": stack.enter_context(exporter).url}

    def _snapshot_manager(self, directory: DataDirectory) -> SnapshotManager:
        """Create the manager of this validator's snapshots."""
        settings = self.settings
        policy = None if settings.policy_file is None else read_policy(settings.policy_file)
        if policy is None and settings.join == "snapshot":
            raise PolicyFileError(
                'To join with a snapshot (join = "snapshot"), name a policy_file: it says whose'
                " signatures are trusted."
            )
        changes = read_changes(Path(settings.policy_file).parent) if settings.policy_file else ()
        return SnapshotManager(
            SnapshotFolder(directory.snapshots),
            policy=policy or Policy(self._log_key),
            signer=SnapshotSigner(self.key_pair, settings.name),
            is_final_known=policy is not None,
            earlier=policy_terms(policy, changes)[1:] if policy else (),
        )

    @property
    def _log_key(self) -> VerifierKey:
        return log_key(self.settings.network, bytes.fromhex(self.settings.node.node_key))

    def _create_client(self) -> LedgerClient:
        return LedgerClient(
            self.settings.node.endpoint,
            publish=self.settings.node.publish,
            node_key=bytes.fromhex(self.settings.node.node_key),
            key_pair=self.key_pair,
        )

    async def _join_from_snapshot(self, log: Log, snapshots: SnapshotManager) -> None:
        """Start from the latest snapshot, once the node is online."""
        log_lines = structlog.get_logger()
        async with self._create_client() as client:
            while True:
                try:
                    position = await join_from_snapshot(
                        client, log, snapshots, genesis=self.genesis
                    )
                except NodeSilentError as error:
                    log_lines.warning("away", message=str(error))
                    report_waiting()
                    continue  # the request itself has waited for the node
                log_lines.info("joined", position=position or 0)
                return

    async def _follow(
        self, judge: LedgerJudge, pruner: Pruner, *, on_confirmed: Callable[[], None]
    ) -> None:
        snapshots = judge.state.snapshots
        assert snapshots is not None, "a validator's ledger is opened with its snapshots"
        upkeep = ValidatorUpkeep(snapshots, pruner, self.settings.prune)
        async with self._create_client() as client:
            learning = asyncio.create_task(remember_network(client, Path(self.settings.data)))
            try:
                await Follower(client, judge, upkeep=upkeep, on_confirmed=on_confirmed).follow()
            finally:
                learning.cancel()

    def _say_ready(self, size: int, served: dict[str, str]) -> None:
        name = self.settings.name
        key = validator_key(name, self.key_pair.public_key).encode()
        say_ready(name=name, validator_key=key, size=size, **served)

    def _raise_alarm(self, error: DivergedError) -> None:
        """Report an alarm in the log (for operators) and on standard output (for the parent)."""
        self.counts.alarm(error.position)
        facts = {"name": self.settings.name, "position": error.position, "message": str(error)}
        structlog.get_logger().critical("alarm", **facts)
        sys.stdout.write(json.dumps({"event": "alarm", **facts}) + "\n")
        sys.stdout.flush()
