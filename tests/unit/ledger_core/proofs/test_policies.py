"""Policies: who has to sign, and what happens when somebody lies, is silent or unknown."""

from dataclasses import replace
from itertools import combinations
from pathlib import Path

import pytest

from ledger_core import (
    KeyPair,
    Note,
    NoteSignatureError,
    Policy,
    PolicyError,
    VerifierKey,
    check_checkpoint,
    cosign,
    quorum_size,
    validator_key,
    verify_checkpoint,
)
from ledger_core.errors import QuorumError
from tests.support.ledger.operators import AT_S, LOG, NAMES, POLICY, VALIDATORS, cosigned, log_note

NOTE = log_note(7, bytes(32))
OTHER = log_note(7, bytes([1]) * 32)

STRANGERS = Path(__file__).parents[3] / "golden" / "strangers"
"""A checkpoint of a real log for certificates, cosigned by four real witnesses, and their keys."""


def test_real_third_party_checkpoint_verifies_against_its_witnesses() -> None:
    """Signatures of an unknown type are ignored."""
    keys = (STRANGERS / "keys.txt").read_text("utf-8").splitlines()
    log, *witnesses = (VerifierKey.parse(key) for key in keys)
    note = Note.parse((STRANGERS / "checkpoint.txt").read_bytes())
    found = verify_checkpoint(note, Policy(log, tuple(witnesses), 4))
    assert found.checkpoint.size == 1_432_088_532
    assert set(found.signed_at_s.values()) == {0x6A122120}
    assert found.missing == ()


def test_quorum_size_is_the_smallest_that_is_byzantine_safe() -> None:
    """The formula gives what its derivation asks for, for every number of validators."""
    for count in range(1, 40):
        liars = max(f for f in range(count) if 3 * f < count)
        safe = [q for q in range(1, count + 1) if 2 * q - count >= liars + 1]
        assert quorum_size(count) == min(safe)
        assert quorum_size(count) <= count - liars
    assert quorum_size(0) == 0


@pytest.mark.parametrize(
    ("count", "liars", "crashes"), [(1, 0, 0), (2, 1, 0), (3, 0, 1), (4, 1, 1), (7, 2, 2)]
)
def test_default_quorum_tolerates_crashes_and_dishonest_validators(
    count: int, liars: int, crashes: int
) -> None:
    """Three validators tolerate a crash, four a dishonest one."""
    quorum = quorum_size(count)
    assert count - quorum == crashes
    assert 2 * quorum - count - 1 == liars  # Any two quorums share an honest validator.


@pytest.mark.parametrize("names", list(combinations(NAMES, 3)), ids=" ".join)
def test_any_three_of_four_validators_make_a_checkpoint_final(names: tuple[str, ...]) -> None:
    """The fourth is reported as missing."""
    found = verify_checkpoint(cosigned(NOTE, *names), POLICY)
    assert found.checkpoint.size == 7
    assert found.signed_at_s == dict.fromkeys(names, AT_S)
    assert set(found.missing) == set(NAMES) - set(names)


@pytest.mark.parametrize("names", [(), NAMES[:1], NAMES[2:]], ids=len)
def test_too_few_cosignatures_raise_an_error_naming_signers_and_missing_validators(
    names: tuple[str, ...],
) -> None:
    note = cosigned(NOTE, *names) if names else NOTE
    with pytest.raises(QuorumError, match=f"{len(names)} of the needed 3 validators") as caught:
        verify_checkpoint(note, POLICY)
    assert caught.value.signed == names
    assert set(caught.value.missing) == set(NAMES) - set(names)
    assert caught.value.quorum == 3
    assert set(check_checkpoint(note, POLICY).signed_at_s) == set(names)


def test_repeated_cosignatures_of_one_validator_count_once() -> None:
    """The latest time counts."""
    note = NOTE.signed_by(
        *(cosign(VALIDATORS[NAMES[0]], NAMES[0], NOTE, at_s=AT_S + late) for late in (1, 2, 0))
    )
    with pytest.raises(QuorumError, match="1 of the needed 3"):
        verify_checkpoint(note, POLICY)
    assert check_checkpoint(note, POLICY).signed_at_s == {NAMES[0]: AT_S + 2}


def test_cosignatures_of_unknown_keys_do_not_count_toward_the_quorum() -> None:
    """Even under a validator's name."""
    stranger = KeyPair.from_seed(bytes(32))
    note = cosigned(NOTE, *NAMES[:2]).signed_by(
        cosign(stranger, "stranger.example", NOTE, at_s=AT_S),
        cosign(stranger, NAMES[2], NOTE, at_s=AT_S),
    )
    with pytest.raises(QuorumError, match="2 of the needed 3"):
        verify_checkpoint(note, POLICY)


def test_validator_that_cosigned_a_different_root_is_named_in_the_error() -> None:
    [lie] = cosigned(OTHER, NAMES[3]).signatures[1:]
    with pytest.raises(
        NoteSignatureError,
        match=f"{NAMES[3]} has signed another ledger",
    ):
        verify_checkpoint(cosigned(NOTE).signed_by(lie), POLICY)


def test_cosigned_checkpoint_without_the_logs_signature_is_refused() -> None:
    note = cosigned(Note(NOTE.text), *NAMES)
    with pytest.raises(
        NoteSignatureError, match="The checkpoint is not signed with the trusted key of the log"
    ):
        verify_checkpoint(note, POLICY)


def test_policy_without_validators_needs_only_the_logs_signature() -> None:
    policy = Policy(POLICY.log)
    assert verify_checkpoint(NOTE, policy).signed_at_s == {}


@pytest.mark.parametrize("quorum", [-1, 0, 5])
def test_quorum_below_one_or_above_the_validator_count_is_refused(quorum: int) -> None:
    """The error suggests a valid quorum."""
    with pytest.raises(
        PolicyError, match=f"A quorum of {quorum} is impossible with 4 validators: use 3."
    ):
        replace(POLICY, quorum=quorum)


def test_policy_with_a_duplicate_name_or_key_is_refused() -> None:
    """That includes the log's key."""
    first = POLICY.validators[0]
    for double in (
        first,
        validator_key("other", first.public_key),
        validator_key(first.name, KeyPair.from_seed(bytes(32)).public_key),
        validator_key("other", LOG.public_key),
    ):
        with pytest.raises(PolicyError, match="The policy has a name or key twice"):
            Policy(POLICY.log, (*POLICY.validators, double), 4)


def test_log_key_and_validator_keys_cannot_swap_roles() -> None:
    with pytest.raises(PolicyError, match="The log's key is a key for cosignatures"):
        Policy(POLICY.validators[0])
    with pytest.raises(PolicyError, match="tangleway/berlin is not a key for cosignatures"):
        Policy(replace(POLICY.log, public_key=LOG.public_key), (POLICY.log,), 1)


def test_policy_is_encoded_in_the_standard_tlog_policy_format() -> None:
    """The order is log, witnesses, one group, its quorum."""
    log, *witnesses, group, quorum = POLICY.encode().splitlines()
    assert log == f"log {POLICY.log.encode()}"
    assert witnesses == [
        f"witness validator-{number} {key.encode()}"
        for number, key in enumerate(POLICY.validators, 1)
    ]
    assert group == "group validators 3 validator-1 validator-2 validator-3 validator-4"
    assert quorum == "quorum validators"
    assert Policy(POLICY.log).encode().splitlines()[1:] == ["quorum none"]
