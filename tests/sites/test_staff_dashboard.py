"""A dashboard that is opened late agrees with the commands, and its keys end a site's troubles."""

import asyncio
import re

from tangleway.dashboard.drawing.bar import clock
from tests.integration.support.whole_site import owner_in, wait_for
from tests.parking.staffed_gates import confirm, sees
from tests.sites.gate_site import passes
from tests.sites.troubled_site import CARS, cause_troubles, dashboard_of
from tests.support.patience import until


def alerts_in(status):
    return sorted((each["subject"], each["about"]) for each in status["alerts"])


def test_dashboard_matches_the_cli_output_and_its_keys_help_drivers(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with owner_in(tmp_path) as owner:
        cause_troubles(owner)
        troubles = [("mill-parking", "side")]
        wait_for(lambda: alerts_in(owner.ask("status")) == troubles, "the alert")
        shown = owner.ask("gate show --seller parking")
        status = owner.do("status")
        assert f"bays      17 free, {CARS} taken, 0 out of service" in status
        earned = re.search(r"earned +today (.+ in 1 sale)", status)[1]

        async def work(app):
            async with app.run_test(size=(80, 24)) as pilot:
                await compare(pilot, shown, earned=earned)
                alerts = app.viewer.shown.shown_alerts
                await until(
                    lambda: (
                        sorted((it.subject, it.about) for it in alerts() if not it.is_warning)
                        == troubles
                    )
                )
                assert not any(each.has_stopped for each in app.viewer.shown.reports.values())
                await help_drivers(pilot)

        asyncio.run(work(dashboard_of(owner)))

        wait_for(lambda: passes(owner, "exit"), "the waiting car's exit")
        after = owner.ask("gate show --seller parking")
        assert len(after["inside"]) == CARS - 2
        # No camera has shown which cars staff have let out, and one car is still inside.
        assert {each["text"].partition(":")[0] for each in after["to_check"]} == {
            "staff have let a car out"
        }
        assert [each["credited"] for each in owner.ask("gate show --seller toll")["paid"]] == [
            2_500_000
        ]


async def compare(pilot, shown, *, earned):
    app = pilot.app
    most = max(cars for _, cars in shown["occupancy"])
    await sees(
        app,
        f"Today {earned}",
        f"{len(shown['inside'])} cars inside 17 of 20 bays free",
        f"occupancy today, at most {most} cars",
        "exit ready car waits",
        "side FAULT",
        "price now: car 2.50 €",
        "1 paid crossing today",
    )
    assert most == CARS
    await pilot.press("0")
    await sees(app, *(f"{it['bay']} {clock(it['since_us'])[:5]}" for it in shown["inside"]))
    await pilot.press("7")
    await sees(app, "open exit (no phone)", "open main (no phone)")


async def help_drivers(pilot):
    app = pilot.app
    await pilot.press("0", *["down"] * 4, "l")  # Past the barriers and the line to check.
    await sees(app, "Open the exit for the car of")
    await confirm(pilot)
    await sees(app, f"{CARS - 1} cars inside")

    await pilot.press("g")
    await sees(app, "as gone?")
    await confirm(pilot)

    await pilot.press("0", "down", "b")
    await sees(app, "Refund receipt 1?")
    await pilot.press("enter")
    await confirm(pilot)
    await sees(app, "refunded")
