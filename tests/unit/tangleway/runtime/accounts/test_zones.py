"""The time zone in which a site's days begin."""

import pytest
from msgspec.structs import replace

from tangleway.runtime.accounts.zones import chosen_zone, machine_zone, with_chosen_utc, zone_named
from tests.support.town.shops import charger


@pytest.mark.parametrize(
    ("written", "chosen"), [("", ""), ("UTC", "Etc/UTC"), ("Europe/Oslo", "Europe/Oslo")]
)
def test_utc_written_in_the_settings_is_told_apart_from_utc_as_the_default(
    tmp_path, written, chosen
):
    (file := tmp_path / "site.toml").write_text(written and f'pricing.time_zone = "{written}"')
    settings = charger(pricing=replace(charger().pricing, time_zone=written or "UTC"))
    assert chosen_zone(with_chosen_utc(settings, file)) == chosen


@pytest.mark.parametrize(
    ("variable", "name"),
    [
        (":Asia/Tokyo", "Asia/Tokyo"),
        ("/usr/share/zoneinfo/Europe/Oslo", "Europe/Oslo"),
        ("Mars", ""),
    ],
)
def test_machine_zone_is_read_from_the_tz_variable(monkeypatch, variable, name):
    monkeypatch.setenv("TZ", variable)
    assert machine_zone() == name


def test_zone_is_looked_up_by_name_and_an_unknown_name_is_refused():
    assert (zone_named(""), str(zone_named("Asia/Tokyo"))) == (None, "Asia/Tokyo")
    with pytest.raises(ValueError, match="Mars"):
        zone_named("Mars")
