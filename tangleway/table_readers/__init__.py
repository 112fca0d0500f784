"""Reads a site's past charging sessions and energy prices from the files of other systems.

Back ends, spreadsheets and energy exchanges all have their own table formats. Separator, title
rows, columns, order of dates and decimal mark are detected from the file. If something is
ambiguous, the user is asked, with the column's name; nothing is guessed.

- `sheets` and `documents` convert text to a table, whatever its format;
- `columns` finds the right columns by their names and contents;
- `times` and `numbers` read a whole column in the one format that fits all of it;
- `sessions`, `prices` and `timed_values` define the needed columns, and their usual names;
- `left_out` accounts for the rows that are no valid sessions, and `ignored_columns` for columns;
- `stated_zones` finds a table's time zone, and `clocks` converts all to the same time zone.

Energy communities read the files of their meters with the same parts. The names here serve our
own packages, and are not public.
"""

from tangleway.table_readers.clocks import (
    on_one_clock,
    priced,
    prices_in_utc,
    rows_by_utc,
    series_clock,
    sessions_in_utc,
)
from tangleway.table_readers.day_hours import SPRING, changes_clock
from tangleway.table_readers.left_out import RowAccount
from tangleway.table_readers.numbers import NumberColumn, is_number, plain_number
from tangleway.table_readers.past_session import PastSession, PastSessions
from tangleway.table_readers.powers import looks_like_watts
from tangleway.table_readers.price_columns import CLOCK_COLUMN, PRICE_COLUMNS, names_end
from tangleway.table_readers.prices import EnergyPrices, in_currency_of, read_prices
from tangleway.table_readers.questions import OpenQuestions
from tangleway.table_readers.selling_prices import SELLING_OPTIONS, read_selling_prices
from tangleway.table_readers.series import usual_step_s
from tangleway.table_readers.session_columns import (
    CHARGING_TIME,
    CLOCK_COLUMNS,
    PAYMENT_COLUMNS,
    SESSION_COLUMNS,
    SPARE_ENERGY,
)
from tangleway.table_readers.sessions import read_sessions
from tangleway.table_readers.sheets import WORKBOOKS, table_text
from tangleway.table_readers.stated_zones import stated_zone
from tangleway.table_readers.tables import TableOptions, TextTable, cell_text
from tangleway.table_readers.timed_values import (
    LOAD_COLUMN,
    TimedValues,
    read_load,
    read_pairs,
)
from tangleway.table_readers.times import DateOrder, TimeColumn, clock_s, is_time, number_of
from tangleway.table_readers.units import is_same_currency
from tangleway.table_readers.words import words_of
from tangleway.table_readers.zones import PlaceClock, fitting_clock

COLUMN_NAMES = (
    *(each.name for each in (*SESSION_COLUMNS, CHARGING_TIME, *PAYMENT_COLUMNS, *CLOCK_COLUMNS)),
    *(each.name for each in (*PRICE_COLUMNS, CLOCK_COLUMN, LOAD_COLUMN)),
    SPARE_ENERGY.name,
    "series",
)
"""The possible names for `--column`."""

__all__ = [
    "COLUMN_NAMES",
    "SELLING_OPTIONS",
    "SPRING",
    "WORKBOOKS",
    "DateOrder",
    "EnergyPrices",
    "NumberColumn",
    "OpenQuestions",
    "PastSession",
    "PastSessions",
    "PlaceClock",
    "RowAccount",
    "TableOptions",
    "TextTable",
    "TimeColumn",
    "TimedValues",
    "cell_text",
    "changes_clock",
    "clock_s",
    "fitting_clock",
    "in_currency_of",
    "is_number",
    "is_same_currency",
    "is_time",
    "looks_like_watts",
    "names_end",
    "number_of",
    "on_one_clock",
    "plain_number",
    "priced",
    "prices_in_utc",
    "read_load",
    "read_pairs",
    "read_prices",
    "read_selling_prices",
    "read_sessions",
    "rows_by_utc",
    "series_clock",
    "sessions_in_utc",
    "stated_zone",
    "table_text",
    "usual_step_s",
    "words_of",
    "workbooks",
]
