"""The library accepts the values that it returns, and explains wrong types."""

import pytest

import ledger_core as core

ALICE, BOB = (core.KeyPair.from_seed(bytes([n]) * 32) for n in (1, 2))
FIRST = core.genesis(ALICE, network=1, target=ALICE.public_key, amount=9, issued_at=5)
COMMON = {
    "network": FIRST["network"],
    "parents": core.record_ids([FIRST, FIRST]),
    "issued_at": FIRST["issued_at"],
    "valid_for": 60,
}


def hold(signer=ALICE, **changes):
    fields = {"target": BOB.public_key, "amount": FIRST["amount"], "sequence": 0}
    return core.hold(signer, **COMMON | fields | changes)


def test_ids_and_fields_returned_by_the_library_are_accepted_as_arguments():
    ledger, held = core.Ledger(FIRST), hold()
    [hold_id] = core.record_ids(held)
    ledger.apply(held, at=held["issued_at"])
    assert ledger.hold(hold_id).id == core.id_of_record(held)

    voucher = core.settle(ALICE, hold_id=hold_id, amount=4, number=0, **COMMON)
    assert ledger.apply([voucher, core.parse_records(held.tobytes())], at=5).tolist() == [0, 1]
    assert (ledger.balance(held["target"]), ledger.next_sequence(held["issuer"])) == (4, 1)
    assert core.verify_signature(held["issuer"], core.signed_parts(held)[0], held["signature"])

    tree = core.Frontier()
    levels = tree.append([ledger.genesis_id, hold_id, core.record_ids(voucher)])
    [index] = ledger.positions([hold_id])
    path = core.inclusion_proof(index, 3, lambda level, n: levels[level][n])
    core.verify_inclusion(hold_id, index=index, size=3, path=path, root=tree.root())


@pytest.mark.parametrize(
    ("call", "words"),
    [
        (lambda: hold(target=BOB), "target must be bytes, not KeyPair: pass its public_key"),
        (lambda: hold(amount=1.5), "amount must be an integer, not float: give base units"),
        (lambda: hold(parents=bytes(32)), "parents must be two ids"),
        (lambda: hold(ALICE.public_key), "signer must be a KeyPair, not bytes"),
        (lambda: core.release(BOB, hold_id=hold(), **COMMON), "hold_id cannot be a whole"),
        (lambda: core.Ledger(FIRST).balance("ab" * 32), "convert it with bytes.fromhex"),
        (lambda: core.Ledger(FIRST).apply([hold(), None], at=5), "Expected a list of records"),
        (lambda: core.Ledger(FIRST).apply(hold(), at="now"), "at must be an integer"),
        (lambda: core.KeyPair.from_seed(1), "seed must be bytes, not int"),
        (lambda: core.parse_amount(1.5), "must be text, not float"),
        (lambda: core.parse_records("00"), "data must be bytes, not str"),
        (lambda: core.id_of_record(bytes(512)), "use record_ids for a batch"),
        (lambda: core.Frontier().append(bytes(32)), "pass a list"),
    ],
)
def test_argument_of_a_wrong_type_raises_an_explanatory_error(call, words):
    with pytest.raises(core.InputError, match=words):
        call()
