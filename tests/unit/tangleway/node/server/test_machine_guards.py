"""For which validators a starting node waits, and what it says meanwhile."""

from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from ledger_core import Note, cosign
from ledger_core.units import US_PER_S
from tangleway.node.cosigning import sign_start
from tangleway.node.errors import RequestRefusedError
from tangleway.node.process import LedgerClock
from tangleway.node.server.machine_guards import FOUNDING_US, MachineGuards
from tangleway.node.store import CopyMark, DataDirectory, Doubt, DoubtReason, awaited_validators
from tests.support.node.street import GENESIS, HandClock, notary_of, opened
from tests.unit.tangleway.node.cosigning.street_policy import NAMES, POLICY

pytestmark = pytest.mark.heavy


class SharedMark(CopyMark):
    """Keeps all doubts, as the table on a database server does."""

    is_new = True

    def __init__(self, directory, doubts):
        super().__init__(directory)
        self._doubts = set(doubts)
        self.add, self.clear = self._doubts.add, self._doubts.clear

    def read(self):
        return frozenset(self._doubts)


class StartingNode:
    def __init__(self, guards, notary, mark, clock):
        self._guards, self.notary, self.mark, self._clock = guards, notary, mark, clock

    @property
    def awaited(self):
        return awaited_validators(self.mark.directory.path)

    def hear(self, *names, signs=True):
        note = self.notary.latest.note
        for name in names:
            own = cosign(NAMES[name], name, note, at_s=self._clock.now_us // US_PER_S)
            self.notary.add_cosignatures(
                Note(note.text, (own if signs else note.signatures[0],)),
                start_proof=sign_start(NAMES[name], self.notary.start_id, note),
            )

    def opens_within(self, seconds):
        for _ in range(seconds):
            self._guards.check()
            self._guards.may_serve()
            self._clock.now_us += US_PER_S
        return self._guards.may_serve()


@pytest.fixture
def starting(tmp_path):
    @asynccontextmanager
    async def start(*reasons, is_shared=True, has_followed=False, age_us=0):
        clock = HandClock(int(GENESIS["issued_at"]) + age_us)
        async with opened(tmp_path / "ledger", clock) as state:
            with (
                notary_of(state, tmp_path, clock=clock, policy=POLICY) as notary,
                DataDirectory(tmp_path / "data") as directory,
            ):
                notary.start_id = b"this start......"
                mark = SharedMark(directory, map(Doubt, reasons))
                guards = MachineGuards(
                    mark,
                    notary,
                    GENESIS,
                    clock=LedgerClock(clock, clock),
                    ledger_us=state.at_us,
                    stores=SimpleNamespace(is_shared=is_shared, has_followed=has_followed),
                )
                yield StartingNode(guards, notary, mark, clock)

    return start


@pytest.mark.parametrize("signs", [True, False], ids=["kept", "restored"])
async def test_node_restored_from_a_copy_waits_for_every_validator(starting, signs):
    async with starting(DoubtReason.COPIED, DoubtReason.PROMOTED) as node:
        assert node.awaited == ["city", "auditor", "toll"]
        node.hear("city", "toll")
        assert not node.opens_within(600)
        assert node.awaited == ["auditor"]
        node.hear("auditor", signs=signs)
        assert node.opens_within(1)
        assert (node.awaited, node.mark.read()) == (None, set())


async def test_node_started_from_a_copy_does_not_serve_while_validators_answer_without_signing(
    starting,
):
    async with starting(DoubtReason.COPIED) as node:
        node.hear("city")
        node.hear("auditor", "toll", signs=False)
        assert not node.opens_within(600)


async def test_validators_confirmation_made_for_an_earlier_node_start_is_refused(starting):
    async with starting(DoubtReason.COPIED) as node:
        note = node.notary.latest.note
        proof = sign_start(NAMES["city"], b"an earlier start", note)
        with pytest.raises(RequestRefusedError, match="No validator"):
            node.notary.add_cosignatures(note, start_proof=proof)
        assert node.notary.unanswered_names == list(NAMES)


async def test_node_started_from_a_copy_serves_with_a_validator_missing_once_the_operator_agrees(
    starting,
):
    async with starting(DoubtReason.COPIED) as node:
        node.hear("city", "toll")
        node.mark.clear()
        assert node.opens_within(7)


@pytest.mark.parametrize(
    ("reasons", "options", "wait_s"),
    [
        pytest.param([DoubtReason.COPIED], {"is_shared": False}, 10, id="a single node"),
        pytest.param([], {"age_us": 2 * FOUNDING_US}, 10, id="a new town that starts late"),
        pytest.param([DoubtReason.PROMOTED], {}, 2, id="a promoted replica"),
    ],
)
async def test_two_of_three_validators_suffice_for_a_lone_node_a_late_first_start_or_a_takeover(
    starting, reasons, options, wait_s
):
    async with starting(*reasons, **options) as node:
        node.hear("city", "toll")
        assert not node.opens_within(wait_s - 1)
        assert node.opens_within(1)


async def test_an_ordinary_failover_needs_no_validator(starting):
    async with starting(has_followed=True) as node:
        assert node.awaited is None
        assert node.opens_within(0)


async def test_failover_to_a_moved_data_folder_serves_with_one_validator_missing(
    starting, tmp_path
):
    with DataDirectory(tmp_path / "data") as directory:
        directory.mark_as_copy()
    async with starting(has_followed=True) as node:
        node.hear("city", "toll")
        assert node.opens_within(60)


async def test_new_ledger_starts_serving_without_a_warning(starting):
    with capture_logs() as logs:
        async with starting(is_shared=False) as node:
            assert node.awaited == []
            assert node.opens_within(2)
    assert [line for line in logs if line["log_level"] == "warning"] == []
