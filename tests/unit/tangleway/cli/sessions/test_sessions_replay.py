"""`sessions replay`: two cars behind a limit that carries one, and what a page tells of them."""

import json
from pathlib import Path

import pytest

from tangleway.cli.command import run_command

SESSIONS = """\
User;Start;End;kWh
anna;05.02.2026 18:00;06.02.2026 06:00;22,0
bert;05.02.2026 18:00;06.02.2026 06:00;22,0
<b>carl</b>;05.02.2026 18:00;05.02.2026 19:00;11,0
dora;05.02.2026 18:00;NA;11,0
"""


def prices() -> str:
    """Return prices of two days: a tenth of the usual from 2 to 4 in the morning."""
    hours = [(f"2026-02-0{5 + at // 24}", at % 24) for at in range(48)]
    lines = [f"{day} {hour:02}:00,{20 if hour in {2, 3} else 200}" for day, hour in hours]
    return "\n".join(["Datetime,Price (EUR/MWh)", *lines]) + "\n"


@pytest.fixture
def files(tmp_path: Path) -> Path:
    """Write both files."""
    (tmp_path / "sessions.csv").write_text(SESSIONS)
    (tmp_path / "prices.csv").write_text(prices())
    return tmp_path


def replay(files: Path, *more: str) -> int:
    """Play the past again."""
    return run_command(
        [
            *("sessions", "replay", str(files / "sessions.csv")),
            *("--prices", str(files / "prices.csv"), "--limit", "11kW", "--power", "11kW"),
            *("-o", str(files / "page.html"), *more),
        ]
    )


def test_replay_compares_four_charging_strategies_by_peak_power_unmet_energy_and_cost(
    files: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Waiting for low prices alone breaks the limit; booking capacity keeps it."""
    assert replay(files, "--json") == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["sessions"], document["energy_wh"]) == (3, 55_000)
    ways = {each["way"]: each for each in document["ways"]}
    assert [each["highest_w"] for each in ways.values()] == [33_000, 11_000, 22_000, 11_000]
    assert [each["missed_wh"] for each in ways.values()] == [0, 7_334, 0, 0]
    costs = [each["energy_cost"] for each in ways.values()]
    assert costs == [11.0, pytest.approx(9.53, abs=0.01), 3.08, 7.04]


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252", "utf-16"])
def test_paid_amounts_with_a_euro_sign_are_read_in_any_csv_encoding(
    files: Path, capsys: pytest.CaptureFixture[str], encoding: str
) -> None:
    lines = SESSIONS.replace("kWh", "kWh;Betrag").replace(",0\n", ",0;€ 8,80\n")
    (files / "sessions.csv").write_text(lines, encoding=encoding)
    assert replay(files, "--json") == 0
    assert json.loads(capsys.readouterr().out)["ways"][0]["paid"] == pytest.approx(26.4)


def test_replay_writes_a_self_contained_html_report_without_injected_markup(
    files: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert replay(files) == 0
    page = (files / "page.html").read_text()
    assert "capacity booked" in page
    assert "<b>carl" not in page
    assert "http" not in page.replace("http-equiv", "")
    assert "11 kW" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["--limit", "60"], "--limit"),
        (["--limit", "0 kW"], "is not a usable power"),
        (["--column", "Start"], "start=Start"),
        (["--dates", "new"], "dmy"),
        (["--prices", "nowhere.csv"], "cannot read nowhere.csv:"),
        (["--column", "energy=Power"], "there is no column 'Power'"),
        (["-o", "nowhere/page.html"], "is not a folder"),
    ],
)
def test_invalid_option_gives_a_one_line_error_and_no_report(
    files: Path, capsys: pytest.CaptureFixture[str], options: list[str], words: str
) -> None:
    assert replay(files, *options) == 2
    reported = capsys.readouterr()
    assert words in reported.err
    assert reported.err.count("\n") == 1
    assert not (files / "page.html").exists()


def test_sessions_outside_the_price_data_are_left_out_and_counted(
    files: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """If no session has prices, the command fails."""
    with (files / "sessions.csv").open("a") as file:
        file.write("emil;05.02.2025 18:00;06.02.2025 06:00;22,0\n")
    assert replay(files) == 0
    assert "1 session of a time without prices" in capsys.readouterr().err
    (files / "prices.csv").write_text(prices().replace("2026", "2024"))
    assert replay(files) == 2
    assert "from 2024-02-05 to 2024-02-07" in capsys.readouterr().err


def test_output_and_report_label_all_loads_as_estimates(
    files: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert replay(files) == 0
    for text in (capsys.readouterr().out, (files / "page.html").read_text()):
        assert "All loads are estimates" in text
        assert "what happened" not in text


@pytest.mark.heavy
def test_no_cost_saving_is_reported_if_a_quarter_of_the_input_rows_are_unusable(files, capsys):
    assert replay(files) == 0
    for text in (" ".join(capsys.readouterr().out.split()), (files / "page.html").read_text()):
        assert "Read 4 rows with 66 kWh, and left out 1 with 11 kWh." in text
        assert "No saving is shown, because 25% of the rows" in text
        assert "--column end=NAME" in text
        assert "You gain" not in text

    assert replay(files, "--json") == 0
    document = json.loads(capsys.readouterr().out)
    assert document["left_out_wh"] == {"without an end": 11_000}
    assert "25% of the rows" in document["left_out_warning"]

    (files / "sessions.csv").write_text(SESSIONS.replace("NA", "05.02.2026 23:00"))
    assert replay(files, "--limit", "50kW") == 0
    assert "You gain" in capsys.readouterr().out


def test_overload_based_on_estimated_outlet_power_is_marked_as_uncertain(files, capsys):
    command = ["sessions", "replay", str(files / "sessions.csv"), "--limit", "11kW"]
    command += ["--prices", str(files / "prices.csv"), "-o", str(files / "page.html")]
    for more, is_estimate in (([], True), (["--power", "11kW"], False)):
        assert run_command([*command, *more]) == 0
        for text in (capsys.readouterr().out, (files / "page.html").read_text()):
            assert ("maybe above" in text.lower()) is is_estimate
            assert ("follow from estimated outlet powers" in text) is is_estimate


def test_charging_from_the_sites_surplus_generation_costs_nothing(files, capsys):
    assert replay(files, "--others=-40kW", "--json") == 0
    assert json.loads(capsys.readouterr().out)["ways"][0]["energy_cost"] == 0
