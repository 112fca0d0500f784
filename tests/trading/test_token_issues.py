"""Tokens end after a year: the till forgets them, and cars renew them in time."""

import msgspec

from tangleway.buying import TripAccounts
from tangleway.extras.till.blind_signatures import Draft, SecretKey
from tangleway.extras.till.key_epochs import DAYS, GOOD_FOR, RENEWED_AFTER
from tangleway.extras.till.messages import TEXT, Purchase, digest_of, request_id_of
from tangleway.extras.till.spent_tokens import VALUE_NOTE
from tangleway.extras.till.token_store import ASKED_NOTE, HELD_NOTE, TILL_NOTE, TokenStore
from tests.support.town.till import VALUE, open_till, token_store, trip
from tests.support.town.town import GRANT, Town, key_of


async def let_issues_pass(town: Town, count: int) -> None:
    """Let so many quarters pass in which nobody does anything."""
    await town.clock.advance(count * DAYS * 86_400)


async def test_expired_token_is_refused_after_the_till_has_pruned_its_spent_list(
    town: Town,
) -> None:

    async def spend() -> dict[str, bytes]:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 1)
            kept = await anna.journal.notes(HELD_NOTE)
            await tokens.redeem(trip(1), 1)
            return kept

    async def spend_again(kept: dict[str, bytes]) -> None:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.buy(anna.wallet, 1)
            await tokens.redeem(trip(2), 1)  # By this the till knows that time has passed.
            await anna.journal.note_all(kept)
            await tokens.buy(anna.wallet, 1)
            again = TokenStore(anna, "till")
            await again.redeem(trip(3), 1)
            assert await again.count() == 0

    kept = await town.play(spend())
    await let_issues_pass(town, GOOD_FOR + 1)
    await town.play(spend_again(kept))
    assert town.balance("trip 3") == VALUE  # For the other one.


async def test_car_exchanges_its_ecash_tokens_for_new_ones_before_they_expire(town: Town) -> None:
    """One that runs twice a year loses nothing, and the ledger sees no payment to its account."""

    async def start() -> None:
        async with open_till(town), token_store(town) as (_, anna):
            accounts = TripAccounts(anna, till="till")
            await accounts.load()
            await accounts.begin()  # Earlier accounts are emptied while it waits for money.
            await accounts.balance(GRANT)

    for _ in range(GOOD_FOR):
        await town.play(start())
        await let_issues_pass(town, RENEWED_AFTER)

    async def cash_in() -> int:
        async with open_till(town), token_store(town) as (_, anna):
            return await TripAccounts(anna, till="till").cash_in()

    assert await town.play(cash_in()) == GRANT


async def test_tokens_stored_by_earlier_versions_are_still_redeemed_exactly_once(
    town: Town,
) -> None:
    """Those versions had no epochs."""
    secret = SecretKey.derive(key_of("till").seed)
    draft = Draft.derive(secret.public, bytes(32), text=TEXT)
    old = draft.message, draft.finish(secret.sign(draft.blind()))
    till = "till", key_of("till").public_key, VALUE, secret.public.encode()

    async with town.playing():
        async with token_store(town) as (_, anna), token_store(town, "till") as (_, before):
            await before.journal.note(VALUE_NOTE, str(VALUE).encode())
            await anna.journal.note(TILL_NOTE, msgspec.msgpack.encode(till))
            await anna.journal.note(f"{HELD_NOTE}{1:012}", msgspec.msgpack.encode(old))
            await anna.journal.note("tokens/next", b"2")
            await anna.wallet.pay(
                till[1], VALUE, digest=bytes(32), deadline_us=town.clock.now_us() + 10_000_000
            )
        async with open_till(town), token_store(town) as (tokens, anna):
            assert await tokens.worth() == VALUE
            await tokens.buy(anna.wallet, 2)
            await tokens.redeem(trip(1), 3)
            await anna.journal.note(f"{HELD_NOTE}{1:012}", msgspec.msgpack.encode(old))
            await TokenStore(anna, "till").redeem(trip(2), 1)

    assert (town.balance("trip 1"), town.balance("till")) == (3 * VALUE, 0)
    assert town.balance("trip 2") == 0


async def test_token_purchase_begun_by_an_earlier_version_is_completed(town: Town) -> None:
    """Its tokens derive from their numbers alone, and its note has no field for anything else."""

    async def scenario() -> int:
        async with open_till(town), token_store(town) as (tokens, anna):
            await tokens.value()
            till = await tokens._current_till()
            key = till.key(till.issue, is_change=False)
            hidden = tuple(tokens._draft(key, b"", number).blind() for number in (7, 8))
            async with anna.wallet.turn():
                payment = await anna.wallet.sign_transfer(
                    target=till.public_key,
                    amount=2 * VALUE,
                    digest=digest_of(hidden),
                    valid_for_s=300,
                )
            question = msgspec.msgpack.encode(Purchase(payment.tobytes(), hidden, till.issue))
            noted = msgspec.msgpack.encode((question, (7, 8)))
            await anna.journal.note(f"{ASKED_NOTE}{request_id_of(question).hex()}", noted)
            again = TokenStore(anna, "till")
            await again.redeem(trip(1), 2)
            return await again.count()

    assert await town.play(scenario()) == 0
    assert town.balance("trip 1") == 2 * VALUE
