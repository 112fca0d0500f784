"""Sales for accountants: a row for each sale and each refund, and totals.

A row is a *movement*: it changes what the seller *keeps* of a sale. In a currency, what is kept is
rounded to cents before and after each movement, as on the receipt, and totals add up those cents.
The ledger keeps fractions of cents, so the totals have a line "rounding": with it, they add up to
what the seller's account has received, less the refunds that only a bank has paid. Money of two
networks is never added up, but a joined site's own ledger counts with its network.

Add new columns at the end, so that those that programs read keep their positions: up to "session"
in the table of sales, and up to "given back" in totals.

Money that is on no document has lines of its own in the totals, and is on no member's bill. Test
money is in no total.

A `Currency` is false for plain tokens, which are neither rounded to cents nor have that line.
"""

import datetime as dt
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import lru_cache

from ledger_core import TOKEN, TOKENS, Currency, currency_in_use
from ledger_core.units import S_PER_HOUR, WH_PER_KWH
from tangleway.accounting.movements import TEST, Movement
from tangleway.basics.workbooks import Cell, SalesTable
from tangleway.negotiation import SERVICES, ElementKind, Service
from tangleway.records import RECEIPT_NUMBER_DIGITS, RecordSettings, TaxSettings, included_taxes

ROUNDING = "rounding"

TAXED_SUMS_KEPT = 16_384
"""Number of sums whose taxes are remembered: each sum of cents that a usual sale can have."""

ORIGIN_HEAD = ("network", "seller", "currency")


PERIODS: dict[str, Callable[[Movement], str | dt.date]] = {
    "day": lambda each: each.ended.date(),
    "week": lambda each: f"{each.ended:%G-W%V}",
    "month": lambda each: f"{each.ended:%Y-%m}",
    "outlet": lambda each: each.outlet,
    "payment": lambda each: each.payment,
}
"""Ways to group movements for totals: each function returns the group of one."""


class AccountTables:
    """Makes the tables of movements and of their totals.

    Args:
        movements: The movements, oldest first.
        seller: The taxes that all prices include, and what a plain token is worth.
    """

    def __init__(self, movements: Sequence[Movement], seller: RecordSettings | None = None) -> None:
        self.movements = movements
        self.members: Mapping[str, str] = {}
        """The member of each sale on account, by its dialogue."""
        currencies = {each.origin.currency for each in movements} or {currency_in_use()}
        self._has_cents = any(currencies)
        self._money = _name_of(*currencies) if len(currencies) == 1 else "amount"

        # Plain tokens have taxes only through their value in the currency of the seller's records.
        self._token_price = Decimal(seller.token_price or 0) if seller else Decimal()
        is_valued = seller and self._token_price and TOKENS in currencies
        self._token_currency = (
            Currency.announced(seller.currency) if seller and is_valued else TOKENS
        )
        self._usual_taxes = seller.taxes if seller else ()
        is_taxed = seller and (self._has_cents or self._token_currency)
        used = (*map(self._taxes_of, movements), self._usual_taxes) if is_taxed else ()
        rates = dict.fromkeys(used)
        self._taxes = list(dict.fromkeys(_tax_name(tax) for each in rates for tax in each))
        self.tax_head = (
            *([f"value in {self._token_currency.code}"] if self._token_currency else []),
            *(["net"] if self._taxes else []),
            *self._taxes,
        )

    @property
    def has_taxes(self) -> bool:
        return bool(self._taxes)

    @property
    def has_taxed_receipts(self) -> bool:
        return any(each.document and each.document.content.taxes for each in self.movements)

    @property
    def sale_count(self) -> int:
        return sum(each.is_sale for each in self.movements)

    @property
    def unbilled(self) -> list[Movement]:
        """The members' sales and refunds that wait for their documents."""
        return [each for each in self._on_account() if not each.document and _is_worth_a_cent(each)]

    def _on_account(self) -> list[Movement]:
        return [each for each in self.movements if self._member_of(each) and not each.other]

    def _member_of(self, each: Movement) -> str:
        named = each.document.member if each.document else ""
        return named or self.members.get(each.sale.dialogue, "")

    def sales_table(self) -> SalesTable:
        """Return a row for each movement. Its "price" is that of a kWh, an hour or a crossing."""
        head = (
            *("began", "ended", "site", "place", "service", "kWh", "hours"),
            *("start fee", "price", "at least", self._money, "given back", "buyer", "session"),
            *("receipt", "kind", *self.tax_head, *ORIGIN_HEAD, "clock", "number"),
        )
        if any(each.sale.service is Service.TOLL for each in self.movements):
            rows = (
                (*self._movement_row(it), it.vehicle_class, it.payment) for it in self.movements
            )
            return self._table("sales", (*head, "class", "payment"), rows)
        rows = ((*self._movement_row(each), each.payment) for each in self.movements)
        return self._table("sales", (*head, "payment"), rows)

    def totals_table(self, by: str) -> SalesTable:
        """Return the totals by member or one of `PERIODS`; each month has its line of rounding."""
        if by == "member":
            return self._members_table()
        rows = []
        real = [each for each in self.movements if each.other != TEST]
        for name, group in _grouped(real, PERIODS[by]):
            for other, part in _grouped(group, lambda each: each.other):
                rows.append(self._totals_row(f"{other} {name}" if other else name, part))
            if by == "month" and group[0].origin.currency:
                rows.append(self._rounding_row(f"{ROUNDING} {name}", group))
        if by != "month":
            in_cents = [each for each in real if each.origin.currency]
            rows += [self._rounding_row(*each) for each in _grouped(in_cents, lambda _: ROUNDING)]

        head = (by, "sales", "kWh", "hours", self._money, "given back")
        return self._table(by, (*head, *self.tax_head, *ORIGIN_HEAD), rows)

    def _members_table(self) -> SalesTable:
        """Return each member's totals of each month; the last column is the sum of the bill."""
        on_account = [
            each for each in self._on_account() if each.document or not _is_worth_a_cent(each)
        ]
        rows = []
        for month, of_month in _grouped(on_account, PERIODS["month"]):
            for name, group in _grouped(of_month, self._member_of):
                currency = group[0].origin.currency
                paid, refunded = _paid_and_refunded(group, currency)
                due = _money_cell(paid - refunded, currency)
                rows.append((name, *self._totals_row(month, group), due))
        head = ("member", "month", "sales", "kWh", "hours", self._money, "given back")
        return self._table("member", (*head, *self.tax_head, *ORIGIN_HEAD, "to bill"), rows)

    def _table(
        self, name: str, head: tuple[str, ...], rows: Iterable[tuple[Cell, ...]]
    ) -> SalesTable:
        has_cents = self._has_cents or bool(self._token_currency)
        return SalesTable(name, head, list(rows), has_cents=has_cents)

    def _movement_row(self, each: Movement) -> tuple[Cell, ...]:
        sale = each.sale
        times = (each.began, each.ended)
        sessions = " ".join(each.document.sessions) if each.document else sale.dialogue
        offsets = dict.fromkeys(dt.timezone(time.utcoffset() or dt.timedelta()) for time in times)
        return (
            *(time.replace(microsecond=0, tzinfo=None) for time in times),
            *(each.site or each.origin.seller, sale.terms.place if sale.terms else ""),
            *(sale.service, *_quantities([each]), *_prices(each), *_payments([each])),
            *(sale.buyer, sessions, sale.dialogue[:RECEIPT_NUMBER_DIGITS]),
            each.kind,
            *(
                *self.tax_cells([each], each.origin.currency),
                *_origin_cells([each]),
                " to ".join(map(str, offsets)),
            ),
            each.document.number if each.document else "",
        )

    def _totals_row(self, name: Cell, group: list[Movement]) -> tuple[Cell, ...]:
        count = sum(each.is_sale for each in group)
        taxes = self.tax_cells(group, group[0].origin.currency)
        sums = (*_quantities(group), *_payments(group), *taxes)
        return name, count, *sums, *_origin_cells(group)

    def _rounding_row(self, name: Cell, group: list[Movement]) -> tuple[Cell, ...]:
        """Return how much more the ledger has moved than the receipts say."""
        currency = group[0].origin.currency
        paid = sum(each.on_ledger for each in group if not each.is_refund)
        refunded = sum(each.on_ledger for each in group if each.is_refund)
        cents_paid, cents_refunded = _paid_and_refunded(group, currency)
        more_paid = currency.round(paid) - cents_paid
        more_kept = currency.round(paid - refunded) - (cents_paid - cents_refunded)
        sums = (_money_cell(each, currency) for each in (more_paid, more_paid - more_kept))
        return name, "", "", "", *sums, *[""] * len(self.tax_head), *_origin_cells(group)

    def tax_cells(self, group: Sequence[Movement], own: Currency) -> list[Cell]:
        """Return the cells below `tax_head`: by how much movements in `own` change each."""
        currency, price = (own, Decimal(1)) if own else (self._token_currency, self._token_price)
        if not currency:
            return [""] * len(self.tax_head)

        gross = 0
        taxes = dict.fromkeys(self._taxes, 0)
        for each in group:
            rates = self._taxes_of(each) if taxes and not each.other else ()
            for sign, kept in zip((-1, 1), each.kept, strict=True):
                if kept:
                    value = currency.round(kept if own else int(kept * price))
                    gross += sign * value
                    for name, amount in _named_taxes(value, rates, currency):
                        taxes[name] += sign * amount

        sums = [gross] if self._token_currency else []
        sums += [gross - sum(taxes.values()), *taxes.values()] if taxes else []
        return [_money_cell(each, currency) for each in sums]

    def tax_names(self, movement: Movement) -> str:
        """Return the rates of a movement, such as `VAT 19 %`."""
        return " and ".join(map(_tax_name, self._taxes_of(movement)))

    def _taxes_of(self, movement: Movement) -> tuple[TaxSettings, ...]:
        return self._usual_taxes if movement.taxes is None else movement.taxes


def _is_worth_a_cent(movement: Movement) -> bool:
    return any(_paid_and_refunded([movement], movement.origin.currency))


@lru_cache(maxsize=TAXED_SUMS_KEPT)
def _named_taxes(
    total: int, rates: tuple[TaxSettings, ...], currency: Currency
) -> tuple[tuple[str, int], ...]:
    amounts = (each.amount for each in included_taxes(total, rates, currency))
    return tuple(zip(map(_tax_name, rates), amounts, strict=True))


def _tax_name(tax: TaxSettings) -> str:
    return f"{tax.name} {tax.percentage} %"


def _grouped(
    movements: Iterable[Movement], name_of: Callable[[Movement], str | dt.date]
) -> Iterator[tuple[Cell, list[Movement]]]:
    """Yield groups in the order of their names; each has the money of one network."""
    groups: dict[tuple[str | dt.date, str, str], list[Movement]] = {}
    for each in movements:
        network = each.origin.counts_with or each.origin.network
        key = (name_of(each), network, _name_of(each.origin.currency))
        groups.setdefault(key, []).append(each)
    for key in sorted(groups):
        yield key[0], groups[key]


def _paid_and_refunded(group: Iterable[Movement], currency: Currency) -> tuple[int, int]:
    """Return the sums of sales and of refunds, each movement rounded. [base units]

    A correction is a negative refund.
    """
    paid = 0
    refunded = 0
    for each in group:
        before, after = map(currency.round, each.kept)
        if each.document and each.document.is_correction:
            refunded += before - after
        else:
            paid += max(0, after - before)
            refunded += max(0, before - after)
    return paid, refunded


def _payments(group: list[Movement]) -> list[Cell]:
    currency = group[0].origin.currency
    return [_money_cell(each, currency) for each in _paid_and_refunded(group, currency)]


def _prices(each: Movement) -> tuple[Cell, Cell, Cell]:
    """Return the start fee, the unit price and the minimum price; a refund has none."""
    terms = each.sale.terms
    about = SERVICES[each.sale.service]
    currency = each.origin.currency
    if terms is None or not (each.is_sale or each.sale.is_lost):
        return Decimal(0), Decimal(0), Decimal(0)
    fee = 0 if about.paid_at_once else terms.tariff.price(ElementKind.FLAT)
    if each.document and each.document.site:  # A kiosk's debt has its own row.
        fee = max(0, fee - each.debt)
    price = terms.tariff.price(about.priced_by)
    if terms.tariff.schedule and each.sale.quantity:  # The tariff's own price is the highest one.
        price = round(each.sale.energy_cost / each.sale.quantity)
    minimum = terms.tariff.minimum if each.sale.minimum is None else each.sale.minimum
    return (
        _money_cell(fee, currency),
        Decimal(currency.price_digits(price)) if currency else _in_units(price, TOKEN),
        _money_cell(minimum, currency),
    )


def _quantities(group: list[Movement]) -> tuple[Decimal, Decimal]:
    """Return the energy, and the time for which outlets and bays were used. [kWh, h]"""
    kwh = _in_units(sum(each.quantity("Wh") for each in group), WH_PER_KWH)
    hours = _in_units(sum(each.time_s for each in group), S_PER_HOUR)
    if not group[0].origin.currency:
        return kwh, hours
    return round(kwh, 3), round(hours, 4) if hours else hours  # Two decimals would mean money.


def _origin_cells(group: list[Movement]) -> tuple[str, str, str]:
    networks = " ".join(sorted({each.origin.network for each in group}))
    sellers = " ".join(sorted({each.origin.seller for each in group}))
    return networks, sellers, _name_of(group[0].origin.currency)


def _name_of(currency: Currency) -> str:
    return currency.code or "tokens"


def exact_cell(amount: int) -> Decimal:
    """Return an amount with two decimals, or with all that it needs. [base units]"""
    return Decimal(amount) / TOKEN + Decimal("0.00")


def _money_cell(amount: int, currency: Currency) -> Decimal:
    return Decimal(currency.sum_digits(amount)) if currency else _in_units(amount, TOKEN)


def _in_units(number: int, unit: int) -> Decimal:
    """Return a number divided by a unit, to six decimals and without trailing zeros."""
    return round(Decimal(number) / unit, 6).normalize() + Decimal(0)
