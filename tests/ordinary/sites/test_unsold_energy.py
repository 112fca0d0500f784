"""All energy is on a bill or recorded as unsold, and none is both."""

import pytest

from tangleway.cli.site.show import _outlet_row
from tests.ordinary.sites import one_driver
from tests.ordinary.sites.energy_judge import HALF_CENT_WH, unaccounted_wh
from tests.ordinary.sites.plan import Stay, Trouble
from tests.ordinary.sites.scripted import played_rightly, site
from tests.ordinary.sites.stage import Stage, play
from tests.support.shares import slow_after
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


def cut(kind, at_s=110, for_s=90):
    return Trouble(kind, 1, at_s, for_s)


LOSSES = {
    "power cut": ("ocpp201", [Stay(1, 0, leaves_s=150)], [cut("reboot", 115)], ()),
    "leaves in a restart": ("ocpp201", [Stay(1, 0, leaves_s=160)], [cut("site restart")], ()),
    "leaves in a restart, 1.6": ("ocpp16", [Stay(1, 0, leaves_s=160)], [cut("site restart")], ()),
    "reboot and lost messages": (
        "ocpp16",
        [Stay(1, 0, leaves_s=150)],
        [cut("messages lost"), cut("reboot", 160, 20)],
        (),
    ),
    "plugs in during a restart": ("ocpp201", [Stay(1, 0)], [cut("site restart", 12, 60)], ()),
    "frozen during a swap": (
        "ocpp16",
        [Stay(1, 0, leaves_s=130), Stay(1, 160, leaves_s=260)],
        [cut("frozen meter", 60, 160)],
        ("no power values",),
    ),
    "frozen until both have left": (
        "ocpp201",
        [Stay(1, 0, leaves_s=130), Stay(1, 160, leaves_s=260)],
        [cut("frozen meter", 60, 400)],
        ("no power values",),
    ),
}


@pytest.mark.parametrize("name", slow_after(3, LOSSES))
def test_energy_that_no_message_of_a_sale_reports_is_listed_from_the_register(name, monkeypatch):
    """No further car comes, whose transaction would begin with that register."""
    monkeypatch.setattr(Stage, "_try_outlets", lambda _: wait(120))
    driver, stays, troubles, habits = LOSSES[name]
    plan = site(driver, *stays, troubles=troubles, outlet_a=32, site_a=33, habits=habits)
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
