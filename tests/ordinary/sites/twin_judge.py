"""Judges guarantee 19: ten minutes after a trouble, no row, alert or page still shows it.

The site is compared with its twin, which has the same devices and visitors, but no troubles. They
may differ in energy, money, accepted cases, doubtful gaps, what the site has learned about a
device, and what waits for staff.
"""

import math
import re
from functools import partial

from tests.ordinary.sites.judge import EMPTY, Accepted, Failure, findings
from tests.ordinary.sites.overload_judge import OF_LIMITS
from tests.ordinary.sites.page_judge import WAIVER
from tests.ordinary.sites.swaps import accepted_swap
from tests.ordinary.sites.twin_stage import healed_s, looking, twin_look

NUMBER = re.compile(r"(\d+ h )?\d+ (h|min|s)\b|\d+([.:]\d+)?")
GAP = re.compile(r"; cable unseen for .*|The site could not see your cable .*? kWh\. ")

ESTIMATE = re.compile("about [0-9]|is an estimate")

FIGURES = re.compile(r"\S+ € Of at most .*?(?=Price now)")
"""The part of a sale's page that appears with the first energy."""

OF_SHARING = re.compile(
    r"(charging|waiting|resting), ((about )?# of # kW: |waits its turn: )?"
    r"((site|phase) limit( shared by # cars)?(, \w+ (charges )?first)?|station's maximum"
    r"|the car (takes|took|has taken) no .*|the car had stopped charging.*"
    r"|the charger follows no limits.*|the power is an estimate.*)"
    r"(; outlet # is offline or follows no limit, and keeps its share)?"
)
"""The rows that only say how the power is shared."""

UNAPPLIED = "station has not applied its limit"

OF_DEVICES = {"phases-unknown", "phases-wrong", "station-without-limits", "station-loses-limits"}
"""The alerts about what the site learns while a car charges."""

SAME_TIME_S = 15

POWER_OFF_A = 2
"""By how much a car's current may differ: the cars' order decides who gets a spare ampere."""


def played_with_twin(plan, play):
    """Return a plan's record, and all findings, with those of the comparison."""
    if not plan.troubles:
        return (record := play(plan)), findings(plan, record)
    with looking(healed_s(plan)) as looks:
        record = play(plan)
    found, (look,) = findings(plan, record), looks
    excused = {it.outlet for it in found if isinstance(it, Accepted) and it.cause in EMPTY}
    is_paid = partial(_is_paid, plan=plan, record=record, look=look, excused=excused)
    unpaid = [each for each in plan.stays if not is_paid(each)]
    twin = twin_look(plan, play, unpaid=unpaid)
    look, twin = (
        each._replace(rows={it: _settled(plan, record, it, row) for it, row in each.rows.items()})
        for each in (look, twin)
    )
    return record, [*found, *differences(plan, look, twin, excused=excused)]


def _settled(plan, record, outlet, row):
    """Return a row without the note that a limit is not applied yet, if one is truly under way."""
    late_s = plan.devices[outlet].delay_s + plan.age_s(outlet)
    if any(abs(each - healed_s(plan)) < late_s for each in record.traces[outlet].changes_s):
        return row._replace(text=row.text.replace(UNAPPLIED, "site limit"))
    return row


def _is_paid(stay, plan, record, *, look, excused):
    """Return whether a stay has a purchase; a trouble may have kept its driver from paying."""
    if stay.leaves_s:
        return record.visits[stay].has_paid
    has_paid = record.visits[stay].has_paid or _is_running(look.sale_pages[stay.outlet])
    if not has_paid and not look.rows[stay.outlet].text.startswith("plugged"):
        # After a doubtful gap or an accepted swap, it charges on an earlier driver's purchase.
        earlier = [it for it in plan.stays if it.outlet == stay.outlet and it.leaves_s]
        has_paid = any(
            WAIVER.search(record.visits[it].last_page) or accepted_swap(plan, record, it)
            for it in earlier
        )
    return has_paid and stay.outlet not in excused


def _is_running(page):
    return " Stop " in page


def differences(plan, look, twin, *, excused=()):
    """Yield a `Failure` for each row, alert and page that differs from the twin's.

    Args:
        excused: The outlets with an accepted case, whose cars wait for their drivers or for staff.
    """
    learned = _with_learned_quirk(plan)
    skipped = {*map(str, (*excused, *learned)), *(f"CP{plan.station_of(it)}" for it in learned)}
    ignored = OF_DEVICES | ({"car-held-up"} if _takes_turns(plan, twin) else set())
    for cause, one, other in (("outlasts its cause", look, twin), ("is missing", twin, look)):
        others = {(about, kind) for about, kind, _ in other.alerts}
        for about, kind, text in sorted(one.alerts):
            if (about, kind) not in others and about not in skipped and kind not in ignored:
                yield Failure(f"alert {cause}", 0, f"{about}: {text}")

    # An excused car gets a share at each new try, but has no purchase in the twin.
    is_retried = any(_is_running(look.sale_pages.get(it, "")) for it in excused)
    has_other_shares = is_retried or _has_other_shares(plan, look, twin)
    for outlet in sorted(plan.devices.keys() - {*excused, *learned}):
        row, twins_row = rows = look.rows[outlet], twin.rows[outlet]
        is_estimate = any(ESTIMATE.search(each.text) for each in rows)
        is_shared = all(OF_SHARING.fullmatch(_words(each.text)) for each in rows)
        is_same_text = _words(row.text) == _words(twins_row.text)
        is_same_power = abs(row.power_w - twins_row.power_w) <= POWER_OFF_A * plan.ampere_w
        is_borderline = is_same_power and _draws_less(plan, outlet, rows)
        may_differ = is_shared and (has_other_shares or is_estimate or is_borderline)
        if not (may_differ or (is_same_text and is_same_power)):
            yield Failure("row outlasts its cause", outlet, f"{row} instead of {twins_row}")

        pages = [(look.outlet_pages.get(outlet, ""), twin.outlet_pages.get(outlet, ""))]
        if is_same_text and _is_running(look.sale_pages.get(outlet, "")):
            sale_pages = look.sale_pages[outlet], twin.sale_pages[outlet]
            if "waits its turn" in row.text:  # Only one of the two cars may have had a turn.
                sale_pages = tuple(FIGURES.sub("", each) for each in sale_pages)
            pages.append(sale_pages)
        for page, twins_page in pages:
            if _words(page) != _words(twins_page):
                yield Failure("page outlasts its cause", outlet, f"{page} instead of {twins_page}")


def _draws_less(plan, outlet, rows):
    """Return whether a row truly says that a car leaves some of its share.

    A spare ampere can then decide whether the row names the car or the limit.
    """
    here = [each for each in plan.stays if each.outlet == outlet and not each.leaves_s]
    is_said = any(each.text.endswith("kW: the car takes no more") for each in rows)
    return is_said and any(each.more_a < 0 or each.more_percent < 0 for each in here)


def _with_learned_quirk(plan):
    """Return the outlets that take no limits, and at which a trouble has hidden how they refuse."""
    unlimited = (each for each in plan.devices if plan.has(each, "no limits"))
    return [each for each in unlimited if plan.troubles_at(each, *OF_LIMITS)]


def _takes_turns(plan, twin):
    is_waiting = any("waits its turn" in each.text for each in twin.rows.values())
    return is_waiting or any(plan.has(each, "no limits") for each in plan.devices)


def _has_other_shares(plan, look, twin):
    """Return whether the cars' energy decides their shares: they take turns, or one is full."""
    if _takes_turns(plan, twin):
        return True
    return any(
        abs(look.full_s.get(each, math.inf) - twin.full_s.get(each, math.inf)) > SAME_TIME_S
        for each in {*look.full_s, *twin.full_s}
    )


def _words(text):
    """Return a text without its sums, times and gaps."""
    return NUMBER.sub("#", GAP.sub("", text))
