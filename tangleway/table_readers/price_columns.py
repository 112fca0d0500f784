"""The columns of energy prices, with their names at exchanges, grid operators and suppliers."""

from tangleway.table_readers.columns import WantedColumn, matches_patterns
from tangleway.table_readers.day_hours import is_hour
from tangleway.table_readers.numbers import is_number
from tangleway.table_readers.times import is_time
from tangleway.table_readers.words import words_of

UNTIL = """
    end, *ende, until, =to, =bis, fin, hasta, =tot, slut, =til, =till, =do, stop, updat, publish,
    modif
"""

END_WORDS = """
    =end, =ends, =ending, =ended, =ende, =bis, =to, =until, =till, =slut, =sluttid, =fin, =tot,
    =enddatum, =endzeit, =eind, =einde, =eindtijd, =sluttidpunkt, =fine, =fim, =hasta
"""

AEMO_ENDS = frozenset({"settlementdate", "intervaldatetime"})
"""The headings under which Australia's market operator writes the ends of intervals."""


def names_end(heading: str) -> bool:
    """Return whether the heading of times says that they mark the ends of their intervals."""
    return matches_patterns(heading, END_WORDS) or "".join(words_of(heading)) in AEMO_ENDS


def first_time(text: str) -> str:
    """Return the start of a time range like `from - until` in one cell."""
    return text.replace(" \u2013 ", " - ").split(" - ")[0].strip()


TIME_COLUMN = WantedColumn(
    name="time",
    about="the time from which a price applies",
    words="""
        start, begin, *beginn, *anfang, from, valid from, =von, =van, desde, debut, inici,
        inizi, =od, =fra, =fran, poczat;
        mtu;
        datetime, date time, timestamp, *zeitstempel, horodat;
        date, settlementdate, datum, fecha, data, dato, =pvm, paiva, =dag, =day, =tag, =den, =dia;
        time, hour, *zeit, hora, heure, =ora, tijd, =tid, *tidpunkt, unix, godz, klo, =cas
    """,
    never=UNTIL,
    holds=lambda text: is_time(first_time(text)),
    is_needed=False,
)

END_COLUMN = WantedColumn(
    name="end",
    about="the time until which a price applies",
    words="end, *ende, until, =to, =bis, =fin, hasta, =tot, slut, =til, =till, =do, stop",
    holds=is_time,
    is_needed=False,
)

PRICE_COLUMNS = (
    TIME_COLUMN,
    WantedColumn(
        name="price",
        about="the price",
        words="""
            total;
            price, marketprice, *preis, prijs, *pris, prix, prezz, preci, preco, cena, hinta,
            *tarif, cost, *kosten, eur, permwh, perkwh, €;
            mwh, kwh;
            value, energ, amount
        """,
        never="date, time, volume, share, id, position, currency, unit",
        rather_not="""
            excl, exkl, exc, netto, tax, vat, mwst, intraday, forecast, min, max, avg, average,
            level
        """,
        holds=is_number,
        is_needed=False,
        has_parts=True,
    ),
    WantedColumn(
        name="unit",
        about="its unit",
        words="unit, *einheit, unite, unidad, unita, enhet, eenheid",
        holds=lambda _: True,
        is_needed=False,
        in_doubt="first",
    ),
    WantedColumn(
        name="price_currency",
        about="its currency",
        words="currency, *wahrung, devise, valuta, moned, moeda, waluta",
        holds=lambda _: True,
        is_needed=False,
        in_doubt="first",
    ),
)
"""The columns of a price file."""

CLOCK_COLUMN = WantedColumn(
    name="clock",
    about="the time of day from which a price applies",
    words="""
        start, begin, *beginn, *anfang, from, =von, desde, debut, inici, =od, =fra;
        time, hour, *zeit, *uhr, period, *stunde, heure, hora, =ora, uur, =uren, tijd, timme, =tid,
        godz, klo, tunti, =cas, hodin
    """,
    never=UNTIL,
    holds=lambda text: is_hour(first_time(text)),
)
"""The column with the time of day. It is needed if the date column contains only dates."""
