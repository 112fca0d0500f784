"""The crash test: a node and validators are killed under load, round by round, then audited.

After each kill, when all processes run again, several checks must succeed. The log must contain
everything that was answered or published. The supply must be unchanged. Every validator must sign
what the node has signed.

SIGKILL shows that a process may end at any time. It does not replace a power cut, because the
operating system keeps what was written to it. A separate simulation drops writes that were not
synced, and so tests that data is on disk before the node answers.
"""

import asyncio
import shutil
import tempfile
import time
from collections import Counter
from contextlib import AsyncExitStack, aclosing, closing
from itertools import islice
from pathlib import Path
from random import Random

from ledger_core import (
    SUPPLY_MAX,
    EngineName,
    KeyPair,
    Note,
    Records,
    TanglewayError,
    genesis,
    record_ids,
    transfer,
)
from tangleway.lab.benchmarks.crash.issuers import NETWORK, Issuer
from tangleway.lab.benchmarks.crash.kills import (
    Kill,
    Moment,
    carry_out,
    planned_kills,
    signed_notes,
)
from tangleway.lab.benchmarks.crash.report import CrashReport
from tangleway.lab.benchmarks.crash.witness import Witness
from tangleway.lab.benchmarks.machine import chosen_engine
from tangleway.lab.benchmarks.options import ProgressListener, silent
from tangleway.lab.benchmarks.sites import LedgerSite, SiteProcess
from tangleway.node import (
    AcceptedEvent,
    AlarmEvent,
    CheckpointEvent,
    FinalEvent,
    LedgerClient,
    PrunedError,
)
from tangleway.node.audit import audit
from tangleway.node.log import LocalLog
from tangleway.runtime import run_until_first_done

VALIDATORS = ("city", "operator", "auditor")
"""The validators; two of them make a record final, so one may be offline."""

ISSUERS = 5
"""Number of issuers, enough for batches with records of several accounts; each has its own
connection."""

FUNDS = 100_000_000
"""Funds of each issuer: more than it can spend. [base units]"""

ANSWER_TIMEOUT_S = 5.0
"""Time after which an issuer repeats an unanswered request. [s]"""

RECOVERY_TIMEOUT_S = 180.0
"""Time limit for recovery after a kill. It is long enough for a busy machine, so a process that is
still not ready then must be hanging. [s]"""

POLL_INTERVAL_S = 0.02
"""Interval between checks for new signatures. [s]"""

REREAD = 8_192
"""In each round, this many records at the end of the log are read again, because a crash could have
damaged them."""

SUBMISSIONS_DURING = 400
"""Maximum number of submissions from a kill until all processes run again, so that a slow machine
does not build too large a ledger."""

SUBMISSIONS_AFTER = 50
"""Number of submissions after the killed processes have recovered. They also give validators
something new to sign."""

FLOOD = 256
"""Number of transfers in each submission when a round waits for the node to write an index. The
node writes one only after many records."""


def run(
    *,
    rounds: int,
    seed: int,
    validators: int = len(VALIDATORS),
    budget_bytes: int | None = None,
    engine: EngineName = "auto",
    folder: Path | None = None,
    progress: ProgressListener = silent,
) -> CrashReport:
    """Kill processes of a ledger under load, and look for lost records and contradictory answers.

    Args:
        rounds: How many processes are killed.
        seed: Decides which process is killed, when, and what is submitted meanwhile.
        validators: How many validators there are, at most three.
        budget_bytes: Disk space of each process before it prunes; None: unlimited.
        engine: The signature engine.
        folder: The folder for all data. None means a temporary folder, which is deleted unless an
            error was found.
        progress: Is called with the progress.
    """
    began_s = time.monotonic()
    place = Path(tempfile.mkdtemp(prefix="tangleway-crash-")) if folder is None else folder
    place.mkdir(parents=True, exist_ok=True)

    names = VALIDATORS[:validators]
    chance = Random(seed)  # noqa: S311 (chance that can be repeated)
    bank = KeyPair.from_seed(chance.randbytes(32))
    origin = _sign_genesis(bank)
    site = LedgerSite(place, origin, validators=names, budget_bytes=budget_bytes, engine=engine)
    witness = Witness(site.policy)
    trial = _Trial(site, witness, chance)
    progress(0, rounds, "starting a node and its validators")

    with chosen_engine(engine):  # compile the vector engine once, not in processes that are killed
        with site:
            kills = list(islice(planned_kills(seed, names), rounds))
            asyncio.run(trial.play(kills, bank, record_ids(origin).tobytes(), progress=progress))
            site.stop()
        progress(trial.played, rounds, "auditing every store from its first transaction on")
        audited = trial.audit_stores(is_cut_off=trial.played < rounds)
    progress(rounds, rounds, "done")

    keeps_data = folder is not None or bool(witness.found)
    if not keeps_data:
        shutil.rmtree(place)

    return CrashReport(
        ok=not witness.found,
        seed=seed,
        rounds=trial.played,
        kills={name: dict(sorted(moments.items())) for name, moments in trial.kills.items()},
        starts_killed=trial.starts_killed,
        records=witness.size,
        unanswered=sum(issuer.unanswered for issuer in trial.issuers),
        repeated=sum(issuer.repeated for issuer in trial.issuers),
        signatures=witness.signatures,
        audited=audited,
        pruned=trial.pruned,
        took_s=round(time.monotonic() - began_s, 1),
        findings=witness.findings,
        found=witness.found,
        data=str(place) if keeps_data else None,
    )


def _sign_genesis(bank: KeyPair) -> Records:
    """Return the genesis record, which gives the whole supply to the bank."""
    return genesis(
        bank,
        network=NETWORK,
        target=bank.public_key,
        amount=SUPPLY_MAX,
        issued_at=time.time_ns() // 1_000,
    )


class _Trial:
    """Plays the rounds, then audits the stores."""

    def __init__(self, site: LedgerSite, witness: Witness, chance: Random) -> None:
        self.played = 0
        self.kills: dict[str, Counter[str]] = {}
        self.starts_killed = 0
        self.issuers: list[Issuer] = []
        self.pruned: dict[str, int] = {}
        self._site = site
        self._witness = witness
        self._chance = chance
        self._client: LedgerClient
        self._flooder: Issuer

    async def play(
        self, kills: list[Kill], bank: KeyPair, origin: bytes, *, progress: ProgressListener
    ) -> None:
        """Open accounts and connections, and play a round for each kill until an error is found.

        Args:
            kills: Which processes to kill.
            bank: Account with the whole supply.
            origin: Id of the genesis record, the first parent.
            progress: Is called after each round.
        """
        async with AsyncExitStack() as stack:

            async def connect(timeout_s: float) -> LedgerClient:
                site = self._site
                return await stack.enter_async_context(
                    LedgerClient(
                        site.endpoint,
                        publish=site.publish,
                        node_key=site.node_key,
                        timeout_s=timeout_s,
                        key_pair=site.node_key_pair,  # The witness reads everything.
                    )
                )

            self._client = await connect(RECOVERY_TIMEOUT_S)
            pairs = [KeyPair.from_seed(self._chance.randbytes(32)) for _ in range(ISSUERS + 1)]
            await self._fund_accounts(pairs, bank, origin)
            for pair in pairs:
                issuer = Issuer(
                    pair,
                    [other for other in pairs if other is not pair],
                    client=await connect(ANSWER_TIMEOUT_S),
                    witness=self._witness,
                    chance=Random(self._chance.random()),  # noqa: S311 (can be repeated)
                )
                self.issuers.append(issuer)
            self._flooder = self.issuers.pop()
            await run_until_first_done(self._play_rounds(kills, progress), self._check_events())

    async def _fund_accounts(self, pairs: list[KeyPair], bank: KeyPair, origin: bytes) -> None:
        records = [
            transfer(
                bank,
                network=NETWORK,
                parents=(origin, origin),
                target=pair.public_key,
                amount=FUNDS,
                sequence=number,
                issued_at=0,
                valid_for=(1 << 32) - 1,
            )
            for number, pair in enumerate(pairs)
        ]
        for record, answer in zip(records, await self._client.submit(records), strict=True):
            assert answer.position is not None, "the bank has money"
            self._witness.receive(record_ids(record).tobytes(), answer.position, source="an answer")

    async def _play_rounds(self, kills: list[Kill], progress: ProgressListener) -> None:
        for number, kill in enumerate(kills):
            activity = f"{self._witness.size} transactions, killing {kill.victim} ({kill.moment})"
            progress(number, len(kills), activity)
            try:
                await self._play_round(kill)
                await self._check_answers()
            except TanglewayError as error:
                self._witness.record_finding(f"round {number}: {error}")
            if self._witness.found:
                return
            self.played += 1

    async def _play_round(self, kill: Kill) -> None:
        """Kill a process under load, restart it, and wait until all issuers are served."""
        processes = {process.name: process for process in (self._site.node, *self._site.validators)}
        victim = processes[kill.victim]
        killing = asyncio.create_task(asyncio.to_thread(carry_out, kill, victim))

        submissions = iter(range(SUBMISSIONS_DURING))
        load = asyncio.gather(
            self._fill_index(kill, killing), *(issuer.work(submissions) for issuer in self.issuers)
        )

        try:
            moment = kill.moment if await killing else Moment.RUNNING
            self.kills.setdefault(kill.victim, Counter())[moment] += 1
            self.starts_killed += len(kill.delays_s) if moment is Moment.STARTING else 0
            for note in await asyncio.to_thread(signed_notes, victim.data):
                self._witness.receive_note(note, source=f"the store of {victim.name}")
            await asyncio.to_thread(victim.start)
            for _ in submissions:
                pass  # the issuers have no more turns
            async with asyncio.timeout(RECOVERY_TIMEOUT_S):
                await load
                submissions = iter(range(SUBMISSIONS_AFTER))
                await asyncio.gather(*(issuer.work(submissions) for issuer in self.issuers))
        except TimeoutError:
            waits = [
                issuer.waits_for for issuer in (*self.issuers, self._flooder) if issuer.waits_for
            ]
            self._witness.record_finding(
                f"issuers have waited for {RECOVERY_TIMEOUT_S:.0f} s: {'; '.join(waits)}"
            )
        finally:
            load.cancel()

        for process in processes.values():
            if process.has_ended:
                self._witness.record_finding(
                    f"{process.name} ended by itself: {process.last_words}"
                )

    async def _fill_index(self, kill: Kill, killing: "asyncio.Task[bool]") -> None:
        """Submit so many transfers before the kill that the node writes an index."""
        while kill.moment is Moment.INDEX and not killing.done():
            await self._flooder.submit_new(self._flooder.transfers(FLOOD))

    async def _check_answers(self) -> None:
        """Compare the node's current answers with all earlier ones."""
        await self._read_log()
        info = await self._client.info()
        self._witness.check_size(info.size, source="the node")
        if info.size != self._witness.size:
            self._witness.record_finding(
                f"the node reports {info.size} transactions, but its log has {self._witness.size}"
            )
        if info.balances + info.holds != info.supply:
            self._witness.record_finding(
                f"{info.balances} on accounts and {info.holds} held do not add up to the supply "
                f"of {info.supply}"
            )
        await self._wait_for_signatures(info.size)
        await self._check_payload()

    async def _read_log(self) -> None:
        first = max(0, self._witness.size - REREAD)
        while True:
            try:
                entries = await self._client.log(first)
            except PrunedError as pruned:
                first = pruned.first
                continue
            if not entries:
                return
            self._witness.read(entries, source="the node's log")
            first = entries[-1].first + entries[-1].count

    async def _wait_for_signatures(self, size: int) -> None:
        """Wait until the node and every validator have signed the whole log."""
        names = [
            self._site.policy.log.name,
            *(validator.name for validator in self._site.validators),
        ]
        deadline_s = time.monotonic() + RECOVERY_TIMEOUT_S
        while missing := [name for name in names if not self._witness.is_signed(name, size)]:
            finality = await self._client.checkpoint()
            for content in filter(None, (finality.note, finality.final_note)):
                self._witness.receive_note(Note.parse(content), source="the node's answer")
            if time.monotonic() > deadline_s:
                self._witness.record_finding(
                    f"{', '.join(missing)} did not sign the {size} transactions within "
                    f"{RECOVERY_TIMEOUT_S:.0f} s"
                )
                return
            await asyncio.sleep(POLL_INTERVAL_S)

    async def _check_payload(self) -> None:
        """Compare the payload of one record with what was submitted."""
        payloads = [entry for issuer in self.issuers for entry in issuer.payloads]
        if not payloads:
            return
        record_id, payload = self._chance.choice(payloads)
        try:
            found = await self._client.transaction(record_id)
        except PrunedError:
            return
        if found is None:
            self._witness.record_finding(f"transaction {record_id.hex()} cannot be found by its id")
        elif not found.payload_pruned and found.payload != payload:
            self._witness.record_finding(f"the payload of {record_id.hex()} is lost")

    async def _check_events(self) -> None:
        """Check everything that the node publishes."""
        async with aclosing(self._client.events()) as events:
            async for event in events:
                if isinstance(event, AcceptedEvent):
                    ids = record_ids(event.records)
                    self._witness.receive_all(ids, event.first, source="an event")
                elif isinstance(event, CheckpointEvent | FinalEvent):
                    self._witness.receive_note(Note.parse(event.note), source="an event")
                elif isinstance(event, AlarmEvent):
                    self._witness.record_finding(f"the node raised an alarm about {event.names}")

    def audit_stores(self, *, is_cut_off: bool) -> list[str]:
        """Audit every store from its first record; return the names of those without a fault.

        Args:
            is_cut_off: Whether the test ended early, so that validators may lag behind.
        """
        stores = [self._site.node, *self._site.validators]
        audited = [
            store.name for store in stores if self._audit_store(store, is_cut_off=is_cut_off)
        ]
        self._witness.check_roots()
        return audited

    def _audit_store(self, store: SiteProcess, *, is_cut_off: bool) -> bool:
        found = self._witness.found
        source = f"the store of {store.name}"
        result = audit(store.data, policy=self._site.policy, engine=self._site.engine)
        if not result.ok:
            self._witness.record_finding(f"{source}: {result.reason}")
        with closing(LocalLog(store.data / "log.sqlite")) as log:
            self.pruned[store.name] = log.first
            if not is_cut_off or store is self._site.node:
                self._witness.check_size(log.size, source=source)
            self._witness.read(log.entries(), source=source)
        return self._witness.found == found
