"""Energy communities: neighbours who share solar power, and their monthly bills.

In each quarter hour, members *draw* energy from the grid and *feed* surplus into it. The part of
the surplus that neighbours draw at the same time is *shared*: one member has *bought* it, another
has *sold* it. Energies are whole mWh, because grid operators give six decimals of a kWh.

From the files to the bills:

- `settings`: the members, their meters and the prices;
- `meter_files` reads the values of each meter from a file, with `sheets`, `quarter_tables`,
  `layouts`, `value_columns`, `headings` and `known_meters`;
- `readings` combines all files into the readings of each member;
- `shares` divides the surplus, and `bills` prices it;
- `folder` reads a community's folder and issues the bills, in the words of `texts`;
- `checks` lets a member recompute a bill;
- `usual_surplus` tells charging sites when the street has surplus, and `sun` lets cars wait for it.

The contents of these modules may change. Other programs use `tangleway community bills --json`.
"""

__all__ = [
    "bills",
    "checks",
    "errors",
    "folder",
    "meter_files",
    "months",
    "readings",
    "settings",
    "shares",
    "texts",
    "usual_surplus",
]
