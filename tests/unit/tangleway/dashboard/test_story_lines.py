"""A run for whoever sees it for the first time, and its sales as lines."""

import pytest
from msgspec.structs import replace

from tangleway.dashboard.activity_lines import ToldLines
from tangleway.dashboard.drawing.sales_lines import sales_lines
from tangleway.dashboard.drawing.signs import ASCII, Signs
from tangleway.dashboard.drawing.spans import Line, width
from tangleway.dashboard.drawing.story_lines import STORY_LINES, story_lines
from tangleway.dashboard.model import Model, advance, new_model, take
from tangleway.dashboard.observed import ProcessChanged, RunEnded
from tests.support.dashboard.heard import BEGIN_US, at, began, model_of, news, said, session

DEAL = (
    began(),
    said(1, "cfp", 0, service="charge", energy_wh=5_000),
    said(1.1, "propose", 0, agent="berta", prices={"energy": 420_000}),
    said(1.2, "counter", 1, prices={"energy": 360_000}),
    said(1.3, "propose", 1, agent="berta", prices={"energy": 380_000}),
    session(2, "confirmed"),
    session(3, "delivering", unit="Wh", quantity=1_000, billed=380_000, vouched=380_000),
    session(4, "settled", unit="Wh", quantity=5_000, paid=1_900_000, ended=True),
)
"""What is heard of a charge."""


def text(model: Model, signs: Signs | None = None) -> str:
    """Return what is said of a run on a terminal of 80 columns."""
    lines: list[Line] = story_lines(model, signs or Signs(), columns=80)
    assert len(lines) <= STORY_LINES
    assert all(width(line) <= 80 for line in lines)
    return "\n".join("".join(span.text for span in line) for line in lines)


def test_from_the_start_to_the_last_card() -> None:
    """Who is awaited, the bargain, slices, payment; then the sums, who earned, what to try."""
    model = model_of(began())
    assert "0 of 2 are online" in text(model)
    advance(model, at(30))
    assert "this machine is busy" in text(model)
    model = model_of(*DEAL[:-1])
    assert "asks 0.42  ○ offers 0.36  ● asks 0.38  agreed 0.38 a kWh" in text(model)
    assert "1.00 kWh of 5.00 kWh" in text(model)
    assert text(model, ASCII).isascii()
    take(model, DEAL[-1])
    take(model, RunEnded(at_us=at(10), ok=True, text="the run is over: all 9 checks hold"))
    assert "All is paid: 1 purchase, 1.90 tokens, fee 0, nothing missing" in text(model)
    assert "berta 1.90" in text(model)
    take(model, replace(RunEnded(at_us=at(11)), ok=False, text="1 of 9 checks broken: a hold"))
    assert "1 of 9 checks broken: a hold" in text(model)


def test_each_step_of_a_sale_is_one_line() -> None:
    """Whoever watches reads who agrees, who pays whom how much for what, and so far."""
    model, told = new_model(BEGIN_US), ToldLines()
    lines = []
    for one in DEAL:
        take(model, one)
        lines += told.take(one, model)
    assert [line.partition(" ")[2] for line in lines] == [
        "run Rush hour begins",
        "anna books a charge at berta: 0.38 a kWh, asked 0.42",
        "anna pays berta 0.38 for 1.00 kWh (so far 0.38 tokens, 1.00 kWh)",
        "anna has paid berta 1.90 tokens for 5.00 kWh",
    ]


def test_what_was_earned_today() -> None:
    """The sums come from the sellers' books, whoever looks and whenever; nonsense is nothing."""
    sales = {"today": [2, 3_500_000], "week": [9, 21_000_000], "places": {"left": [2, 3_500_000]}}
    model = model_of(news(1, "berta", "seller", outlets={"left": "free"}, sales=sales))
    take(model, news(2, "carl", "seller", sales={"today": "much", "places": 7}))
    shown = "\n".join("".join(span.text for span in line) for line in sales_lines(model, Signs()))
    assert any(line[-1].text.endswith("…") for line in sales_lines(model, Signs(), columns=50))
    assert "3.50 tokens earned in 2 sales, fee 0      this week 21.00 tokens" in shown
    assert "3.50 at left" in shown
    assert "nothing sold yet today" in shown


@pytest.mark.parametrize(
    ("program", "advice"),
    [
        (".venv/bin/tangleway", ".venv/bin/tangleway run four_operators"),
        (f"uvx --from git+https://{'x' * 40} tangleway", "printed when this closes"),
    ],
)
def test_the_end_of_a_run_fits_the_smallest_terminal(monkeypatch, program, advice) -> None:
    monkeypatch.setattr("tangleway.dashboard.drawing.story_lines.command_name", lambda: program)
    starts = [ProcessChanged(at_us=at(5), name="berta", state="ready")] * 2
    model = model_of(*DEAL, *starts, RunEnded(at_us=at(6), ok=True, text="over"))

    lines = story_lines(model, Signs(), columns=80)

    shown = "".join(span.text for line in lines for span in line)
    assert max(map(width, lines)) <= 80
    assert "nothing missing, although berta was killed." in shown
    assert advice in shown
