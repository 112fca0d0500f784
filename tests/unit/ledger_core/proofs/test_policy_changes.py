"""Changes of policy: who trusts one of two policies learns the other, up to where it counted."""

import pytest

from ledger_core import (
    Note,
    NoteSignature,
    NoteSignatureError,
    Policy,
    PolicyChange,
    PolicyError,
    PolicyTerm,
    check_by_terms,
    log_key,
    policy_terms,
    sign_policy_change,
    validator_key,
)
from tests.support.ledger.operators import (
    FRESH,
    KEY_CHANGE,
    LOG,
    NAMES,
    NETWORK,
    POLICY,
    REKEYED,
    ROOT,
    VALIDATORS,
)

REPLACED = Policy(
    REKEYED.log, (*POLICY.validators[1:], validator_key("fresh", FRESH.public_key)), POLICY.quorum
)
MEMBER_CHANGE = PolicyChange(200, ROOT, REKEYED, REPLACED)


def signed(change: PolicyChange, *names: str) -> Note:
    """Return a change with the signatures of some validators."""
    lines = (sign_policy_change(VALIDATORS[name], name, change) for name in names)
    return Note(change.text()).signed_by(*lines)


def test_signed_changes_link_a_trusted_policy_to_earlier_and_later_ones() -> None:
    """Across two changes, from the first policy or from the last."""
    notes = [signed(MEMBER_CHANGE, *NAMES[1:]), signed(KEY_CHANGE, *NAMES[:3])]
    assert policy_terms(REPLACED, notes) == (
        PolicyTerm(REPLACED),
        PolicyTerm(REKEYED, last=200),
        PolicyTerm(POLICY, last=100),
    )
    assert policy_terms(POLICY, notes) == (
        PolicyTerm(POLICY),
        PolicyTerm(REKEYED, first=100),
        PolicyTerm(REPLACED, first=200),
    )
    assert PolicyTerm(POLICY, last=100).covers(100)
    assert not PolicyTerm(POLICY, last=100).covers(101)


def test_replaced_policy_cannot_authorise_another_policy() -> None:
    """Its keys may be stolen. Nor can a later policy define what preceded the trusted one."""
    forged = Policy(log_key(NETWORK, FRESH.public_key))
    after, before = PolicyChange(5, ROOT, POLICY, forged), PolicyChange(900, ROOT, forged, REKEYED)
    real = signed(KEY_CHANGE, *NAMES[:3])
    for trusted, note in ((REKEYED, signed(after, *NAMES)), (POLICY, signed(before, *NAMES))):
        assert forged not in [term.policy for term in policy_terms(trusted, [real, note])]


def test_policy_change_without_a_quorum_of_signatures_is_ignored() -> None:
    """Two of four plus the log are too few. Signatures on several copies add up."""
    two = signed(KEY_CHANGE, *NAMES[:2])
    by_log = two.signed_by(sign_policy_change(LOG, POLICY.log.name, KEY_CHANGE))
    assert policy_terms(REKEYED, [by_log]) == (PolicyTerm(REKEYED),)
    assert len(policy_terms(REKEYED, [two, signed(KEY_CHANGE, NAMES[2])])) == 2


def test_forged_signature_does_not_count_toward_a_policy_change() -> None:
    """Nor does one that was made under another change."""
    two, other = signed(KEY_CHANGE, *NAMES[:2]), signed(MEMBER_CHANGE, NAMES[2])
    forged = NoteSignature(NAMES[3], other.signatures[0].key_id, bytes(64))
    note = two.signed_by(forged, *other.signatures)
    assert policy_terms(REKEYED, [note]) == (PolicyTerm(REKEYED),)


def test_change_from_a_policy_without_validators_needs_the_logs_signature() -> None:
    """A private ledger becomes a shared one."""
    alone = Policy(POLICY.log)
    change = PolicyChange(9, ROOT, alone, POLICY)
    note = signed(change, *NAMES[:3])
    assert policy_terms(POLICY, [note])[1:] == (PolicyTerm(alone, last=9),)
    assert policy_terms(alone, [note]) == (PolicyTerm(alone),)
    by_log = note.signed_by(sign_policy_change(LOG, POLICY.log.name, change))
    assert policy_terms(alone, [by_log])[1:] == (PolicyTerm(POLICY, first=9),)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("size 100", "size 0100"),
        ("old quorum 3", "old quorum 3\nold quorum 3"),
        ("old log ", "old  log "),
        ("tangleway policy", "Tangleway policy"),
        ("new quorum 3", "new quorum 9"),
    ],
)
def test_non_canonical_policy_change_text_is_refused(old: str, new: str) -> None:
    text = KEY_CHANGE.text()
    assert PolicyChange.parse(text) == KEY_CHANGE
    assert old in text
    with pytest.raises(PolicyError):
        PolicyChange.parse(text.replace(old, new, 1))


def test_change_to_the_same_policy_or_another_network_is_refused() -> None:
    with pytest.raises(PolicyError, match="the same"):
        PolicyChange(1, ROOT, POLICY, POLICY)
    with pytest.raises(PolicyError, match="another network"):
        PolicyChange(1, ROOT, POLICY, Policy(log_key("paris", LOG.public_key)))


def test_checkpoint_is_verified_by_the_policy_in_force_at_its_size() -> None:
    """The same operators may be part of several policies."""
    terms = (PolicyTerm(POLICY, last=100), PolicyTerm(REKEYED, first=100))
    assert check_by_terms(terms, lambda policy: (policy, 150), size_of=lambda found: found[1]) == (
        REKEYED,
        150,
    )
    with pytest.raises(NoteSignatureError, match="only valid up to 100 transactions"):
        check_by_terms(terms[:1], lambda _: 150, size_of=lambda size: size)
