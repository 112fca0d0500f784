"""Judges the energy that cars get while a trouble lasts, those at other outlets included."""

from tests.ordinary.sites.plan import OF_SITE

FAIR = 0.6
"""The part of an equal share that each car must get."""
LEAST_A = 8
"""With a smaller equal share, cars may take turns."""
SETTLES_S = 300
"""How long a site may take to adapt to a trouble, a new car, or a trouble's end."""
WINDOW_S = 180

HOLDS_POWER = ("link down", "messages lost", "reboot", "limits refused", "limits ignored")
"""The site cannot lower such an outlet's limit, so its whole rating may be lost to the others."""


def starved_cars(plan, record, *, is_excused):
    """Yield a cause, an outlet and a detail; at most one for each car.

    Args:
        is_excused: Returns whether the threat model lets an outlet be without power at a time.
    """
    if any(plan.has(each, "no limits") for each in plan.devices):
        return  # Such a station takes turns with the others.
    forgetful = [each for each in plan.devices if plan.forgets_limits(each)]
    needed_a = sum(plan.outlet_a if each in forgetful else 6 for each in plan.devices)
    for stay in plan.stays:
        if stay.outlet in forgetful and needed_a > plan.site_a:
            continue  # So do stations that forget their limits.
        for trouble, from_s in _windows(plan, record, stay):
            due_a = _equal_share_a(plan, from_s, stay.outlet)
            energy_wh = record.traces[stay.outlet].between_wh(from_s, from_s + WINDOW_S)
            mean_a = energy_wh * 3_600 / WINDOW_S / plan.ampere_w
            is_short = due_a >= LEAST_A and mean_a < FAIR * due_a - max(0, -stay.more_a)
            if is_short and not is_excused(stay.outlet, from_s):
                detail = f"{mean_a:.1f} of {due_a:.1f} A from {from_s} s, during {trouble}"
                yield "starved in a trouble", stay.outlet, detail
                break


def _windows(plan, record, stay):
    """Yield each trouble with the starts of the times in which a car should charge despite it."""
    visit = record.visits[stay]
    if stay.needs_wh or not visit.has_paid:
        return
    own = [it for it in plan.troubles_at(stay.outlet) if it.kind != "frozen meter"]
    for trouble in plan.troubles:
        first_s = max(trouble.at_s, stay.comes_s) + SETTLES_S
        last_s = min(trouble.ends_s, visit.unplugged_s or trouble.ends_s) - WINDOW_S
        for from_s in range(int(first_s), int(last_s) + 1, WINDOW_S):
            if trouble.kind not in OF_SITE and not any(_is_near(it, from_s) for it in own):
                yield trouble, from_s


def _is_near(trouble, from_s):
    return trouble.at_s < from_s + WINDOW_S and from_s < trouble.ends_s + 2 * SETTLES_S


def _equal_share_a(plan, from_s, own):
    held = {
        outlet
        for outlet in plan.devices
        if any(_is_near(each, from_s) for each in plan.troubles_at(outlet, *HOLDS_POWER))
    }
    if not plan.troubles_at(plan.sleeper or 1, "site restart"):
        held.discard(plan.sleeper)  # The site has seen it switch off.
    sharing = {
        each.outlet
        for each in plan.stays
        if each.comes_s < from_s + WINDOW_S and from_s < (each.leaves_s or from_s) + SETTLES_S
    }
    held |= set(filter(plan.forgets_limits, sharing)) - {own}
    rest_a = plan.site_a - len(held) * plan.outlet_a
    return min(plan.outlet_a, rest_a / max(1, len(sharing - held)))
