"""Remedies for closures, members and settings work at a real site, and harm no other customer."""

import datetime as dt
import re
import socket

import pytest

from tangleway.runtime import local_broker
from tests.integration.support.alert_phone import alert_phone
from tests.remedies.advice import REASON, printed
from tests.support.owners.busy_site import busy_site
from tests.support.owners.judge import harms, harms_so_far
from tests.support.owners.terminal import COMMAND_POLL_S
from tests.support.processes.servers import free_port

BADGE = "9F00C1D2"


async def alert_with(site, kind, words=""):
    """Wait for the alert of a kind that has some words, and return its text."""

    async def look():
        return [each for each in (await site.alerts()).get(kind, ()) if words in each]

    texts = await site.until(look, every_s=COMMAND_POLL_S)
    assert texts, await site.alerts()
    return texts[0]


async def standings(site):
    gates = [await site.ask(f"gate show --seller {each}") for each in ("parking", "toll")]
    return [each["standing"] for each in gates]


async def reopen_outlet(site):
    await site.do("site close 3 --reason cleaning")
    await site.do(printed(await alert_with(site, "site-closed", "cleaning")) + REASON)


async def end_fire_drill_beside_damaged_toll_gate(site):
    await site.do("gate close --seller toll --reason 'bent boom'")
    await site.do("gate open all --seller parking --reason drill")
    await site.do(printed(await alert_with(site, "barriers-held-open")) + REASON)
    assert await standings(site) == ["open", "closed"]
    assert await site.shows(site.later, "This site is closed", "toll")

    await site.do("gate close --seller parking --reason flood")
    await site.do(printed(await alert_with(site, "site-closed", "bent boom")) + REASON)
    assert await standings(site) == ["closed", "open"]
    await site.do(printed(await alert_with(site, "site-closed", "flood")) + REASON)


async def correct_members_row(site):
    site.edit(r"\Z", f"Flat 8,{BADGE},,much\n", "members.csv")
    await site.until_alert("members-invalid")
    assert "much" in await site.do("site show")

    site.edit("much", "100", "members.csv")
    assert await harms_so_far(site) == []
    before_wh = site.meter_wh("CP2", 1)
    await site.at("CP2", "plug 1")
    await site.at("CP2", f"tap 1 {BADGE}")
    assert await site.draws("CP2", 1)
    await site.at("CP2", "unplug 1")
    site.first_wh["member"] -= site.meter_wh("CP2", 1) - before_wh  # The judge adds up members.


async def holiday_prices(site, day):
    return await site.do(f"gate prices --seller parking --at '{day} 12:00' --stay '1 h'")


@pytest.mark.slow
@pytest.mark.cures(
    "wiring-unknown",
    "holidays-unused",
    "notify-fails",
    "broker-offline",
    "agent-silent",
    "site-closed",
    "barriers-held-open",
    "members-invalid",
    in_process=False,
)
async def test_corrected_settings_and_staff_commands_undo_only_what_each_alert_names(tmp_path):
    holiday = dt.datetime.now(dt.UTC).date() + dt.timedelta(days=30)
    port = free_port()

    with alert_phone() as (address, posts), socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = f"http://127.0.0.1:{closed.getsockname()[1]}/topic"

        async def make_mistakes(site):
            site.edit("^opens_on_fault.*\n", "")
            site.edit("^bays = 5", "bays = 5\npricing.holidays = [2020-12-25]")
            site.edit("^# notify = .*", f'notify = "{nowhere}"\nnotify_after_s = 1')
            site.append(f'[broker]\nurl = "mqtt://home:wrong@127.0.0.1:{port}"')

        async with (
            local_broker(port, login=("home", "right")),
            busy_site(tmp_path, make_mistakes) as site,
        ):
            for kind in ("wiring-unknown", "holidays-unused", "notify-fails"):
                await site.until_alert(kind)
            assert "broker.url" in await alert_with(site, "broker-offline", "refuses the password")

            async def sellers_advice():
                return re.search("ALERT broker: .*", await site.do("site show"))

            assert "broker.url" in (await site.until(sellers_advice, every_s=COMMAND_POLL_S))[0]
            assert "36.00" in await holiday_prices(site, holiday)

            site.edit(r"^\[car_park.exit\]", "[car_park.exit]\nopens_on_fault = true")
            rate = '{ days = ["holiday"], elements = [{ kind = "flat", price = "3" }] }'
            site.edit("2020-12-25]", f"{holiday}]\npricing.rates = [{rate}]")
            site.edit(nowhere, address)
            site.edit("home:wrong", "home:right")
            await site.stop()
            assert printed(await alert_with(site, "agent-silent")) == "site run"
            await site.start()

            assert "3.00" in await holiday_prices(site, holiday)
            assert await site.until(lambda: "closed" in "".join(posts))
            assert "damaged cable" not in "".join(posts)
            assert await harms_so_far(site) == []

            await reopen_outlet(site)
            await end_fire_drill_beside_damaged_toll_gate(site)
            await correct_members_row(site)
            # Until the drill's last pulse has ended, the parked car could leave without paying.
            assert await site.until(lambda: not site.lanes["exit"]._is_open)
            assert await harms(site) == []
