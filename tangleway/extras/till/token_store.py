"""The tokens of one car: it buys them from a till, stores them, and pays for its trips with them.

Tokens are derived from the car's own key and the sequence number of the payment for them, so no
secret must be stored. The ledger accepts only one payment with that number. So no token is bought
twice, even if the car's journal was lost or is an old copy, or if two cars have the same key.

A *till* signs tokens without seeing them (they are *blinded*, or `hidden`), and later pays their
value to any account. So nobody can link the account of a trip to the one that bought the tokens.

The journal contains each request before it is sent. After a crash, the car sends the same bytes
again, and gets the same answer.

*Change* is a smaller kind of token, for the part of a balance that is less than a whole token
(`take_back`). Tokens expire, so the car renews old ones in time (`redeem_old`).

In names, `issue` is the number of a key epoch (see `key_epochs`), and a `note` is a journal entry.
A token's *number* only identifies its entry in the journal. Its *place* is its index in the
purchase, and goes into its secret.
"""

import asyncio
import contextlib
from collections.abc import Iterator, Sequence
from hashlib import sha512

import msgspec

from ledger_core import InputError, RefusedError, UnavailableError, format_sum
from ledger_core.units import ceil_div
from tangleway.extra_settings.till import TOKENS_MAX
from tangleway.extras.till.blind_signatures import Draft, PublicKey, finish_all
from tangleway.extras.till.errors import ForgedTokenError, SpentTokenError
from tangleway.extras.till.key_epochs import GOOD_FOR, RENEWED_AFTER
from tangleway.extras.till.messages import (
    TEXT,
    Answer,
    Paid,
    Purchase,
    Question,
    Redemption,
    RequestRefused,
    Signed,
    Token,
    digest_of,
    read_question,
    request_id_of,
)
from tangleway.extras.till.till import TILL_ROLE
from tangleway.extras.till.token_notes import TokenNotes
from tangleway.runtime import NO_NOTES, Advert, Connection, Runtime, Wallet
from tangleway.runtime.journal.note_kinds import NoteChanges, NoteKind, NoteName

NEXT_NOTE = NoteKind("tokens/next", int)
"""Journal key of the first unused token number."""

HELD_NOTE = NoteKind("tokens/held/", Token, encoding="msgpack")
"""Prefix of the journal keys of unspent tokens, followed by their number."""

CHANGE_NOTE = NoteKind("tokens/change/", Token, encoding="msgpack")
"""Prefix of the journal keys of unspent change. Several pieces of change together are worth one
token."""


PACKS_AHEAD = 2
"""Number of packs of tokens that a car has in stock: one for the next trip, and one more until new
ones are bought."""

SEEK_S = 10.0
"""How long to search for a till. In this time, every till publishes its advert again. [real s]"""

ASK_AGAIN_S = 2.0
"""Interval between retries of a request. [real s]"""

ANSWER_S = 30.0
"""How long to wait for an answer. In this time, the node can also restart. [real s]"""

PAYMENT_VALID_S = 300
"""Validity of a payment for tokens. [s]"""


class _PendingRequest(msgspec.Struct, frozen=True, array_like=True):
    """A request to the till that is not answered yet, but may have been received."""

    frame: bytes
    """The request's message."""
    numbers: tuple[int, ...]
    """Numbers of the tokens in the request."""
    origin: bytes = b""
    """The value from which bought tokens are derived, see `_origin_of`. It is empty in requests of
    earlier versions, which derived tokens only from their numbers."""


ASKED_NOTE = NoteKind("tokens/asked/", _PendingRequest, encoding="msgpack")
"""Prefix of the journal keys of unanswered requests."""


class _KnownTill(msgspec.Struct, frozen=True, array_like=True):
    """The till that the car trusts. Another till with the same name is refused."""

    name: str
    public_key: bytes
    """The till's public key, which identifies the till and its account."""
    value: int
    """Value of one token of the till. [base units]"""
    signs_with: bytes
    """The public key for tokens of epoch 0."""
    pack: int = 100
    """Number of tokens in each purchase."""
    issue: int = 0
    """The current epoch."""
    change: int = 0
    """Number of change pieces that together are worth one token; 0 if the till gives no change."""
    keys: dict[int, tuple[bytes, bytes]] = {}
    """The till's public keys by key epoch: one for tokens, and one for change. Expired epochs are
    deleted when the car no longer needs them."""

    def key(self, issue: int, *, is_change: bool) -> PublicKey:
        """Return the key that verifies an epoch's tokens or change."""
        token_key, change_key = self.keys.get(issue, (self.signs_with, b""))
        return PublicKey.decode(change_key if is_change else token_key)


TILL_NOTE = NoteKind("tokens/till", _KnownTill, encoding="msgpack")
"""Journal key of the till that the car trusts."""


class TokenStore:
    """The tokens of one car.

    Args:
        runtime: The agent's connections, journal and clock.
        till: The name of the till.
        till_key: The till's public key, hexadecimal; None trusts the first till that is found with
            this name.
    """

    def __init__(self, runtime: Runtime, till: str, *, till_key: str | None = None) -> None:
        self._runtime = runtime
        self._notes = TokenNotes(runtime.journal)
        self._name = till
        self._key = till_key
        self._secret = sha512(b"tangleway tokens 1\n" + runtime.key_pair.seed).digest()
        self._till: _KnownTill | None = None
        self._advert: Advert | None = None

    async def value(self) -> int:
        """Return the value of a token. [base units]

        Raises:
            UnavailableError: The till is offline, and the car does not know its prices yet.
            InputError: The car has tokens of another till.
        """
        return (await self._trusted_till()).value

    async def count(self) -> int:
        """Return the number of tokens. Tokens that the car can get for its change are included."""
        till = await self._trusted_till()
        pieces = len(await self._notes.starting_with(CHANGE_NOTE))
        change = pieces // till.change if till.change else 0
        return len(await self._notes.starting_with(HELD_NOTE)) + change

    async def worth(self) -> int:
        """Return the total value of the car's tokens. [base units]

        Raises:
            UnavailableError: The till is offline, and the car has never been connected to it
                before.
        """
        return await self.count() * await self.value()

    async def pay(self, account: bytes, amount: int, *, wallet: Wallet) -> None:
        """Pay an account with tokens.

        The account gets at least the requested amount, or less if the money runs out.

        Args:
            account: The receiving account.
            amount: The amount; 0 does nothing. [base units]
            wallet: Pays for missing tokens.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till refuses the request.
        """
        count = ceil_div(amount, await self.value())
        if count > 0:
            await self.stock_up(wallet, count)
            await self.redeem(account, count)

    async def stock_up(self, wallet: Wallet, least: int) -> None:
        """Buy missing tokens for a payment, in whole packs.

        Args:
            wallet: The wallet that pays for them. If its money is not enough, fewer tokens are
                bought.
            least: The required number of tokens.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till refuses the request.
        """
        await self.finish()
        pack = (await self._current_till()).pack
        packs = ceil_div(least - await self.count(), pack)
        if packs <= 0:
            return
        await self.buy(wallet, min(packs * pack, await wallet.balance() // await self.value()))

    async def buy_ahead(self, wallet: Wallet) -> None:
        """Restock tokens in whole packs, so that purchases do not reveal trips.

        Args:
            wallet: Pays for the tokens. If it has too little money, fewer are bought.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till refuses the request.
        """
        await self.finish()
        pack = (await self._current_till()).pack
        missing = PACKS_AHEAD * pack - await self.count()
        # Rounded down: nothing is bought until a whole pack is missing.
        await self.stock_up(wallet, await self.count() + missing // pack * pack)

    async def take_back(self, wallet: Wallet) -> int:
        """Convert an account's balance to tokens and change; return the rest. [base units]

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till refuses the request.
        """
        await self.finish()  # An open request may still pay from this account.
        balance = await wallet.balance()
        till = await self._current_till()
        count, rest = divmod(balance, till.value)

        # The last purchase must have room for the change.
        while count > TOKENS_MAX - till.change:
            part = min(count, TOKENS_MAX)
            await self._buy(wallet, part)
            count -= part

        change = rest * till.change // till.value
        await self._buy(wallet, max(0, count), change=change)
        # A till that gives no change has `till.change` 0.
        return rest - change * till.value // max(1, till.change)

    async def buy(self, wallet: Wallet, count: int) -> None:
        """Buy tokens with money from an account.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till does not sell them; the account still has its money.
        """
        await self.finish()
        for first in range(0, count, TOKENS_MAX):
            await self._buy(wallet, min(TOKENS_MAX, count - first))

    async def redeem(self, account: bytes, count: int) -> None:
        """Have the till pay the value of tokens to an account, over a separate connection.

        The oldest are spent first. Change is only spent if it adds up to whole tokens, because an
        unusual sum could be recognised.

        Args:
            account: The receiving account.
            count: Number of tokens; at most the available ones.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till does not accept them.
        """
        await self.finish()
        till = await self._trusted_till()
        tokens = await self._notes.starting_with(HELD_NOTE)
        change = await self._notes.starting_with(CHANGE_NOTE)

        paid_in_change = min(count, len(change) // till.change) if till.change else 0
        entries = [
            *list(change.items())[: paid_in_change * till.change],
            *list(tokens.items())[: count - paid_in_change],
        ]
        try:
            await self._spend(account, entries)
        # The journal is an old copy with spent tokens, or the tokens have expired.
        except SpentTokenError as error:
            self._runtime.log.warning(
                "trip tokens have expired", tokens=len(error.tokens), reason=str(error)
            )
            # These tokens were deleted from the journal, so now others are used.
            await self.redeem(account, count)

    async def redeem_all(self, account: bytes) -> None:
        """Have the till pay the value of all tokens and change to an account.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till does not accept them.
        """
        await self.finish()
        await self._spend(account, await self._all_entries())

    async def redeem_old(self, account: bytes) -> None:
        """Exchange old tokens for money, which the till pays to an account.

        With it, new tokens can be bought.

        Raises:
            UnavailableError: Till or node is offline; `finish` continues later.
            RefusedError: The till does not accept the tokens.
        """
        await self.finish()
        await self._spend(account, await self._old_entries())

    async def has_old(self) -> bool:
        """Return whether there are tokens to renew."""
        return bool(await self._old_entries())

    async def _all_entries(self) -> list[tuple[str, bytes]]:
        """Return the journal entries of all tokens and change."""
        tokens = await self._notes.starting_with(HELD_NOTE)
        change = await self._notes.starting_with(CHANGE_NOTE)
        return [*tokens.items(), *change.items()]

    async def _old_entries(self) -> list[tuple[str, bytes]]:
        """Return the journal entries of tokens and change that must be renewed."""
        last_old_epoch = (await self._current_till()).issue - RENEWED_AFTER
        return [
            (name, entry)
            for name, entry in await self._all_entries()
            if _read_token(entry).issue <= last_old_epoch
        ]

    async def _spend(self, account: bytes, entries: Sequence[tuple[str, bytes]]) -> None:
        """Spend the tokens in journal entries: the till pays their value to an account."""
        for first in range(0, len(entries), TOKENS_MAX):
            part = entries[first : first + TOKENS_MAX]
            tokens = tuple(_read_token(entry) for _, entry in part)
            numbers = tuple(int(name.rpartition("/")[2]) for name, _ in part)
            frame = msgspec.msgpack.encode(Redemption(tokens, account))
            await self._send_request(_PendingRequest(frame, numbers))

    async def finish(self) -> None:
        """Complete the requests that a crash or an outage has interrupted.

        If the till refuses one, for example because its payment has expired, nothing was paid.

        Raises:
            UnavailableError: Till or node is offline.
        """
        for name, entry in (await self._notes.starting_with(ASKED_NOTE)).items():
            request = msgspec.msgpack.decode(entry, type=_PendingRequest)
            try:
                await self._complete_request(name, request)
            except RefusedError as error:
                self._runtime.log.warning(
                    "a request for trip tokens was refused", reason=str(error)
                )

    async def _buy(self, wallet: Wallet, count: int, *, change: int = 0) -> None:
        """Buy tokens and change with one payment."""
        if not count + change:
            return
        till = await self._current_till()
        next_number = int(await self._notes.get(NEXT_NOTE) or b"1")
        numbers = tuple(range(next_number, next_number + count + change))
        next_entry = NEXT_NOTE.change("", next_number + len(numbers))
        amount = count * till.value + change * till.value // max(1, till.change)

        # Tokens are derived from the sequence number of their payment, so both are made together.
        async with wallet.turn():
            while True:
                sequence = await wallet.next_sequence()
                origin = _origin_of(wallet.public_key, sequence)
                hidden = await self._blind_tokens(till, origin, count=count, change=change)
                payment = await wallet.sign_transfer(
                    target=till.public_key,
                    amount=amount,
                    digest=digest_of(hidden),
                    valid_for_s=PAYMENT_VALID_S,
                )
                # No other program has used this sequence number meanwhile.
                if payment["sequence"] == sequence:
                    break

            purchase = Purchase(payment.tobytes(), hidden[:count], till.issue, hidden[count:])
            request = _PendingRequest(msgspec.msgpack.encode(purchase), numbers, origin)
            await self._send_request(request, next_entry)

    async def _blind_tokens(
        self, till: _KnownTill, origin: bytes, *, count: int, change: int
    ) -> tuple[bytes, ...]:
        """Return hidden tokens and change, for the till to sign."""
        keys = [till.key(till.issue, is_change=False)] * count
        if change:
            keys += [till.key(till.issue, is_change=True)] * change
        hidden = []
        for place, key in enumerate(keys):
            hidden.append(self._draft(key, origin, place).blind())
            await asyncio.sleep(0)  # Let other tasks run.
        return tuple(hidden)

    async def _send_request(self, request: _PendingRequest, notes: NoteChanges = NO_NOTES) -> None:
        """Save a request together with other journal entries, and send it."""
        name = ASKED_NOTE + request_id_of(request.frame).hex()
        await self._notes.save({**notes, name: ASKED_NOTE.pack(request)})
        await self._complete_request(name, request)

    async def _complete_request(self, name: NoteName, request: _PendingRequest) -> None:
        """Repeat a request until it is answered, and process the answer."""
        question = read_question(request.frame)
        spent = list(_spent_token_names(question, request.numbers))
        match await self._fetch_answer(request.frame):
            case Signed(signatures=signatures) if len(signatures) == len(request.numbers):
                assert isinstance(question, Purchase), "only a purchase gets signatures"
                tokens = await self._signed_token_entries(question, request, signatures)
                await self._notes.save({**tokens, name: None})

            case Paid():
                # Saving None deletes an entry: here, the spent tokens and the request.
                await self._notes.save(
                    dict.fromkeys((*(token_name for _, token_name in spent), name))
                )

            case RequestRefused(reason=reason, worthless=worthless):
                lost = [token_name for token_id, token_name in spent if token_id in worthless]
                await self._notes.save(dict.fromkeys((*lost, name)))
                sentence = f"till {self._name}: {reason}"
                raise SpentTokenError(sentence, worthless) if lost else RefusedError(sentence)

            case _:
                raise ForgedTokenError(f"till {self._name} has sent an unexpected answer")

    async def _signed_token_entries(
        self, purchase: Purchase, request: _PendingRequest, signatures: Sequence[bytes]
    ) -> dict[NoteName, bytes | None]:
        """Return the journal entries of bought tokens."""
        till = await self._trusted_till()
        numbers = request.numbers
        count = len(purchase.blinded)
        # Earlier versions derived tokens from their numbers.
        places = range(len(numbers)) if request.origin else numbers
        notes: dict[NoteName, bytes | None] = {}

        # A purchase lists its `count` whole tokens first, then its change.
        for is_change, part in ((False, slice(count)), (True, slice(count, None))):
            if not numbers[part]:
                continue
            key = till.key(purchase.issue, is_change=is_change)
            drafts = [self._draft(key, request.origin, place) for place in places[part]]
            signed = finish_all(drafts, signatures[part])
            for number, draft, signature in zip(numbers[part], drafts, signed, strict=True):
                token = Token(draft.message, signature, purchase.issue, is_change)
                notes[_token_entry_name(number, is_change=is_change)] = msgspec.msgpack.encode(
                    token
                )
        return notes

    async def _fetch_answer(self, frame: bytes) -> Answer:
        """Return the till's answer to a request, over a connection of its own."""
        request_id = request_id_of(frame)
        waited_s = 0.0
        while waited_s < ANSWER_S:
            till = await self._latest_advert()  # It may have restarted on another port.
            connection = self._runtime.transport.connect(till.endpoint, till.public_key)
            try:
                while (
                    waited_s < ANSWER_S and (await self._latest_advert()).endpoint == till.endpoint
                ):
                    await connection.send(frame)
                    waited_s += ASK_AGAIN_S
                    with contextlib.suppress(TimeoutError):
                        return await self._receive_answer(connection, request_id)
            finally:
                await connection.close()
        raise UnavailableError(f"till {self._name} does not answer; the car asks again later")

    async def _receive_answer(self, connection: Connection, request_id: bytes) -> Answer:
        """Return the answer to the request with the id `request_id`.

        Raises:
            TimeoutError: There is no answer yet.
            ForgedTokenError: The answer is invalid.
        """
        answer: Answer
        async with self._runtime.clock.timeout(ASK_AGAIN_S):
            while True:
                frame = await connection.receive()
                try:
                    answer = msgspec.msgpack.decode(frame, type=Answer)
                except (msgspec.DecodeError, UnicodeDecodeError) as error:
                    sentence = f"till {self._name} sent an invalid answer"
                    raise ForgedTokenError(sentence) from error
                if answer.question == request_id:
                    return answer

    async def _trusted_till(self) -> _KnownTill:
        """Return the till that the car trusts: the first one that it has found."""
        if self._till is None:
            self._till = await self._load_or_find_till()
        return self._till

    async def _load_or_find_till(self) -> _KnownTill:
        """Return the till in the journal, unless the settings name another one."""
        if (entry := await self._notes.get(TILL_NOTE)) is not None:
            known = msgspec.msgpack.decode(entry, type=_KnownTill)
            if self._matches_settings(known.name, known.public_key):
                return known
            await self._check_has_no_tokens(known)

        found = await self._find_till()
        await self._notes.save(TILL_NOTE.change("", found))
        return found

    def _matches_settings(self, name: str, public_key: bytes) -> bool:
        """Return whether a till matches the settings."""
        return name == self._name and self._key in {None, public_key.hex()}

    async def _check_has_no_tokens(self, till: _KnownTill) -> None:
        """Refuse to leave a till while the car has its tokens or change, or waits for its answer.

        No other till accepts them.
        """
        count = len(await self._notes.starting_with(HELD_NOTE))
        pieces = len(await self._notes.starting_with(CHANGE_NOTE))
        if count or pieces or await self._notes.starting_with(ASKED_NOTE):
            worth = count * till.value + pieces * till.value // max(1, till.change)
            raise InputError(
                f"this car has {count} trip tokens{' and change' if pieces else ''} of till"
                f" {till.name!r}, worth {format_sum(worth)}: name that till in its settings again"
                " (till, till_key), and run `tangleway wallet cash-in` before you change it"
            )

    async def _find_till(self) -> _KnownTill:
        """Return the till from the settings, with the data in its advert."""
        adverts = [
            advert
            for advert in await self._runtime.discovery.find(TILL_ROLE, SEEK_S)
            if self._matches_settings(advert.agent, advert.public_key)
        ]
        if not adverts and not self._runtime.discovery.is_connected:
            raise UnavailableError(
                f"the broker does not answer, so till {self._name!r} is not found"
            )
        if not adverts:
            raise UnavailableError(f"no till {self._name!r} is online")
        # Without a key in the settings, the first till with the right name is trusted.
        self._advert = adverts[0]
        details = self._advert.details
        key = PublicKey.decode(bytes.fromhex(details["key"])).encode()
        return _KnownTill(self._name, self._advert.public_key, int(details["value"]), key)

    async def _current_till(self) -> _KnownTill:
        """Return the trusted till, updated from its latest advert; changes are saved.

        Unlike `_trusted_till`, this needs an advert even if the journal already knows the till.
        """
        till = await self._trusted_till()
        details = (await self._latest_advert()).details
        issue = int(details["issue"])

        token_and_change_key = (
            bytes.fromhex(details["issue_key"]),
            bytes.fromhex(details.get("change_key", "")),
        )
        # The key of epoch 0 is stored in `signs_with`.
        keys = {**till.keys, issue: token_and_change_key} if issue else till.keys
        current = msgspec.structs.replace(
            till,
            pack=int(details["pack"]),
            issue=issue,
            change=int(details.get("change", 0)),
            keys={epoch: known for epoch, known in keys.items() if epoch >= issue - GOOD_FOR},
        )
        if current != till:
            await self._notes.save(TILL_NOTE.change("", current))
            self._till = current
        return current

    async def _latest_advert(self) -> Advert:
        """Return the latest advert of the trusted till."""
        till = await self._trusted_till()
        discovery = self._runtime.discovery
        if self._advert is None:
            await discovery.find(TILL_ROLE, SEEK_S)
        self._advert = discovery.advert_of(till.public_key) or self._advert
        if self._advert is None:
            raise UnavailableError(f"till {self._name!r} is offline")
        return self._advert

    def _draft(self, key: PublicKey, origin: bytes, place: int) -> Draft:
        """Derive the unsigned token at a place of a purchase; the result is always the same."""
        secret = sha512(self._secret + origin + place.to_bytes(8, "big")).digest()
        return Draft.derive(key, secret, text=TEXT)


def _origin_of(account: bytes, sequence: int) -> bytes:
    """Return a value that is unique for each purchase: payer and sequence number."""
    return account + sequence.to_bytes(8, "big")


def _spent_token_names(
    question: Question, numbers: Sequence[int]
) -> Iterator[tuple[bytes, NoteName]]:
    """Yield the id and journal key of each spent token."""
    if isinstance(question, Redemption):
        for number, token in zip(numbers, question.tokens, strict=True):
            yield token.id, _token_entry_name(number, is_change=token.is_change)


def _read_token(entry: bytes) -> Token:
    return msgspec.msgpack.decode(entry, type=Token)


def _token_entry_name(number: int, *, is_change: bool) -> NoteName:
    """Return the journal key of a token."""
    return (CHANGE_NOTE if is_change else HELD_NOTE) + f"{number:012}"
