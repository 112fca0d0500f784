"""Judges a steered study by its calls and its tables alone."""

import math

from tests.ordinary.studies.generator import BEGINS, HOUR

MOMENT_H = 0.001
"""More than the rounding of the tables' hours."""

OFFER_H = 10 / 60
"""How long an offer is valid, and a site with faults may take to lower its power."""

PAST = {  # When each row of a table is complete.
    "ledger": lambda row: row["hour"],
    "negotiations": lambda row: row["hour"] + OFFER_H,
    "power": lambda row: row["hour"] + 0.25 if row["kw"] else math.inf,
    "steps": lambda row: row["end_h"] + OFFER_H if row["kind"] == "drive" else math.inf,
    "skipped": lambda row: row["hour"] + 0.01,
}


def faults(study, played):
    """Return an example of each kind of fault."""
    found = {"refusal": played.misjudged[0]} if played.misjudged else {}
    for name in ("saved", "rewound"):
        if getattr(played, name) != played.steered:
            found[f"repetition: {name}"] = "its digest or its tables differ"
    for name in ("unchanged", "steered"):
        if failed := getattr(played, name).failed:
            found[f"check: {name}: {failed[0].partition(':')[0]}"] = failed[0]
    if played.steered.tables and played.unchanged.tables:
        judge = Judge(study, played)
        for rule in (judge.past, judge.listed, judge.states, judge.limits, judge.closures):
            if example := next(rule(), None):
                found[rule.__name__] = example
    return found


class Judge:
    def __init__(self, study, played):
        self.played = played
        self.tables = played.steered.tables
        self.scenario = study.scenario
        self.calls = [(BEGINS[study.theme] + it.at_s / HOUR, it) for it, _ in played.made]

    def past(self):
        """Everything before the first change is as without it, also if the file lists it."""
        first_h = min((hour for hour, _ in self.calls), default=math.inf) - MOMENT_H
        for table, complete_h in PAST.items():
            unchanged, *others = (
                [row for row in run.tables.get(table, ()) if complete_h(row) < first_h]
                for run in (self.played.unchanged, self.played.steered, self.played.saved)
            )
            if table == "ledger":
                others = [self.without_backdated(rows, len(unchanged)) for rows in others]
            if any(rows != unchanged for rows in others):
                yield f"{table} differs before {first_h:.3f} h"

    def without_backdated(self, ledger, count):
        """Leave out later settlements that a restarted node has accepted at its former time."""
        if not any(call.method == "fail" and call.subject == "node" for _, call in self.calls):
            return ledger
        return ledger[:count] + [row for row in ledger[count:] if row["kind"] != "settle"]

    def listed(self):
        """`run.changes` has each accepted call, and each added car has taken a step."""
        due = [
            (round(hour, 4), call.method)
            for hour, call in self.calls
            for _ in range(call.subject["count"] if call.method == "add" else 1)
        ]
        if [(row["hour"], row["kind"]) for row in self.tables["changes"]] != due:
            yield f"{self.tables['changes']} instead of {due}"
        added = {row["name"] for row in self.tables["changes"] if row["kind"] == "add"}
        idle = added - {row["vehicle"] for row in self.tables["steps"]}
        if idle and "lasts_s" not in self.scenario:
            yield f"{min(idle)} has done nothing"

    def states(self):
        """The state shows each change at once."""
        for call, state in self.played.made:
            row = state.sellers.get(call.subject) if call.method != "add" else None
            if row is None:
                continue
            if call.method == "fail" and row["online"]:
                yield f"{call}: still online"
            if row["closed"] != call.keys.get("closed", row["closed"]):
                yield f"{call}: {row}"
            if (row["limit_kw"] or 0) > self.limit_w(call.subject, call.keys.get("limit_w")) / 1000:
                yield f"{call}: {row}"
            if "price" in call.keys and row["online"]:
                percent = 100 * row["price"] / float(call.keys["price"])
                if not any(abs(percent - each) < 0.01 for each in self.percents(call.subject)):
                    yield f"{call}: {row}"

    def limits(self):
        """No quarter hour has more power than the highest limit in it."""
        for row in self.tables["power"]:
            limits_w = self.values("limit_w", row["seller"], row["hour"], row["hour"] + 0.25)
            if row["kw"] > max(self.limit_w(row["seller"], it) for it in limits_w) / 1000 + 0.01:
                yield f"{row} is above {limits_w}"

    def closures(self):
        """A charger, car park or shop agrees to no new sale while it is closed."""
        gates = {gate["name"] for gate in self.scenario["toll_gate"]}
        for row in self.tables["negotiations"]:
            is_closed = all(self.values("closed", row["seller"], row["hour"], row["hour"]))
            is_new = row["seller"] not in gates and not self.has_bought(row)
            if is_closed and is_new and row["ask"] is not None:
                yield f"{row} although it was closed"

    def limit_w(self, name, written_w):
        """Return a limit. `site_power_w` is none, because cars may also draw a roof's power."""
        sites = (site for site in self.scenario["charger"] if site["name"] == name)
        is_lifted = written_w is None or written_w == next(sites)["site_power_w"]
        return math.inf if is_lifted else written_w

    def has_bought(self, row):
        """Return whether a negotiation may continue an earlier sale."""
        return any(
            (sale["buyer"], sale["seller"]) == (row["buyer"], row["seller"])
            and sale["start_h"] < row["hour"]
            for sale in self.tables["sales"]
        )

    def values(self, key, seller, from_h, until_h):
        """Return the values that a key may have had in a period; None before its first change."""
        values = [None]
        for hour, call in self.calls:
            if call.method == "set" and call.subject == seller and key in call.keys:
                if hour < from_h - OFFER_H:
                    values = []
                if hour < until_h + MOMENT_H:
                    values.append(call.keys[key])
        return values

    def percents(self, name):
        kinds = ("charger", "car_park", "toll_gate", "shop")
        [seller] = (
            it for kind in kinds for it in self.scenario.get(kind, ()) if it["name"] == name
        )
        return [100, *(each["percent"] for each in seller.get("pricing", {}).get("hours", ()))]
