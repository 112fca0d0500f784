"""Purses: accounts by number, always the same, one for each trip."""

import pytest
from hypothesis import given, strategies as st

from ledger_core import KeyPair
from tangleway.wallet import AccountGroup, PathError, Seed, next_fresh_index
from tests.support.wallet.published import WORDS
from tests.support.wallet.wallet_ledger import TREASURY, MemoryLedger

SEED = Seed.from_words(WORDS)

numbers = st.integers(0, 2**31 - 1)
"""Numbers that a path takes."""


def test_main_and_fresh_accounts() -> None:
    """The main account is number 0; fresh ones are others, and the same each time."""
    group = AccountGroup(SEED)
    assert group.main == group.account(0)
    assert group.fresh_account(1) == AccountGroup(SEED, number=0).account(1)
    keys = {group.main, *(group.fresh_account(index) for index in range(1, 20))}
    assert len(keys) == 20
    assert group.path(3) == "m/44'/1415004505'/0'/0'/3'"


@given(numbers, numbers, numbers, numbers)
def test_no_two_numbers_share_an_account(
    group: int, index: int, other_group: int, other_index: int
) -> None:
    """Accounts are equal exactly when purse and index are."""
    one, other = AccountGroup(SEED, number=group), AccountGroup(SEED, number=other_group)
    is_same = (group, index) == (other_group, other_index)
    assert (one.account(index) == other.account(other_index)) is is_same


def test_another_seed_is_another_purse() -> None:
    """Whoever has other words has no account in common."""
    assert AccountGroup(SEED).main != AccountGroup(Seed.from_words(WORDS, passphrase="x")).main


def test_numbers_out_of_range() -> None:
    """Neither index nor purse may be one that no path takes; the main account is not fresh."""
    with pytest.raises(PathError, match="0 is the number of the main account"):
        AccountGroup(SEED).fresh_account(0)
    for group, index in (
        (AccountGroup(SEED), -1),
        (AccountGroup(SEED), 2**31),
        (AccountGroup(SEED, number=-1), 0),
    ):
        with pytest.raises(PathError, match="is outside the range of 0 to 2147483647"):
            group.account(index)


def test_a_purse_shows_nothing() -> None:
    """A purse may stand in a log."""
    assert repr(AccountGroup(SEED, number=2)) == "Purse(2)"


async def test_next_fresh_index() -> None:
    """The next trip gets the first account that nobody has paid, wherever the search begins."""
    ledger, group = MemoryLedger(), AccountGroup(SEED)
    assert await next_fresh_index(ledger, group) == 1
    for index in (1, 2, 4):
        ledger.pay(TREASURY, group.fresh_account(index).public_key, 1)
    assert await next_fresh_index(ledger, group) == 3
    assert await next_fresh_index(ledger, group, start=4) == 5
    with pytest.raises(PathError):
        await next_fresh_index(ledger, group, start=0)


def test_keys_are_ordinary_key_pairs() -> None:
    """What a purse derives signs like any other key."""
    pair = AccountGroup(SEED).main
    assert KeyPair.from_seed(pair.seed) == pair
