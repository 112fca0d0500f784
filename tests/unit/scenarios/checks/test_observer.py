"""An observer names the car that gives itself away, and guesses where none does."""

from collections.abc import Sequence
from itertools import count

from ledger_core import Kind
from scenarios.checks.evidence import BrokerWord, CastAccount, LedgerRecord, RunEvidence, Totals
from scenarios.checks.observer import Linked, linked_trips

NOTHING = Totals(minted=0, balances=0, holds=0)

ACCOUNTS = {"till": ["till"], "anna": ["anna", "a1", "a2"], "ben": ["ben", "b1"]}
"""Accounts by agent, its own first."""


def linked(
    *moves: tuple[str, str], at_us: Sequence[int] = (), words: Sequence[BrokerWord] = ()
) -> tuple[Linked, ...]:
    """Return what is linked when these accounts have paid each other, then or one after another."""
    numbers = count()
    return linked_trips(
        RunEvidence(
            sides=(),
            records=tuple(
                LedgerRecord(
                    id=str(next(numbers)),
                    kind=Kind.TRANSFER,
                    issuer=payer,
                    target=payee,
                    amount=1,
                    at_us=at_us,
                )
                for (payer, payee), at_us in zip(moves, at_us or count(), strict=False)
            ),
            accounts=tuple(
                CastAccount(agent=agent, key=key, balance=0)
                for agent, keys in ACCOUNTS.items()
                for key in keys
            ),
            told=NOTHING,
            replayed=NOTHING,
            tills=frozenset({"till"}),
            overheard=tuple(words),
        )
    )


def test_directly_funded_trip_account_is_linked_to_its_car() -> None:
    """One payment to the account is enough, and so is one back."""
    (direct,) = linked(("anna", "a1"), ("ben", "b1"), ("a1", "anna"))
    assert direct == Linked(
        way="direct", trips=2, linked=2, cars=2, by={"a payment between the two": 2}
    )


def test_observer_can_only_guess_the_car_behind_a_trip_funded_with_e_cash() -> None:
    """It picks the car whose purchase came closest, which is right for one of these trips."""
    moves = ("anna", "till"), ("ben", "till"), ("till", "a1"), ("till", "b1"), ("a1", "mill")
    (till,) = linked(*moves, ("till", "a2"))
    assert (till.way, till.trips, till.linked, till.cars) == ("till", 3, 1, 2)
    assert till.by_guessing == 1.5


def test_buying_e_cash_right_when_a_trip_ends_links_the_trip_to_its_car() -> None:
    moves = ("anna", "till"), ("ben", "till"), ("till", "a1"), ("till", "b1")
    over = ("a1", "till"), ("anna", "till"), ("b1", "till"), ("ben", "till")
    (till,) = linked(*moves, *over, at_us=(0, 0, 500, 600, 1_000, 1_001, 2_000, 2_001))
    assert till.linked == 2


def test_content_or_timing_of_broker_messages_links_a_trip_to_its_car() -> None:
    moves = (
        ("anna", "till"),
        ("ben", "till"),
        ("till", "a1"),
        ("till", "b1"),
        ("a1", "x"),
        ("b1", "x"),
    )
    at_us = (0, 0, 10_000_000, 17_000_000, 10_000_000, 17_000_000)
    (named,) = linked(*moves, at_us=at_us, words=[word("anna", 1, partner="a1"), word("ben", 1)])
    assert named.by["a message on the broker"] == 1
    goodbyes = word("anna", 12_000_000), word("ben", 19_000_000)
    (seen,) = linked(*moves, at_us=at_us, words=goodbyes)
    assert seen.by == {"the time of messages on the broker": 2}


def word(agent: str, at_us: int, **fields: str) -> BrokerWord:
    """Return something that was said on the broker."""
    return BrokerWord(at_us=at_us, agent=agent, kind="state", fields=fields)


def test_no_linkability_result_without_trip_accounts() -> None:
    assert linked(("anna", "ben")) == ()
