"""All energy is on a bill or recorded as unsold, and none is both."""

import pytest

from tangleway.cli.site.show import _outlet_row
from tests.ordinary.sites import one_driver
from tests.ordinary.sites.energy_judge import HALF_CENT_WH, unaccounted_wh
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import played_rightly, site
from tests.ordinary.sites.stage import Stage, play
from tests.visits.virtual_time import wait

pytestmark = pytest.mark.heavy


def test_energy_that_a_frozen_meter_reports_late_is_billed_or_recorded_as_unsold():
    """The car leaves before the bill has caught up."""
    troubles = [Trouble("frozen meter", 1, 0, 113)]
    stay = Stay(1, 0, leaves_s=395)
    record = played_rightly(
        site("alfen", stay, troubles=troubles, outlet_a=32, site_a=33, for_s=330)
    )
    assert record.unsold_wh[1] > 0, "the rest of the frozen time is on no bill"


def test_outlets_first_meter_values_are_counted_even_if_they_were_queued_offline():
    """Its first car ever comes and goes while the site is off, so all values arrive at once."""
    stay, restart = Stay(1, 0, leaves_s=100), Trouble("site restart", 1, 15, 100, variant=True)
    habits = ("microocpp", "no limits")
    record = play(site("ocpp201", stay, troubles=[restart], site_a=32, for_s=60, habits=habits))
    assert record.traces[1].energy_wh(115) > 150
    assert abs(unaccounted_wh(record, 1)) < HALF_CENT_WH + 2


@pytest.mark.parametrize(
    ("stays", "trouble"),
    [
        ([Stay(1, 0, leaves_s=150)], Trouble("reboot", 1, 115, 90)),
        (
            [Stay(1, 0, leaves_s=130), Stay(1, 160, leaves_s=260)],
            Trouble("frozen meter", 1, 60, 400),
        ),
    ],
    ids=["power cut", "frozen until both cars have left"],
)
def test_energy_that_no_message_of_a_sale_reports_is_listed_from_the_register(
    stays, trouble, monkeypatch
):
    """No further car comes, whose transaction would begin with that register."""
    monkeypatch.setattr(Stage, "_try_outlets", lambda _: wait(120))
    habits = ("no power values",)
    plan = site("ocpp201", *stays, troubles=[trouble], outlet_a=32, site_a=33, habits=habits)
    plan.sample_s = 60
    assert abs(unaccounted_wh(play(plan), 1)) < 50 + HALF_CENT_WH


def test_wallbox_that_refuses_all_commands_after_a_restart_shows_unknown_power():
    async def steps(stage):
        await stage.start_charge()
        stage.site.beside(stage.trouble("limits refused", 200))
        await stage.trouble("site restart", 20)
        await wait(60)

        [outlet] = (await stage._show()).outlets
        assert stage.power_w > 10_000
        assert outlet.is_power_unknown
        assert "?" in _outlet_row(outlet, now_us=0)

        await wait(240)
        assert not (await stage._show()).outlets[0].is_power_unknown

    one_driver.play(steps, "own")
