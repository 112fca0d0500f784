"""With validators, the node offers only final records as parents."""

import pytest

from ledger_core import Note, Policy, Verdict, cosign, log_key, parse_records, validator_key
from tangleway.node.protocol import AskCheckpoint, AskTips, Cosign, encode
from tests.support.node.street import (
    ANN,
    BEN,
    NODE_PAIR,
    ORIGIN,
    ask,
    id_of,
    pay,
    payments,
    running,
    submit,
)

POLICY = Policy(
    log_key("street", NODE_PAIR.public_key), (validator_key("city", ANN.public_key),), 1
)


def tips(node):
    return tuple(map(id_of, parse_records(ask(node, AskTips(request=1))[1][0])))


def make_final(node):
    node.evidence.sign_if_due()
    note = Note.parse(ask(node, AskCheckpoint(request=1))[1][0])
    cosigned = Note(note.text, (cosign(ANN, "city", note, at_s=1_800_000_000),))
    node.receive([b"city", encode(Cosign(request=2)), cosigned.encode()])


async def test_only_final_transactions_are_offered_as_parents_without_a_quorum_and_on_restart(
    tmp_path,
):
    final = set(map(id_of, payments(2)))
    async with running(tmp_path, policy=POLICY) as node:
        await submit(node, payments(2))
        assert tips(node) == (ORIGIN, ORIGIN)
        make_final(node)
        for sequence in range(2, 6):
            reply = await submit(node, [pay(ANN, BEN, sequence=sequence, parents=tips(node))])
            assert reply.verdicts == [Verdict.ACCEPTED]
            assert set(tips(node)) == final
        node.evidence.sign_if_due()

    async with running(tmp_path, policy=POLICY) as node:
        assert set(tips(node)) == final


@pytest.mark.heavy
async def test_every_older_transaction_is_eventually_offered_as_a_parent(tmp_path):
    ids, named = [], set()
    async with running(tmp_path, policy=POLICY) as node:
        for sequence in range(30):
            parents = tips(node)
            record = pay(ANN, BEN, sequence=sequence, parents=parents)
            await submit(node, [record])
            ids.append(id_of(record))
            named.update(parents)
            if sequence % 3 == 2:
                make_final(node)
    assert named >= set(ids[:20])
