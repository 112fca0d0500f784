"""A seller's journal with one ended sale that is marked."""

from functools import partial

from msgspec.structs import replace

from charger_agent.staff.events import EventLog
from charger_agent.staff.marked_sales import SaleMark, save_marks
from ledger_core import TOKEN
from tangleway.negotiation import Service
from tangleway.runtime import SqlJournal
from tangleway.runtime.accounts import save_period
from tests.integration.support.dated_sales import SQUARE, at
from tests.integration.support.exported_sales import entry_of
from tests.support.records.sold import PARKED, sold

SETTINGS = """
name = "square"
network = "street"
ledger.currency = "EUR"
pricing.time_zone = "Europe/Amsterdam"
"""


async def store_marked_sale(file):
    journal = await SqlJournal.open(file)
    await save_period(journal, replace(SQUARE, currency="EUR"))
    entry = entry_of(sold(Service.CHARGE, PARKED, paid=TOKEN))
    await journal.save(replace(entry, paid=6 * TOKEN, changed_at_us=at("2027-01-05 07:00")))
    await EventLog(journal).open()
    mark = SaleMark(at("2027-01-04 22:10"), at("2027-01-05 00:15"), 12_300, 4_920_000)
    await journal.transact(partial(save_marks, marks={entry.dialogue: mark}))
    await journal.close()
