"""`config`: the settings of each process, and the places of files."""

import json
from pathlib import Path

import pytest

from tangleway.cli.command import run_command
from tangleway.cli.processes import PROCESSES
from tests.support.project import ROOT

Output = pytest.CaptureFixture[str]

CHARGER = ROOT / "examples" / "ocpp16" / "charger.toml"


def test_settings_are_shown_with_their_origins(
    capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A line for each value, and where it comes from if that is asked for."""
    monkeypatch.setenv("TANGLEWAY_CLOCK_SPEED", "60")
    words = ["config", "show", "charger", "--config", str(CHARGER)]
    assert run_command([*words, "--origin"]) == 0
    lines = capsys.readouterr().out.splitlines()
    reported = {line.split(" = ")[0]: line.rpartition("# ")[2] for line in lines}
    assert reported["site_power_w"] == str(CHARGER)
    assert (reported["clock.speed"], reported["slice_amount"]) == (
        "TANGLEWAY_CLOCK_SPEED",
        "default",
    )
    assert run_command(words) == 0
    assert "\nledger.final_from = (none)\n" in capsys.readouterr().out
    assert run_command([*words, "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert (document["schema"], document["process"]) == ("tangleway.config/1", "charger")
    speed = {"key": "clock.speed", "value": 60.0, "origin": "TANGLEWAY_CLOCK_SPEED"}
    assert speed in document["settings"]


@pytest.mark.parametrize("process", PROCESSES)
def test_config_show_reports_a_missing_settings_file_by_name_for_every_kind_of_process(
    process: str, capsys: Output
) -> None:
    words = ["config", "show", process, "--config", "no-such-file.toml"]
    assert run_command(words) == 2
    assert "no-such-file.toml: this file does not exist" in capsys.readouterr().err


def test_config_path_follows_xdg_state_home(
    tmp_path: Path, capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert run_command(["config", "path"]) == 0
    assert f"runs      {tmp_path}/tangleway/runs  (does not exist yet)\n" in capsys.readouterr().out
    assert run_command(["config", "path", "--json"]) == 0
    document = json.loads(capsys.readouterr().out)
    assert document["places"]["runs"] == f"{tmp_path}/tangleway/runs"


def test_prices_are_also_shown_in_tokens_and_implausible_values_get_a_warning(
    tmp_path: Path, capsys: Output
) -> None:
    words = ["config", "show", "charger", "--config"]
    assert run_command([*words, str(CHARGER)]) == 0
    line = "pricing.tariff.elements[0].price = 400000  # 0.40 tokens/kWh"
    assert line in capsys.readouterr().out.splitlines()
    weak = tmp_path / "weak.toml"
    text = CHARGER.read_text("utf-8")
    weak.write_text(text.replace('site_power_w = "44 kW"', "site_power_w = 44"), "utf-8")
    assert run_command([*words, str(weak), "--json"]) == 0
    said = capsys.readouterr()
    prices = [
        each.get("text")
        for each in json.loads(said.out)["settings"]
        if each["key"].endswith(".price")
    ]
    assert prices == ["0.40 tokens/kWh"]
    assert said.err == (
        'tangleway: WARNING: site_power_w: 44 W is probably a mistake: write "44 kW", or 44_000\n'
    )
    weak.write_text(text.replace('price = "0.40"', "price = 3"), "utf-8")
    assert run_command([*words, str(weak)]) == 0
    assert 'write "3" in quotes for 3 tokens' in capsys.readouterr().err


def test_money_is_shown_in_a_currency_where_one_is_known(tmp_path: Path, capsys: Output) -> None:
    """What a token is worth stands in the settings of exports."""
    records = tmp_path / "records.toml"
    records.write_text(
        'country_code = "NL"\nparty_id = "TWY"\noperator = "Mill"\ncurrency = "EUR"\n'
        'token_price = "0.42"\n',
        "utf-8",
    )
    words = ["config", "show", "charger", "--config", str(CHARGER), "--records", str(records)]
    assert run_command(words) == 0
    line = "pricing.tariff.elements[0].price = 400000  # 0.40 tokens/kWh = 0.168 EUR/kWh"
    assert line in capsys.readouterr().out.splitlines()
