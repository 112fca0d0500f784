"""What remains for the owner of a street whose cars were played again."""

import msgspec
import pytest

from tangleway.session_replay import PastSite, replay, summary_document, summary_lines, with_tariff
from tangleway.session_replay.balance import best_strategy, gain_of
from tangleway.session_replay.page import replay_page
from tangleway.session_replay.ways import AT_ONCE, BOOKED, PlayedPast
from tangleway.table_readers.left_out import RowFault
from tests.unit.tangleway.session_replay.evenings import LIMIT_W, street


def played(*, price: float | None = 0.35, currency: str = "EUR", peaks: float = 0.0) -> PlayedPast:
    """Play a street whose drivers pay a price for a kilowatt-hour, or nobody knows what."""
    past, prices = street(1)
    if price is not None:
        past = with_tariff(past, price, currency=currency)
    site = PastSite(past, limit_w=LIMIT_W, power_w=11_000)
    return replay(site, prices, peak_price=peaks)


def test_owners_gain_equals_the_saving_in_energy_cost() -> None:
    """Drivers pay the same in every strategy."""
    street = played()
    outcomes = street.outcomes
    kwh = sum(each.energy_wh for each in street.site.sessions) / 1000
    assert outcomes[AT_ONCE].paid == pytest.approx(0.35 * kwh)
    assert outcomes[BOOKED].paid == pytest.approx(0.35 * kwh)
    assert best_strategy(street) == BOOKED
    saved = outcomes[AT_ONCE].cost - outcomes[BOOKED].cost
    assert gain_of(street, BOOKED) == pytest.approx(saved)
    [sentence] = [each for each in summary_lines(street) if each.startswith("You gain")]
    assert sentence.startswith(f"You gain {saved:.0f} EUR in ")
    assert f"You gain {saved:.0f} EUR in " in replay_page(street)


def test_peak_demand_charge_is_included_in_the_gain() -> None:
    """What the grid operator charges for a month's highest quarter hour counts."""
    document = summary_document(played(peaks=100.0))
    ways = {each["way"]: each for each in document["ways"]}
    assert ways[BOOKED]["peaks_cost"] == pytest.approx(100 * LIMIT_W / 1000, rel=0.01)
    assert ways[BOOKED]["gain"] > summary_document(played())["ways"][3]["gain"]


@pytest.mark.parametrize(("price", "currency"), [(None, "EUR"), (3.5, "NOK")])
def test_revenue_is_omitted_if_payments_are_unknown_or_in_another_currency(
    price: float | None, currency: str
) -> None:
    street = played(price=price, currency=currency)
    reported = "\n".join(summary_lines(street))
    assert "drivers pay  " not in reported
    assert "energy costs" in reported
    words = (
        "The payments of drivers are unknown"
        if price is None
        else "Drivers paid in NOK: set its value"
    )
    assert words in " ".join(reported.split())
    assert words in replay_page(street)


@pytest.mark.heavy
def test_report_highlights_a_large_number_of_skipped_rows() -> None:
    street = played()
    assert "left out</b>" not in replay_page(street)
    copies = (street.site.sessions[0].left_out(RowFault.REPEATED),) * 90
    past = msgspec.structs.replace(street.site.past, left_out_rows=copies)
    street.site.past = past
    assert "90 rows of the file are left out</b>" in replay_page(street)
