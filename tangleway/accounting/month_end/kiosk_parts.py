"""Compares the receipts of members, prepaid cards and bank cards with their own books."""

from collections import Counter, defaultdict
from functools import cached_property
from pathlib import Path

from ledger_core import InputError, UnavailableError
from ledger_core.units import US_PER_S
from tangleway.accounting.bank_accounts import bank_payments_table
from tangleway.accounting.card_accounts import bookings_table
from tangleway.accounting.month_end.card_matching import CardClaim, CardPayment, match_payments
from tangleway.accounting.month_end.comparison import Adjustment, Posting, compare, in_month
from tangleway.accounting.month_end.parts import Line, Part
from tangleway.accounting.month_end.receipts import MonthReceipts
from tangleway.accounting.sales_accounts import AccountTables, exact_cell
from tangleway.basics.workbooks import SalesTable
from tangleway.kiosk import KioskSettings, stored_bank_payments, stored_card_book
from tangleway.kiosk.bank.statement import EntryKind, StripeEntry, stripe_entries
from tangleway.kiosk.cards.book import BookingKind, CardBooking
from tangleway.kiosk.members.charge_table import stored_member_charges
from tangleway.records.listed_sales import PaymentWay

_PAYING = frozenset({BookingKind.SPENT, BookingKind.REFUNDED, BookingKind.CORRECTED})

_CARD_LINES = {
    BookingKind.MADE: (
        "cards sold",
        "Money received in advance. It is no revenue until it is spent.",
    ),
    BookingKind.CARRIED_OVER: ("carried over", "Cards from before the book of cards was kept."),
    BookingKind.SPENT: ("spent", ""),
    BookingKind.REFUNDED: ("refunded to cards", ""),
    BookingKind.CORRECTED: ("corrected by staff", ""),
    BookingKind.PAID_OUT: ("paid out", "Balances that staff have paid back to visitors."),
}


class KioskParts:
    """The parts for the three ways to pay at a kiosk, which may be running."""

    def __init__(self, settings: KioskSettings, receipts: MonthReceipts) -> None:
        self._settings = settings
        self._folder = Path(settings.data)
        self._receipts = receipts
        self._days = receipts.days
        self._month_us = receipts.month_us
        self._payments = [it for it in stored_bank_payments(self._folder) if not it.has_test_money]

    def members(self, tables: AccountTables) -> Part:
        """Compare with what the kiosk has charged to each member's account."""
        month = f"{self._days.first:%Y-%m}"
        charges = stored_member_charges(self._folder / "journal.db")
        keys = {
            each.sale: self._receipts.key_of(each.dialogues.split())
            for each in charges
            if each.dialogues
        }
        book = []
        for each in charges:
            sale = each.sale.partition("/")[0]
            amount = (each.cost or 0) - each.refunded
            book.append(Posting(keys.get(sale, sale), amount, each.month == month, each.member))

        tables.members = {name: it.member for it in charges for name in it.dialogues.split()}
        billed = sum(each.amount for each in self._receipts.revenue(PaymentWay.MEMBER))
        billed -= sum(each.amount for each in tables.unbilled)
        unbilled = "It has no document, so no bill has it: start the site, and repeat this command."
        faults = [
            Line(
                self._receipts.name_of(self._receipts.key_of([it.sale.dialogue])),
                it.amount,
                unbilled,
            )
            for it in tables.unbilled
        ]
        return Part(
            PaymentWay.MEMBER,
            "the member's account",
            compare(self._postings(PaymentWay.MEMBER), book),
            Line("charged to members' accounts", in_month(book), "By the kiosk's own records."),
            [Line("members' bills", billed, 'To collect from members: see the sheet "members".')],
            faults,
            [tables.totals_table("member")._replace(name="members")],
        )

    def prepaid_cards(self) -> Part:
        """Compare with the bookings of the cards, and follow their balance through the month."""
        cards = stored_card_book(self._folder)
        paying = [
            each
            for each in cards.bookings
            if each.kind in _PAYING and each.at_us in self._receipts.around_us
        ]
        payments = [CardPayment(each.at_us, each.card, -each.owed_change) for each in paying]
        keys = match_payments(self._card_claims(), payments)
        book = [
            Posting(
                keys.get(index, f"booking {index}"),
                -each.owed_change,
                each.at_us in self._month_us,
                self._booking_name(each),
            )
            for index, each in enumerate(paying)
        ]
        receipts = [*self._postings(PaymentWay.PREPAID_CARD), *self._prepaid_shares]

        opening = sum(it.owed_change for it in cards.bookings if it.at_us < self._month_us.start)
        sums = Counter[BookingKind]()
        for each in cards.bookings:
            sums[each.kind] += each.owed_change if each.at_us in self._month_us else 0
        usual = {BookingKind.MADE, BookingKind.SPENT}
        lines = [
            Line("opening balance", opening, "What you owed on all cards at the month's start."),
            *(
                Line(item, sums[kind], explanation)
                for kind, (item, explanation) in _CARD_LINES.items()
                if sums[kind] or kind in usual
            ),
            Line("closing balance", opening + sums.total(), "What you owe on them at its end."),
        ]
        wrong = "Today, the cards' balances differ by this from their bookings: see `kiosk cards`."
        missing = cards.totals.difference
        days = self._days
        sheet = bookings_table(cards, since=days.first, until=days.last, zone=days.zone)
        return Part(
            PaymentWay.PREPAID_CARD,
            "the book of cards",
            compare(receipts, book),
            Line(
                "spent from cards, less refunds", in_month(book), 'See the sheet "prepaid cards".'
            ),
            lines,
            [Line("the cards' balances", -missing, wrong)] if missing else [],
            [sheet._replace(name="prepaid cards")],
        )

    def bank_cards(self) -> Part | None:
        """Compare with Stripe's own lists; return None if the site has never taken bank cards."""
        has_sales = self._payments or self._receipts.revenue(PaymentWay.BANK_CARD)
        if not (has_sales or self._settings.stripe_key_file):
            return None
        days = self._days
        export = bank_payments_table(self._settings, since=days.first, until=days.last)
        part = Part(PaymentWay.BANK_CARD, "Stripe", sheets=[export])
        try:
            entries, unchecked = stripe_entries(self._settings, self._payments, self._month_us)
        except (UnavailableError, InputError) as error:
            return part._replace(unchecked=str(error))

        book = []
        for each in entries:
            key = self._receipts.key_of(each.dialogues or [each.payment_id])
            reason = Adjustment.OPEN_DISPUTE if each.kind is EntryKind.OPEN_DISPUTE else ""
            is_in_month = each.at_us in self._month_us
            book.append(Posting(key, each.amount, is_in_month, each.payment_id, reason))
        shares = [each._replace(amount=-each.amount) for each in self._prepaid_shares]
        own = [each for each in entries if each.at_us in self._month_us]

        def total(*kinds: EntryKind) -> int:
            return sum(each.amount for each in own if each.kind in kinds)

        fees = 'Before its fees, which its invoice has. See the sheet "Stripe".'
        return part._replace(
            deviations=compare([*self._postings(PaymentWay.BANK_CARD), *shares], book),
            total=Line("received at Stripe", in_month(book), fees),
            lines=[
                Line("of which captures", total(EntryKind.CAPTURE)),
                Line("of which refunds", total(EntryKind.REFUND)),
                Line("of which disputes", total(EntryKind.DISPUTE, EntryKind.OPEN_DISPUTE)),
            ],
            sheets=[export, self._stripe_table(own)],
            unchecked=unchecked,
        )

    def _postings(self, way: PaymentWay) -> list[Posting]:
        receipts = self._receipts
        return receipts.postings(receipts.paid(way), receipts.documents(way))

    @cached_property
    def _prepaid_shares(self) -> list[Posting]:
        """What prepaid cards have paid of the parking sessions that count for bank cards."""
        taken = Counter[str]()
        covered: defaultdict[str, set[str]] = defaultdict(set)
        for payment in self._payments:
            if payment.dialogues:
                key = self._receipts.key_of(payment.dialogues)
                taken[key] += payment.taken
                covered[key].update(payment.dialogues)
        return [
            Posting(
                each.sale,
                each.content.total - taken[each.sale],
                each.dated_us in self._month_us,
                self._receipts.name_of(each.sale),
                Adjustment.SHARED,
            )
            for each in self._receipts.documents(PaymentWay.BANK_CARD)
            if each.is_receipt and each.sale in covered and set(each.sessions) - covered[each.sale]
        ]

    def _card_claims(self) -> list[CardClaim]:
        receipts = self._receipts
        shares = {each.key: each.amount for each in self._prepaid_shares}
        shared = [it for it in receipts.documents(PaymentWay.BANK_CARD) if it.sale in shares]
        amounts = [(each, shares[each.sale]) for each in shared if each.is_receipt]
        amounts += [(it, it.content.total) for it in receipts.documents(PaymentWay.PREPAID_CARD)]
        claims = []
        for each, amount in amounts:
            began = each.content.started if each.is_receipt else each.dated
            began_us = round(began.timestamp() * US_PER_S)
            claims.append(CardClaim(each.sale, amount, began_us, each.dated_us))
        return claims + [
            CardClaim(receipts.key_of([it.sale.dialogue]), it.amount, *[it.sale.ended_us] * 2)
            for it in receipts.paid(PaymentWay.PREPAID_CARD)
            if not (it.is_refund or it.document)
        ]

    def _booking_name(self, booking: CardBooking) -> str:
        what = f"card {booking.numbers[0]}" if booking.card else "correction"
        return f"{what}, {self._days.local(booking.at_us):%Y-%m-%d %H:%M}"

    def _stripe_table(self, entries: list[StripeEntry]) -> SalesTable:
        rows = [
            (
                self._days.cell(each.at_us),
                *(str(each.kind), exact_cell(each.amount), each.payment_id, each.id),
                self._receipts.name_of(self._receipts.key_of(each.dialogues))
                if each.dialogues
                else "",
            )
            for each in sorted(entries, key=lambda each: each.at_us)
        ]
        head = ("time", "kind", "amount", "payment id", "id", "sale")
        return SalesTable("Stripe", head, rows, has_cents=True)
