"""The sentence with which a user's seller refuses reaches tables, summary and report unchanged."""

import pytest

import tangleway as tw
from scenarios import skipped_lines
from scenarios.checks.skipped import SkippedStep

WHY = "no stay longer than 2 h"


class Refusing(tw.Seller):
    item = "bay"

    def quote(self, request):
        return tw.Refusal(WHY)


class Refunding(tw.Seller):
    item, price = "bay", 2

    def deliver(self, sale):
        return tw.Refusal(WHY)


def simulate(seller):
    buy = {"step": "buy", "item": "bay", "budget": "3"}
    car = {"name": "car", "place": "yard", "funds": "5", "patience_s": "1 min", "itinerary": [buy]}
    return tw.simulate(
        {
            "place": [{"name": "yard", "position_m": [0, 0]}],
            "shop": [{"name": "kerb", "place": "yard", "seller": seller}],
            "vehicle": [car],
        }
    )


def test_reason_for_a_refused_offer_appears_in_tables_and_summary():
    run = simulate(Refusing)

    assert {row["reason"] for row in run.negotiations} == {WHY}
    assert [WHY in row["reason"] for row in (*run.steps, *run.skipped)] == [True, True]
    [line] = skipped_lines([SkippedStep(**row) for row in run.skipped])  # As summaries print it.
    assert WHY in line


def test_reason_for_a_refused_delivery_appears_in_its_sale_row():
    [sale] = simulate(Refunding).sales
    assert sale["reason"].endswith(f": {WHY}")


@pytest.mark.parametrize("seller", [Refusing, Refunding])
def test_reason_for_a_refusal_appears_in_the_html_report(seller, tmp_path):
    simulate(seller).save_page(tmp_path / "page.html")
    assert WHY in (tmp_path / "page.html").read_text("utf-8")
