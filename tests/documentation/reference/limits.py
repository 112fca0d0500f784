"""The page on the limits of each program."""

from scenarios.schema.document import AGENTS_MAX
from tangleway.basics import script_limits as scripts, user_files as files
from tangleway.basics.limits import LIMITS
from tangleway.scripting.sweeps.grid import CASES_MAX
from tests.documentation.reference.texts import page, table
from vehicle_agent.simulated.needs import ITINERARY_LENGTH_MAX

INTRODUCTION = """# Limits

There are no fees, so everything that a stranger gets for free has a limit. These tables say what
each program allows, why, and what customers see beyond it. A [stake](network-rules.md#stakes)
is money in the issuer's account. The [threat model](../concepts/threat-model.md) says what a flood
can still do.
"""

HEADINGS = {
    "seller": "Limits of a charging site, car park or toll gate",
    "kiosk": "Limits of a kiosk",
    "car": "Limits of a car",
    "node": "Limits of a node",
    "till": "Limits of a till",
}

OF_SCRIPTS = (
    (f"{scripts.TABLE_ROWS_MAX:,} rows", "a table for a replay; each takes about 1 kB"),
    (f"{scripts.ITERATOR_ROWS_MAX:,} rows", "an iterator in the place of a table"),
    (f"{scripts.NESTING_MIN} levels, or what Python's recursion allows", "nested dicts and lists"),
    (f"{AGENTS_MAX:,} agents", "a scenario"),
    (f"{scripts.OUTLETS_MAX} outlets", "a charging site in a scenario"),
    (f"{ITINERARY_LENGTH_MAX:,} steps", "an itinerary's list"),
    (f"{scripts.PLANNED_YEARS_MAX} years", "a car's planned end, `vary.delay_s` included"),
    (f"{CASES_MAX:,} cases", "a sweep"),
)

OF_FILES = (
    (files.SETTINGS_BYTES_MAX, "settings, a scenario, a policy or its change, `sun.csv`"),
    (files.LIST_BYTES_MAX, "the members' file, a car's list of sellers"),
    (files.DOCUMENT_BYTES_MAX, "a receipt, `backup.json`, the customers' file"),
    (files.SERIES_BYTES_MAX, "a site's file of prices, a community's meter file or bill"),
    (files.TABLE_BYTES_MAX, "a table for a replay"),
    (files.UNPACKED_BYTES_MAX, "the content of a compressed table or a workbook"),
)


def limits() -> str:
    """Return the page."""
    rows = {guard: [] for guard in HEADINGS}
    for each in LIMITS:
        what = each.what.format(
            count=f"{each.most:,}",
            tokens=f"{each.most / 1e6:g} tokens",
            megabytes=f"{each.most // 10**6:,} MB",
        )
        rows[each.guard].append((what, each.whom, each.counted, each.why, each.beyond))
    head = ("limit", "for", "counted", "why", "beyond it")
    sections = (page(f"## {HEADINGS[guard]}", table(head, rows[guard])) for guard in rows)
    of_scripts = page(
        "## Limits of scripts",
        "Larger input is refused at once, with an `InputError`.",
        table(("limit", "for"), OF_SCRIPTS),
    )
    of_files = page(
        "## Limits of files",
        "A larger file is refused, with its limit in the message.",
        table(("limit", "for"), [(files.size_text(size), what) for size, what in OF_FILES]),
    )
    return page(INTRODUCTION, *sections, of_files, of_scripts)
