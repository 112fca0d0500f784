"""Purses: accounts by number, always the same, one for each trip."""

import pytest
from hypothesis import given, strategies as st

from ledger_core import KeyPair
from tangleway.wallet import AccountGroup, Seed
from tangleway.wallet.account_group import next_fresh_index
from tangleway.wallet.errors import PathError
from tests.support.wallet.published import WORDS
from tests.support.wallet.wallet_ledger import TREASURY, MemoryLedger

SEED = Seed.from_words(WORDS)

numbers = st.integers(0, 2**31 - 1)
"""Numbers that a path takes."""


def test_main_account_is_index_0_and_fresh_accounts_are_distinct_and_repeatable() -> None:
    group = AccountGroup(SEED)
    assert group.main == group.account(0)
    assert group.fresh_account(1) == AccountGroup(SEED, number=0).account(1)
    keys = {group.main, *(group.fresh_account(index) for index in range(1, 20))}
    assert len(keys) == 20
    assert group.path(3) == "m/44'/1415004505'/0'/0'/3'"


@given(numbers, numbers, numbers, numbers)
def test_each_group_and_index_derives_a_different_account(
    group: int, index: int, other_group: int, other_index: int
) -> None:
    one, other = AccountGroup(SEED, number=group), AccountGroup(SEED, number=other_group)
    is_same = (group, index) == (other_group, other_index)
    assert (one.account(index) == other.account(other_index)) is is_same


def test_another_seed_derives_another_main_account() -> None:
    assert AccountGroup(SEED).main != AccountGroup(Seed.from_words(WORDS, passphrase="x")).main


def test_index_or_group_out_of_range_is_refused() -> None:
    """Index 0 is the main account, and cannot be a fresh one."""
    with pytest.raises(PathError, match="0 is the number of the main account"):
        AccountGroup(SEED).fresh_account(0)
    for group, index in (
        (AccountGroup(SEED), -1),
        (AccountGroup(SEED), 2**31),
        (AccountGroup(SEED, number=-1), 0),
    ):
        with pytest.raises(PathError, match="is outside the range of 0 to 2147483647"):
            group.account(index)


def test_repr_of_an_account_group_shows_no_secret() -> None:
    assert repr(AccountGroup(SEED, number=2)) == "Purse(2)"


async def test_search_for_an_unused_account_returns_the_first_index_that_never_received_money() -> (
    None
):
    ledger, group = MemoryLedger(), AccountGroup(SEED)
    assert await next_fresh_index(ledger, group) == 1
    for index in (1, 2, 4):
        ledger.pay(TREASURY, group.fresh_account(index).public_key, 1)
    assert await next_fresh_index(ledger, group) == 3
    assert await next_fresh_index(ledger, group, start=4) == 5
    with pytest.raises(PathError):
        await next_fresh_index(ledger, group, start=0)


def test_derived_key_pair_can_be_rebuilt_from_its_seed() -> None:
    pair = AccountGroup(SEED).main
    assert KeyPair.from_seed(pair.seed) == pair
