"""A run's sales as lines."""

from tangleway.dashboard.activity_lines import ChangeLines
from tangleway.dashboard.drawing.sales_lines import sales_lines
from tangleway.dashboard.drawing.signs import Signs
from tangleway.dashboard.model import new_model, take
from tests.support.dashboard.received import BEGIN_US, model_of, news
from tests.unit.tangleway.dashboard.small_city import AGREED_SESSION


def test_each_step_of_a_sale_is_printed_as_one_line() -> None:
    model, changes = new_model(BEGIN_US), ChangeLines()
    lines = []
    for one in AGREED_SESSION:
        take(model, one)
        lines += changes.take(one, model)
    assert [line.partition(" ")[2] for line in lines] == [
        "run Rush hour begins",
        "anna books a charge at berta: 0.38 a kWh, asked 0.42",
        "anna pays berta 0.38 for 1.00 kWh (so far 0.38 tokens, 1.00 kWh)",
        "anna has paid berta 1.90 tokens for 5.00 kWh",
    ]


def test_daily_and_weekly_earnings_come_from_telemetry_and_ignore_invalid_data() -> None:
    sales = {"today": [2, 3_500_000], "week": [9, 21_000_000], "places": {"left": [2, 3_500_000]}}
    model = model_of(news(1, "berta", "seller", outlets={"left": "free"}, sales=sales))
    take(model, news(2, "carl", "seller", sales={"today": "much", "places": 7}))
    shown = "\n".join("".join(span.text for span in line) for line in sales_lines(model, Signs()))
    assert any(line[-1].text.endswith("…") for line in sales_lines(model, Signs(), columns=50))
    assert "3.50 tokens earned in 2 sales, fee 0      this week 21.00 tokens" in shown
    assert "3.50 at left" in shown
    assert "nothing sold yet today" in shown
