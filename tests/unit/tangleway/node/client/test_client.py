"""The client against a node in the same loop: every request ends, in an answer or a named error."""

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

import msgspec
import numpy as np
import pytest
import zmq

from ledger_core import (
    RECORD_SIZE,
    Checkpoint,
    Hold,
    KeyPair,
    Policy,
    Records,
    RefusedError,
    Verdict,
    cosign,
    log_key,
    sign_checkpoint,
    validator_key,
)
from ledger_core.units import US_PER_S
from tangleway.node import (
    Account,
    Answer,
    HoldStatus,
    LedgerClient,
    NodeClosedError,
    NodeSilentError,
)
from tangleway.node.client import Finality, kept_records
from tangleway.node.errors import (
    EndpointError,
    ForgedRecordError,
    NodeOverloadedError,
    OldCopyError,
    RequestError,
    RequestRefusedError,
)
from tangleway.node.protocol import (
    AccountState,
    AskInfo,
    Refused,
    SubmitRecords,
    Tips,
    TransactionState,
    bind,
    encode,
    server_socket,
)
from tangleway.node.protocol.codec import decode_request
from tangleway.node.server import AdmissionQueue
from tangleway.node.settings import LimitSettings
from tangleway.runtime import SystemClock
from tests.support.node.street import (
    ANN,
    BEN,
    GENESIS,
    NETWORK,
    ORIGIN,
    START_US,
    SUPPLY,
    closed,
    data_record,
    held,
    id_of,
    joined,
    pay,
    payments,
)
from tests.support.node.street_server import NODE_PAIR, raw_socket, receive, serving
from tests.support.patience import LOOK_S, PATIENCE_S, beside


async def test_info_returns_network_size_supply_and_the_event_endpoint(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        info = await client.info()
    assert (info.network, info.network_number, info.genesis_id) == ("street", NETWORK, ORIGIN)
    assert (info.size, info.supply, info.balances, info.holds) == (1, SUPPLY, SUPPLY, 0)
    assert info.publish == served.publish


@pytest.mark.parametrize("form", ["one", "list", "tuple", "array", "rows"])
async def test_submit_accepts_a_single_record_a_list_a_tuple_or_an_array(
    tmp_path: Path, form: str
) -> None:
    records = payments(3)
    forms: dict[str, Records | list[Records] | tuple[Records, ...]] = {
        "one": records[0],
        "list": records,
        "tuple": tuple(records),
        "array": joined(records),
        "rows": list(joined(records)),
    }
    async with serving(tmp_path) as served, served.client() as client:
        answers = await client.submit(forms[form])
    expected = [Answer(Verdict.ACCEPTED, position) for position in (1, 2, 3)]
    assert answers == expected[: len(answers)]
    assert len(answers) == (1 if form == "one" else 3)


async def test_refused_transaction_returns_a_verdict_instead_of_raising(tmp_path: Path) -> None:
    """Submitting a transaction again is harmless."""
    records = [pay(ANN, BEN), pay(ANN, BEN, sequence=9), pay(ANN, BEN)]
    async with serving(tmp_path) as served, served.client() as client:
        answers = await client.submit(records)
    assert answers == [
        Answer(Verdict.ACCEPTED, 1),
        Answer(Verdict.SEQUENCE_GAP, None),
        Answer(Verdict.ALREADY_ACCEPTED, 1),
    ]
    assert [answer.is_accepted for answer in answers] == [True, False, True]


async def test_full_admission_queue_returns_busy_with_a_retry_delay(tmp_path: Path) -> None:
    async with (
        serving(tmp_path, admission=AdmissionQueue(room_max=1)) as served,
        served.client() as client,
    ):
        (answer, _) = await client.submit(payments(2))
    assert answer.verdict is Verdict.BUSY
    assert answer.retry_after_s is not None


async def test_returned_tips_are_accepted_as_parents(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        assert await client.tips() == (ORIGIN, ORIGIN)
        await client.submit(payments(2))
        tips = await client.tips()
        assert set(tips) == {id_of(record) for record in payments(2)}
        (answer,) = await client.submit(pay(BEN, ANN, parents=tips))
    assert answer.verdict is Verdict.ACCEPTED


async def test_account_transaction_and_history_queries_reflect_a_submission(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        proof = data_record(b"proof", sequence=2)
        await client.submit([*payments(2), proof], {2: b"proof"})
        assert await client.account(BEN.public_key) == Account(
            balance=2, next_sequence=0, exists=True
        )
        found = await client.transaction(id_of(proof))
        assert await client.transaction(bytes(32)) is None
        history = await client.history(BEN.public_key, after=1, limit=5)
    assert found is not None
    assert (found.record, found.position, found.payload) == (proof, 3, b"proof")
    assert [(one.id, one.position) for one in history] == [(id_of(payments(2)[1]), 2)]


async def test_hold_query_shows_a_hold_as_unknown_then_open_then_closed(tmp_path: Path) -> None:
    opening = held(0)
    ending = closed(id_of(opening), "settle")
    hold = Hold(
        id=id_of(opening),
        payer=ANN.public_key,
        payee=BEN.public_key,
        amount=9,
        ends_at=START_US + 600 * US_PER_S,
        digest=bytes(32),
    )
    async with serving(tmp_path) as served, served.client() as client:
        assert await client.hold(id_of(opening)) is None
        await client.submit(opening)
        before = await client.hold(id_of(opening))
        await client.submit(ending)
        after = await client.hold(id_of(opening))
    assert before == HoldStatus(hold=hold, open=True, closed_by=None)
    assert after == HoldStatus(hold=hold, open=False, closed_by=id_of(ending))


@pytest.mark.heavy
async def test_concurrent_requests_each_get_their_own_reply(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        await client.submit(payments(50))
        ids = [id_of(record) for record in payments(50)]
        found = await asyncio.gather(*(client.transaction(one) for one in ids))
    assert [one and one.position for one in found] == list(range(1, 51))


async def test_timeout_error_says_if_nothing_listens_at_the_endpoint(tmp_path: Path) -> None:
    async with serving(tmp_path) as served:
        endpoint = served.endpoint
    async with LedgerClient(endpoint, node_key=NODE_PAIR.public_key, timeout_s=0.3) as client:
        with pytest.raises(NodeSilentError, match="no program listens there") as silence:
            await client.info()
    assert silence.value.retry_after_s is not None


async def test_timeout_error_points_to_node_key_if_the_handshake_fails(tmp_path: Path) -> None:
    wrong = KeyPair.from_seed(bytes([7]) * 32).public_key
    async with (
        serving(tmp_path) as served,
        LedgerClient(served.endpoint, node_key=wrong, timeout_s=0.3) as client,
    ):
        with pytest.raises(NodeSilentError, match="check that node_key is that node's"):
            await client.info()


async def test_unresponsive_node_is_retried_and_reported_as_busy_or_stopped() -> None:
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    silent = server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR)
    endpoint = bind(silent, "tcp://127.0.0.1:*")
    try:
        async with LedgerClient(endpoint, node_key=NODE_PAIR.public_key, timeout_s=0.6) as client:
            with pytest.raises(NodeSilentError, match="may be busy or stopped"):
                await client.info()
        asked = []
        while silent.poll(0):
            asked.append(decode_request(silent.recv_multipart()[1]))
    finally:
        context.destroy(linger=0)
    assert asked == [AskInfo(request=1, knows_privacy=True)] * 2, "it was asked again"


@pytest.mark.heavy
async def test_pending_request_is_answered_after_a_node_restart(tmp_path: Path) -> None:
    async with serving(tmp_path) as served:
        endpoint = served.endpoint
        client = served.client(timeout_s=20)
        await client.__aenter__()
        await client.submit(pay(ANN, BEN))
    asking = asyncio.create_task(client.submit(pay(ANN, BEN)))
    await asyncio.sleep(0)
    async with serving(tmp_path, endpoint=endpoint):
        assert await asking == [Answer(Verdict.ALREADY_ACCEPTED, 1)]
        await client.__aexit__(None, None, None)


async def test_closed_client_fails_pending_and_new_requests(tmp_path: Path) -> None:
    client = LedgerClient("tcp://127.0.0.1:9", node_key=NODE_PAIR.public_key)
    with pytest.raises(NodeClosedError, match="is not open"):
        await client.info()
    async with client:
        asking = asyncio.create_task(client.info())
        await asyncio.sleep(0)
    with pytest.raises(NodeClosedError, match="was closed"):
        await asking
    with pytest.raises(NodeClosedError, match="is not open"):
        await client.info()


async def test_invalid_endpoint_raises_endpoint_error() -> None:
    with pytest.raises(EndpointError, match="nowhere"):
        async with LedgerClient("nowhere", node_key=NODE_PAIR.public_key):
            pass


@pytest.mark.parametrize(
    ("records", "payloads"),
    [
        ([], {}),
        (np.zeros(0, GENESIS.dtype), {}),
        (np.zeros(4_097, GENESIS.dtype), {}),
        (np.zeros(3), {}),
        (np.zeros(1, GENESIS.dtype), {1: b"x"}),
        (np.zeros(1, GENESIS.dtype), {-1: b"x"}),
        (np.zeros(1, GENESIS.dtype), {0: bytes((1 << 20) + 1)}),
    ],
    ids=["none", "empty", "too many", "other numbers", "misplaced", "negative", "too large"],
)
async def test_invalid_request_raises_before_it_is_sent(
    records: Records, payloads: dict[int, bytes]
) -> None:
    async with LedgerClient("tcp://127.0.0.1:9", node_key=NODE_PAIR.public_key) as client:
        with pytest.raises(RequestError):
            await client.submit(records, payloads)
        with pytest.raises(RequestError):
            await client.history(BEN.public_key, limit=257)


async def test_request_refused_by_the_node_raises_with_the_error_name(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, served.client() as client:
        with pytest.raises(RequestRefusedError) as refusal:
            await client.account(b"short")
    assert refusal.value.name == "MALFORMED_REQUEST"


async def test_malformed_messages_on_a_raw_socket_get_an_error_reply(tmp_path: Path) -> None:
    async with serving(tmp_path) as served, raw_socket(served.endpoint) as socket:
        for frames, name in (
            ([encode(SubmitRecords(request=4)), bytes(RECORD_SIZE - 1)], "RECORD_CUT_SHORT"),
            ([b"noise"], "MALFORMED_REQUEST"),
            ([b""] * 9, "MALFORMED_REQUEST"),
        ):
            socket.send_multipart(frames)
            assert msgspec.msgpack.decode((await receive(socket))[0])["name"] == name


@asynccontextmanager
async def busy_node(refusals: float) -> AsyncIterator[str]:
    """Run a node that has no time for the first questions."""
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    socket = server_socket(context, zmq.ROUTER, key_pair=NODE_PAIR)
    endpoint = bind(socket, "tcp://127.0.0.1:*")

    async def answer() -> None:
        left = refusals
        while True:
            if socket.poll(0):
                peer, header, *_ = socket.recv_multipart()
                number, left = decode_request(header).request, left - 1
                refusal = Refused(request=number, name="TOO_MANY_QUESTIONS", text="Ask later.")
                state = AccountState(request=number, balance=7, next_sequence=0, exists=True)
                socket.send_multipart([peer, encode(refusal if left >= 0 else state)])
            await SystemClock().sleep(LOOK_S)

    try:
        async with beside(answer()):
            yield endpoint
    finally:
        context.destroy(linger=0)


@pytest.mark.heavy
async def test_a_busy_node_is_asked_again() -> None:
    """It refuses the question three times, and the caller does not notice."""
    async with (
        busy_node(refusals=3) as endpoint,
        LedgerClient(endpoint, node_key=NODE_PAIR.public_key, timeout_s=PATIENCE_S) as client,
    ):
        assert (await client.account(ANN.public_key)).balance == 7


@pytest.mark.heavy
async def test_permanently_busy_node_raises_an_unavailable_error() -> None:
    """It is no refusal, which would say something about the ledger."""
    async with (
        busy_node(refusals=math.inf) as endpoint,
        LedgerClient(endpoint, node_key=NODE_PAIR.public_key, timeout_s=0.5) as client,
    ):
        with pytest.raises(NodeOverloadedError, match="too busy to answer: try again") as error:
            await client.account(ANN.public_key)
    assert not isinstance(error.value, RefusedError)
    assert error.value.exit_code == 3
    assert error.value.retry_after_s


class Liar:
    """A node that answers whatever it is told to."""

    def __init__(self, *frames: bytes) -> None:
        self._frames = list(frames)
        self._context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self._socket = server_socket(self._context, zmq.ROUTER, key_pair=NODE_PAIR)
        self._endpoint = bind(self._socket, "tcp://127.0.0.1:*")

    async def __aenter__(self) -> LedgerClient:
        """Return a client that believes it."""
        loop = asyncio.get_running_loop()
        self._answering = loop.run_in_executor(None, self._answer)
        self._client = LedgerClient(self._endpoint, node_key=NODE_PAIR.public_key)
        return await self._client.__aenter__()

    async def __aexit__(self, *_: object) -> None:
        await self._answering
        await self._client.__aexit__(None, None, None)
        self._context.destroy(linger=0)

    def _answer(self) -> None:
        if self._socket.poll(5_000):
            peer, _, *_ = self._socket.recv_multipart()
            self._socket.send_multipart([peer, *self._frames])


FORGED = pay(ANN, BEN).tobytes()[:-1] + b"\x01"


@pytest.mark.parametrize(
    "frames",
    [
        [encode(Tips(request=1)), GENESIS.tobytes() + FORGED],
        [encode(Tips(request=1)), GENESIS.tobytes()],
        [encode(Tips(request=1)), GENESIS.tobytes()[:-1]],
        [encode(Tips(request=1))],
        [encode(TransactionState(request=1, position=1))],
    ],
    ids=["forged", "one", "incomplete", "none", "another answer"],
)
async def test_forged_or_incomplete_tips_reply_raises(frames: list[bytes]) -> None:
    async with Liar(*frames) as client:
        with pytest.raises(ForgedRecordError):
            await client.tips()


@pytest.mark.parametrize("content", [GENESIS.tobytes(), b"", bytes(5)])
async def test_reply_with_another_transaction_than_requested_raises(content: bytes) -> None:
    """The id is computed from the reply."""
    async with Liar(encode(TransactionState(request=1, position=1)), content) as client:
        with pytest.raises(ForgedRecordError):
            await client.transaction(id_of(pay(ANN, BEN)))


async def test_client_submits_nothing_to_a_node_restored_from_an_old_copy(tmp_path: Path) -> None:
    """It notices that an accepted transaction is gone before reusing its sequence number."""
    first, again = pay(ANN, BEN), pay(ANN, BEN, issued_at=START_US + 1)
    async with serving(tmp_path / "old") as served, served.client() as client:
        client.remember(id_of(first), 1)
        with pytest.raises(OldCopyError, match="had accepted at position 1"):
            await client.submit(again)
        assert (await client.info()).size == 1, "nothing was handed in"


@pytest.mark.parametrize("is_final", [False, True])
async def test_client_refuses_a_node_that_lost_its_transaction_only_if_that_was_final(
    tmp_path: Path, is_final: bool
) -> None:
    """A quorum has signed everything that the node has."""
    first, again = pay(ANN, BEN), pay(ANN, BEN, issued_at=START_US + 1)

    async def vouched() -> Finality:
        return Finality(size=1, final_size=1, signatures=2, quorum=2, note=b"", final_note=b"")

    async with serving(tmp_path) as served, served.client() as client:
        client.checkpoint = vouched
        client.remember(id_of(first), 1, is_final=is_final)
        if is_final:
            with pytest.raises(OldCopyError):
                await client.submit(again)
        else:
            assert (await client.submit(again))[0].position == 1


@pytest.mark.parametrize("signer", [BEN, ANN])
async def test_client_with_a_policy_verifies_the_quorum_that_a_node_claims(
    tmp_path: Path, signer: KeyPair
) -> None:
    name = "tangleway/street"
    policy = Policy(
        log_key("street", NODE_PAIR.public_key), (validator_key("city", BEN.public_key),), 1
    )
    note = sign_checkpoint(NODE_PAIR, Checkpoint(name, 1, bytes(32)))
    shown = note.signed_by(cosign(signer, "city", note, at_s=1)).encode()

    async def vouched() -> Finality:
        return Finality(size=1, final_size=1, signatures=1, quorum=1, note=b"", final_note=shown)

    async with (
        serving(tmp_path) as served,
        LedgerClient(served.endpoint, node_key=NODE_PAIR.public_key, policy=policy) as client,
    ):
        client.checkpoint = vouched
        client.remember(id_of(pay(ANN, BEN)), 1, is_final=False)
        if signer is BEN:
            assert (await client.account(ANN.public_key)).next_sequence == 0
        else:
            with pytest.raises(OldCopyError):
                await client.account(ANN.public_key)


@pytest.mark.heavy
@pytest.mark.parametrize("asks", ["submit", "account", "receipt"])
async def test_transactions_lost_by_the_node_are_resubmitted(tmp_path: Path, asks: str) -> None:
    """The bytes and payloads are the same, and no sequence number is used twice."""
    payload = b"a reading"
    paid, said = pay(ANN, BEN), data_record(payload, sequence=1)

    async def vouched() -> Finality:
        return Finality(size=1, final_size=1, signatures=2, quorum=2, note=b"", final_note=b"")

    async with AsyncExitStack() as stack:
        async with serving(tmp_path / "lost") as served:
            client = await stack.enter_async_context(served.client())
            client.checkpoint = vouched
            await client.submit([paid, said], {1: payload})
        async with serving(tmp_path / "new", endpoint=served.endpoint):
            assert (await client.info()).size == 1
            match asks:
                case "submit":
                    [answer] = await client.submit(pay(ANN, BEN, sequence=2))
                    assert answer == Answer(Verdict.ACCEPTED, 3)
                case "account":
                    assert (await client.account(ANN.public_key)).next_sequence == 2
                case "receipt":
                    assert await client.receipt(id_of(paid)) is None, "it is on its way"
            assert (await client.info()).size == (4 if asks == "submit" else 3)
            found = await client.transaction(id_of(said))
    assert found is not None
    assert found.payload == payload


@pytest.mark.heavy
@pytest.mark.parametrize("shown_by", ["hold", "transaction", "receipt", None])
async def test_lost_hold_is_resubmitted_only_if_it_was_still_open(tmp_path, shown_by):
    async def vouched() -> Finality:
        return Finality(size=1, final_size=1, signatures=2, quorum=2, note=b"", final_note=b"")

    hold = held(0)
    async with AsyncExitStack() as stack:
        async with serving(tmp_path / "lost") as served, served.client() as seller:
            client = await stack.enter_async_context(served.client())
            client.checkpoint = vouched
            await client.submit(hold)
            assert (await client.hold(id_of(hold))).open
            if shown_by:
                await seller.submit(voucher := closed(id_of(hold), "settle"))
                await seller.final(2, timeout_s=PATIENCE_S)
                assert await getattr(client, shown_by)(
                    id_of(hold if shown_by == "hold" else voucher)
                )
        async with serving(tmp_path / "new", endpoint=served.endpoint):
            assert (await client.info()).size == 1
            assert (await client.account(ANN.public_key)).next_sequence == (0 if shown_by else 1)


@pytest.mark.heavy
async def test_client_keeps_submitting_to_a_restarted_node_that_lost_nothing(
    tmp_path: Path,
) -> None:
    """One check per connection is enough."""
    async with serving(tmp_path) as served, served.client() as client:
        assert (await client.submit(pay(ANN, BEN)))[0].position == 1
    async with serving(tmp_path) as served, served.client() as client:
        client.remember(id_of(pay(ANN, BEN)), 1)
        for sequence in (1, 2):
            [answer] = await client.submit(pay(ANN, BEN, sequence=sequence))
            assert answer.verdict is Verdict.ACCEPTED


@pytest.mark.heavy
async def test_client_stops_resubmitting_a_lost_transaction_that_a_new_node_refuses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise, the client could never pay again."""
    monkeypatch.setattr(kept_records, "REPEATED_FOR_S", -1.0)
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    async with serving(tmp_path / "old") as old, old.client() as client:
        await client.submit(pay(ANN, BEN, amount=1))
        next_key = KeyPair.generate()
        monkeypatch.setattr("tests.support.node.street_server.NODE_PAIR", next_key)
        async with serving(tmp_path / "new", limits=LimitSettings(first_payment=100)) as new:
            client.follow(Policy(log_key("street", next_key.public_key)), new.endpoint)
            with suppress(RequestRefusedError):
                await client.account(ANN.public_key)
            (answer,) = await client.submit(pay(ANN, BEN, amount=100))
    assert answer.verdict is Verdict.ACCEPTED
