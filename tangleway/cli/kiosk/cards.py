"""The verbs below `kiosk` for prepaid cards: make, list, block, pay out, close and join them.

The running kiosk makes each change. Lists are read from its journal, also while it is stopped.
"""

import datetime as dt
import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import msgspec
import typer
from typer import Argument, Option

from ledger_core import (
    CheckFailedError,
    InputError,
    currency_called,
    currency_in_use,
    format_money,
    format_price,
)
from ledger_core.units import US_PER_S
from tangleway import kiosk
from tangleway.accounting.card_accounts import bookings_table
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.cli.arguments.options import Json, user_name
from tangleway.cli.kiosk.desk import (
    CodeFile,
    Config,
    FirstDay,
    LastDay,
    PrintFile,
    ask_kiosk,
    check_new_file,
    check_printable,
    kiosk_settings,
    warn_if_unreachable,
    write_printed,
)
from tangleway.cli.ledger.card import write_qr_code
from tangleway.cli.terminal.table_output import PRINTED, TableFile, TableForm, write_table
from tangleway.kiosk import (
    BlockCard,
    CardBook,
    CardCover,
    CheckBook,
    CloseCard,
    CorrectBook,
    FindCard,
    JoinCards,
    KioskSettings,
    ListedCard,
    NewCard,
    PayOutCard,
    stored_card_book,
)
from tangleway.records import RecordSettings
from tangleway.runtime import PeerUnreachableError
from tangleway.settings import load

CardName = Annotated[str, Argument(metavar="CARD", help="The card's number or code.")]
By = Annotated[
    str, Option(metavar="NAME", help="Who does this, if several people share your account.")
]
Why = Annotated[str, Option(metavar="TEXT", help="Why; the book of cards keeps it.")]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway kiosk card mill 10 --print card.svg")
def card(
    config: Config,
    amount: Annotated[
        str, Argument(metavar="AMOUNT", help="Money on the new card, for example 10.")
    ],
    *,
    group: Annotated[
        str, Option(metavar="NAME", help="The price group of its owner, for example club.")
    ] = "",
    qr: CodeFile = None,
    sheet: PrintFile = None,
    by: By = "",
    uncovered: Annotated[
        bool, Option("--uncovered", help="Make it even if the kiosk's account is too low.")
    ] = False,
    json: Json = False,
) -> None:
    """Make a prepaid card for visitors: a code that they type or scan.

    For a car's agent or `tangleway buy`, use `ledger card` instead.
    """
    settings = kiosk_settings(config)
    if qr is not None:
        check_new_file(qr, ".png", ".svg")
    if sheet is not None:
        check_printable(sheet)

    # A card from before the network had a currency names none, so the running kiosk checks it.
    named = currency_called(amount.strip("0123456789., "))
    balance = (currency_in_use() or named).parse(amount)
    request = NewCard(
        amount=balance,
        currency=named.code or "",
        group=group,
        by=_staff_name(by),
        may_be_uncovered=uncovered,
    )
    answer = ask_kiosk(settings, request)

    # The code is stored nowhere, so it is shown before a file can fail.
    code = answer.code
    number = answer.number
    address = f"{settings.origin}/card/{answer.code}"
    if json:
        facts = {"code": code, "number": number, "address": address, "amount": balance}
        facts |= {"currency": answer.currency} if answer.currency else {}
        facts |= {"group": group} if group else {}
        say_json({"schema": "tangleway.kiosk.card/1", **facts}, indent=2)
    else:
        _say_new_card(code, request)
        say(f"to scan: {address}", f"its number in the book of cards: {number}")
    if answer.cover is not None:
        _warn_if_uncovered(answer.cover, new_amount=balance)

    if qr is not None:
        write_qr_code(qr, address)
    if sheet is not None:
        write_printed(sheet, kiosk.card_svg(settings, code=code, number=number, amount=balance))
    if qr or sheet:
        warn_if_unreachable(settings)


@verbs.command(epilog="Example: tangleway kiosk cards kiosk.toml")
def cards(
    config: Config,
    *,
    everything: Annotated[bool, Option("--all", help="Also list empty cards.")] = False,
    json: Json = False,
) -> None:
    """List the prepaid cards with what is still owed, and check the book's sum.

    Ends with code 6 if the sum does not hold, or if the kiosk's account does not cover it.
    """
    settings = kiosk_settings(config)
    cover = None
    with suppress(PeerUnreachableError):
        cover = ask_kiosk(settings, CheckBook()).cover
    book = _book(settings)
    cover = cover or CardCover(totals=book.totals, account=None, in_purchases=0)
    listed = [each for each in book.cards if everything or each.balance or each.held]

    if json:
        say_json(_book_document(listed, cover), indent=2)
    else:
        say(*_card_lines(listed, _zone(settings)), *_sum_lines(cover))
    for gap in kiosk.stored_gaps(Path(settings.data)):
        remark(f"tangleway: {gap.statement()}")

    if difference := cover.totals.difference:
        raise CheckFailedError(
            f"the cards have {format_money(abs(difference))} {'less' if difference > 0 else 'more'}"
            " than their bookings say: if an earlier release has run on this journal, book that"
            " with tangleway kiosk correct --reason TEXT"
        )
    if cover.spare is not None and cover.spare < 0:
        raise CheckFailedError(
            f"the kiosk's account lacks {format_money(-cover.spare)} to cover its cards: fill it"
            " with tangleway ledger credit FOLDER ADDRESS AMOUNT"
        )


@verbs.command(epilog="Example: tangleway kiosk bookings kiosk.toml --until 2027-12-31")
def bookings(
    config: Config,
    name: Annotated[
        str, Argument(metavar="[CARD]", help="Only this card, by its number or code.")
    ] = "",
    *,
    since: FirstDay = None,
    until: LastDay = None,
    output: TableFile = PRINTED,
    form: TableForm = None,
) -> None:
    """Export the book of cards: who did what, and what all cards were owed afterwards."""
    if since and until and until < since:
        raise InputError("--until is before --since: correct the dates")
    settings = kiosk_settings(config)
    book = _book(settings)
    zone = _zone(settings)
    number = name.lower()
    if name and all(each.number != number for each in book.cards):
        number = ask_kiosk(settings, FindCard(card=name)).number

    table = bookings_table(
        book, since=since and since.date(), until=until and until.date(), zone=zone, number=number
    )
    write_table(table, output, form)


@verbs.command(epilog="Example: tangleway kiosk block kiosk.toml 3f9a12c4 --reason lost")
def block(config: Config, name: CardName, *, reason: Why = "", by: By = "") -> None:
    """Block a card and stop its charge; it keeps its money."""
    request = BlockCard(card=name, by=_staff_name(by), reason=reason)
    say(f"card {ask_kiosk(kiosk_settings(config), request).number} is blocked, and keeps its money")


@verbs.command(epilog="Example: tangleway kiosk unblock kiosk.toml 3f9a12c4")
def unblock(config: Config, name: CardName, *, reason: Why = "", by: By = "") -> None:
    """Let a blocked card pay again."""
    request = BlockCard(card=name, is_blocked=False, by=_staff_name(by), reason=reason)
    say(f"card {ask_kiosk(kiosk_settings(config), request).number} can pay again")


@verbs.command(epilog="Example: tangleway kiosk pay-out kiosk.toml 3f9a12c4 5")
def pay_out(
    config: Config,
    name: CardName,
    amount: Annotated[str, Argument(metavar="[AMOUNT]", help="Without it, all its money.")] = "",
    *,
    reason: Why = "",
    by: By = "",
) -> None:
    """Take money off a card, to pay it to its owner or to correct a wrong amount."""
    settings = kiosk_settings(config)
    wanted = currency_in_use().parse(amount) if amount else None
    request = PayOutCard(card=name, amount=wanted, by=_staff_name(by), reason=reason)
    answer = ask_kiosk(settings, request)
    say(f"pay {format_money(answer.amount)} to the owner of card {answer.number}")


@verbs.command(epilog="Example: tangleway kiosk close kiosk.toml 7KQM-X4PB-9TRW")
def close(config: Config, name: CardName, *, reason: Why = "", by: By = "") -> None:
    """Pay out what is left on a card, and end the card."""
    request = CloseCard(card=name, by=_staff_name(by), reason=reason)
    answer = ask_kiosk(kiosk_settings(config), request)
    due = f"pay {format_money(answer.amount)} to its owner" if answer.amount else "it was empty"
    say(f"card {answer.number} is closed: {due}")


@verbs.command(epilog="Example: tangleway kiosk join kiosk.toml 3f9a12c4 b07e55d1")
def join(
    config: Config,
    name: CardName,
    into: Annotated[str, Argument(metavar="INTO", help="The card that gets the money.")],
    *,
    reason: Why = "",
    by: By = "",
) -> None:
    """Move a card's money, links and receipts to another one, later refunds included."""
    request = JoinCards(card=name, into=into, by=_staff_name(by), reason=reason)
    answer = ask_kiosk(kiosk_settings(config), request)
    say(f"card {answer.number} holds {format_money(answer.amount)} now")


@verbs.command(epilog='Example: tangleway kiosk correct kiosk.toml --reason "not booked in May"')
def correct(config: Config, *, reason: Why, by: By = "") -> None:
    """Book what cards have spent while a release without the book of cards ran."""
    answer = ask_kiosk(kiosk_settings(config), CorrectBook(by=_staff_name(by), reason=reason))
    kind = "spent" if answer.amount > 0 else "given back to cards"
    say(f"{format_money(abs(answer.amount))} booked as {kind}: the sum holds again")


def _staff_name(given: str) -> str:
    """Return the name for the book: the user's account, after the name that was given."""
    account = user_name(os.environ)
    return f"{given} ({account})" if given and account else given or account


def _book(settings: KioskSettings) -> CardBook:
    return stored_card_book(Path(settings.data))


def _zone(settings: KioskSettings) -> dt.tzinfo | None:
    return load(settings.records, RecordSettings).zone if settings.records else None


def _local(at_us: int, zone: dt.tzinfo | None) -> dt.datetime:
    return dt.datetime.fromtimestamp(at_us // US_PER_S, dt.UTC).astimezone(zone)


def _say_new_card(code: str, request: NewCard) -> None:
    currency = currency_in_use()
    held = f"{format_price(request.amount)} {currency.unit}"
    them = "it" if currency else "them"
    say(f"{code} holds {held}: whoever has this code can spend {them}")
    if request.group:
        say(f"it pays the prices of the group {request.group}")


def _warn_if_uncovered(before: CardCover, *, new_amount: int) -> None:
    if before.spare is None:
        remark("tangleway: the ledger is offline, so it is unknown whether the account covers this")
    elif new_amount > before.spare:
        remark(
            f"tangleway: the kiosk's account lacks {format_money(new_amount - before.spare)} to"
            " cover its cards now: fill it with tangleway ledger credit FOLDER ADDRESS AMOUNT"
        )


def _card_lines(listed: Sequence[ListedCard], zone: dt.tzinfo | None) -> Iterator[str]:
    digits = currency_in_use().sum_digits
    if listed:
        yield f"{'card':8}  {'made':10}  {'with':>10}  {'balance':>10}  {'held':>10}  state    by"
    for each in listed:
        first = each.first
        sums = "  ".join(f"{digits(sum_):>10}" for sum_ in (first.amount, each.balance, each.held))
        maker = first.by or ("an earlier release" if first.kind == "carried over" else "unknown")
        group = f", group {each.group}" if each.group else ""
        day = f"{_local(first.at_us, zone):%Y-%m-%d}"
        yield f"{each.number}  {day}  {sums}  {each.state:7}  {maker}{group}"
    if listed:
        yield ""


def _sum_lines(cover: CardCover) -> Iterator[str]:
    totals = cover.totals
    digits = currency_in_use().sum_digits
    yield (
        f"owed     {format_money(totals.owed)} = {digits(totals.on_cards)} on cards"
        f" + {digits(totals.held)} held"
    )
    yield (
        f"booked   {digits(totals.made)} made + {digits(totals.refunded)} refunded"
        f" - {digits(totals.spent)} spent - {digits(totals.paid_out)} paid out: "
        + ("the sum DOES NOT HOLD" if totals.difference else "the sum holds")
    )
    if cover.account is None or cover.spare is None:
        yield "account  unknown while the kiosk or the ledger is offline"
        return
    running = f" + {digits(cover.in_purchases)} in running purchases" if cover.in_purchases else ""
    verdict = "covers the cards" if cover.spare >= 0 else "DOES NOT COVER the cards"
    yield f"account  {format_money(cover.account)}{running}: {verdict}"


def _book_document(listed: Sequence[ListedCard], cover: CardCover) -> object:
    """Return the book for programs, with amounts in base units."""
    totals = cover.totals
    return {
        "schema": "tangleway.kiosk.cards/1",
        "currency": currency_in_use().code,
        **msgspec.structs.asdict(totals),
        "owed": totals.owed,
        "sum_holds": not totals.difference,
        "account": cover.account,
        "in_purchases": cover.in_purchases,
        "is_covered": None if cover.spare is None else cover.spare >= 0,
        "cards": [
            {
                "number": each.number,
                "state": each.state,
                "group": each.group,
                "balance": each.balance,
                "held": each.held,
                "made_with": each.first.amount,
                "made_at_us": each.first.at_us,
                "made_by": each.first.by,
            }
            for each in listed
        ],
    }
