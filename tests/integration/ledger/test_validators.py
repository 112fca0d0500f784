"""Validators as processes: they find out for themselves, and sign nothing else."""

import asyncio
import shutil
import signal
import sqlite3
from contextlib import closing
from hashlib import sha256
from pathlib import Path

import pytest

from ledger_core import (
    Checkpoint,
    KeyPair,
    Note,
    NoteSignatureError,
    Policy,
    cosign,
    log_key,
    network_origin,
    record_ids,
    validator_key,
    verify_checkpoint,
    verify_receipt,
)
from tangleway.node.client.replies import AlarmEvent
from tangleway.node.errors import NotFinalError, RequestRefusedError
from tangleway.node.log import FIRST_DIGEST
from tests.integration.support.validator_processes import key_of, policy_of, put_policy, validators
from tests.support.patience import until
from tests.support.processes.node_process import (
    ANN,
    BEN,
    CLEO,
    END_S,
    NODE_PAIR,
    NodeSite,
    running_node,
)


async def test_payment_is_final_once_three_of_four_validators_have_signed(tmp_path: Path) -> None:
    """Its receipt verifies with only the policy."""
    policy = policy_of()
    async with (
        running_node(tmp_path, policy_file=put_policy(tmp_path, policy)) as site,
        validators(site) as running,
        site.client() as client,
    ):
        record = site.pay(ANN, BEN, sequence=0)
        (answer,) = await client.submit(record)
        assert answer.position == 1
        finality = await client.final(1, timeout_s=END_S)
        signed = verify_checkpoint(Note.parse(finality.final_note), policy)
        assert len(signed.signed_at_s) >= 3
        receipt = await client.receipt(record_ids(record).tobytes())
        assert receipt is not None
        assert verify_receipt(receipt.encode(), policy).position == 1
        assert await client.receipt(bytes(32)) is None
        for one in running.values():
            assert await asyncio.to_thread(one.end, signal.SIGTERM) == 0
            assert one.alarms() == []


async def test_finality_stalls_without_a_quorum_and_resumes_when_a_validator_restarts(
    tmp_path: Path,
) -> None:
    """Finality goes on without one of four, waits for a second one, and goes on with it."""
    async with (
        running_node(tmp_path, policy_file=put_policy(tmp_path, policy_of())) as site,
        validators(site) as running,
        site.client() as client,
    ):
        await client.submit(site.pay(ANN, BEN, sequence=0))
        await client.final(1, timeout_s=END_S)
        await asyncio.to_thread(running["city"].end, signal.SIGKILL)
        await client.submit(site.pay(ANN, BEN, sequence=1))
        await client.final(2, timeout_s=END_S)
        await asyncio.to_thread(running["toll"].end, signal.SIGKILL)
        await client.submit(site.pay(ANN, BEN, sequence=2))
        with pytest.raises(NotFinalError, match=r"Position 3 was not final within 0\.5 s"):
            await client.final(3, timeout_s=0.5)
        await asyncio.to_thread(running["city"].start)
        await client.final(3, timeout_s=END_S)
        assert not any(one.alarms() for one in running.values())


async def test_validator_signing_a_different_tree_is_refused_and_raises_an_alarm(
    tmp_path: Path,
) -> None:
    """The alarm names the validator."""
    async with (
        running_node(tmp_path, policy_file=put_policy(tmp_path, policy_of())) as site,
        site.client() as client,
        site.client() as listener,
    ):
        note = Note(Checkpoint(network_origin("street"), 1, bytes([7]) * 32).text())
        lie = Note(note.text, (cosign(key_of("toll"), "toll", note, at_s=1_800_000_000),))
        events = listener.events()
        try:
            await anext(events)
            with pytest.raises(RequestRefusedError, match="toll signed another") as caught:
                await client.cosign(lie)
            assert caught.value.name == "OTHER_TREE"
            async for event in events:
                if isinstance(event, AlarmEvent):
                    assert (event.names, event.size) == ("toll", 1)
                    assert "toll signed another ledger of 1 transactions" in event.reason
                    assert Note.parse(event.note) == lie
                    break
        finally:
            await events.aclose()
        assert (await client.checkpoint()).final_size == 0


def forge(site: NodeSite, position: int) -> None:
    """Alter a record in a node's log, mend the chain behind it, and forget what was signed."""
    with closing(sqlite3.connect(site.folder / "data" / "log.sqlite")) as file, file:
        digest = FIRST_DIGEST
        rows = file.execute("SELECT first, at_us, records FROM batch ORDER BY first").fetchall()
        for first, at_us, records in rows:
            content = bytearray(records)
            if first == position:
                content[255] ^= 1
            digest = sha256(digest + at_us.to_bytes(8, "little") + content).digest()
            file.execute(
                "UPDATE batch SET records = ?, digest = ? WHERE first = ?",
                (bytes(content), digest, first),
            )
    with closing(sqlite3.connect(site.folder / "data" / "checkpoints.sqlite")) as file, file:
        file.execute("DELETE FROM checkpoint")
    for path in (site.folder / "data").glob("index.sqlite*"):
        path.unlink()


async def test_validators_raise_an_alarm_and_do_not_sign_a_tampered_log(tmp_path: Path) -> None:
    """A new validator names the altered record, one that knew the log before the tree."""
    policy = policy_of(("city", "auditor"), quorum=1)
    async with (
        running_node(tmp_path, policy_file=put_policy(tmp_path, policy)) as site,
        validators(site, ("city",)) as old,
    ):
        async with site.client() as client:
            for number in range(3):
                await client.submit(site.pay(ANN, BEN, sequence=number))
            await client.final(3, timeout_s=END_S)
        await asyncio.to_thread(site.end, signal.SIGTERM)
        forge(site, 2)
        site.configure(
            bind=site.ready["endpoint"],
            publish=site.ready["publish"],
            policy_file=put_policy(tmp_path, policy),
        )
        await asyncio.to_thread(site.start)
        async with validators(site, ("auditor",)) as new:
            await until(lambda: bool(new["auditor"].alarms() and old["city"].alarms()))
            assert new["auditor"].alarms()[0]["position"] == 2
            assert "position 2" in str(new["auditor"].alarms()[0]["message"])
            assert "BAD_SIGNATURE" in str(new["auditor"].alarms()[0]["message"])
            reported = str(old["city"].alarms()[0]["message"])
            assert "The checkpoint of 4 transactions does not agree with the log" in reported
            async with site.client() as client:
                assert (await client.checkpoint()).final_size == 0


async def test_validators_refuse_a_forked_log_and_resume_with_the_true_one(tmp_path: Path) -> None:
    policy = put_policy(tmp_path, policy_of(quorum=4))  # Each must have seen the true history.
    data, true = tmp_path / "data", tmp_path / "true"
    async with (
        running_node(tmp_path, policy_file=policy) as site,
        validators(site) as running,
    ):
        await pay(site, BEN, count=3, wait_s=END_S)
        await asyncio.to_thread(site.end, signal.SIGTERM)
        data.rename(true)
        known = {"bind": site.ready["endpoint"], "publish": site.ready["publish"]}
        site.configure(policy_file=policy)  # where no validator looks: it is to be as long first
        await asyncio.to_thread(site.start)
        await pay(site, CLEO, count=3)
        await asyncio.to_thread(site.end, signal.SIGTERM)
        site.configure(**known, policy_file=policy)
        await asyncio.to_thread(site.start)
        reported = {
            name: await asyncio.to_thread(one.reported_alarm) for name, one in running.items()
        }
        async with site.client() as client:
            assert (await client.checkpoint()).final_size == 0
        await asyncio.to_thread(site.end, signal.SIGTERM)  # only now: each has to have seen it
        for name, alarm in reported.items():
            assert (alarm["event"], alarm["name"]) == ("alarm", name)
            assert alarm["position"] == 1, alarm
            assert "The log differs from position 1 on" in str(alarm["message"])
        shutil.rmtree(data)
        true.rename(data)
        await asyncio.to_thread(site.start)
        assert all(one.process and one.process.poll() is None for one in running.values())
        await pay(site, BEN, first=3, count=1, wait_s=END_S)


async def pay(
    site: NodeSite, payee: KeyPair, *, first: int = 0, count: int, wait_s: float | None = None
) -> None:
    """Let Ann pay somebody, and see that it becomes final, or that it does not."""
    async with site.client() as client:
        for number in range(first, first + count):
            [answer] = await client.submit(site.pay(ANN, payee, sequence=number))
            assert answer.position == number + 1
        if wait_s is not None:
            await client.final(first + count, timeout_s=wait_s)
        else:
            with pytest.raises(NotFinalError):
                await client.final(first + count, timeout_s=2)
            assert (await client.checkpoint()).final_size == 0


async def test_node_refuses_to_start_if_its_log_differs_from_its_signed_checkpoint(
    tmp_path: Path,
) -> None:
    async with running_node(tmp_path) as site:
        async with site.client() as client:
            for number in range(3):
                await client.submit(site.pay(ANN, BEN, sequence=number))
            await client.final(3, timeout_s=END_S)
        await asyncio.to_thread(site.end, signal.SIGTERM)
        kept = (tmp_path / "data" / "checkpoints.sqlite").read_bytes()
        forge(site, 2)
        (tmp_path / "data" / "checkpoints.sqlite").write_bytes(kept)
        code, said = await asyncio.to_thread(site.fail)
        assert code == 5
        assert "first 4 transactions differ from the signed ones" in said


def test_checkpoint_without_signatures_fails_verification() -> None:
    other = Policy(
        log_key("street", BEN.public_key), (validator_key("city", key_of("city").public_key),), 1
    )
    note = Note(Checkpoint(network_origin("street"), 1, bytes(32)).text())
    with pytest.raises(NoteSignatureError):
        verify_checkpoint(note, other)
    assert other.log.public_key != NODE_PAIR.public_key
