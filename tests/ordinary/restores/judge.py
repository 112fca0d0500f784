"""Judges a story by what cards, accounts, cables and barriers show."""

from tests.ordinary.restores.plan import RECOVERY_S

ROUNDING = 0.02
"""[€]"""

UNLISTED_WH_MAX = 150
"""An outlet's account keeps 50 Wh, and a wallbox may count in steps of 100 Wh."""

SESSION_COUNTERS = {"vestel"}
"""Their register begins anew for each car, so it cannot show the cars of the lost time."""


def findings(story, record):
    """Return a sentence for each thing that is wrong."""
    found = []
    for car, visit in record.visits.items():
        if visit.paid > visit.used + ROUNDING:
            found.append(f"{car} has paid {visit.paid:.2f} € for {visit.used:.2f} €")
        elif (
            _pays_saved_reading(story, car, visit)
            and visit.paid > visit.used_until_backup + ROUNDING
        ):
            found.append(f"{car} has paid {visit.paid:.2f} €, beyond the backup's reading")
        if not visit.is_served and _must_be_served(story, car, visit):
            found.append(f"{car} was not served: {visit.page}")
    if record.open_holds:
        found.append(f"money is still on hold for {record.open_holds} finished sales")
    # A ledger that is restored too has lost the first payment, so the sale is paid and billed anew.
    if record.second_receipts and story.keeps_ledger:
        found.append(f"{record.second_receipts} sales have a second receipt")
    found += [
        f"{energy_wh:.0f} Wh at outlet {outlet} are neither paid nor listed as unsold"
        for outlet, energy_wh in record.unlisted_wh.items()
        if energy_wh > UNLISTED_WH_MAX and story.device not in SESSION_COUNTERS
    ]
    return found


def _pays_saved_reading(story, car, visit):
    """A car's agent, or a ledger that survives, knows more than the backup."""
    knows_more = story.keeps_ledger or car.has_agent or visit.has_paid_again
    return visit.was_served_at_backup and not knows_more


def _must_be_served(story, car, visit):
    if story.is_car_park:
        return True
    if car.has_agent and not story.keeps_ledger and car.comes_s < story.loss_s:
        return False  # The town's generator judges a car whose payments the ledger has lost.
    if car.has_agent and story.skipped_s:
        return False  # Its signals are days old.
    stays = car.leaves_s >= story.restore_s + RECOVERY_S
    is_expired = story.skipped_s and not visit.has_paid_again  # Its hold has ended.
    return car.comes_s > story.restore_s + 20 or (stays and not is_expired)
