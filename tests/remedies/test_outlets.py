"""An owner follows the alerts about outlets at a real site, while other customers charge."""

import re

import pytest

from tests.integration.support.certificates import make_certificate
from tests.support.owners.busy_site import busy_site
from tests.support.owners.judge import harms, harms_so_far
from tests.support.owners.terminal import COMMAND_POLL_S

REASON = "--reason 'the alert says so'"


async def prepare(site):
    """Let stations use TLS, with a certificate that is about to expire."""
    site.certificate, _ = make_certificate(site.folder, days=3, age_days=87)
    files = 'certificate = "certificate.pem"\ncertificate_key = "key.pem"'
    site.edit('listen = "ws:', f'{files}\nlisten = "wss:')
    site.ocpp = site.ocpp.replace("ws:", "wss:")
    connect = site.connect
    site.connect = lambda name: connect(name, trusts=str(site.certificate))


def command_in(text):
    return re.search(r"tangleway site \w+ \w+", text)[0]


async def until_ended(site, kind):
    async def has_ended():
        return kind not in await site.alerts()

    assert await site.until(has_ended, every_s=COMMAND_POLL_S), await site.alerts()


async def renew_certificate(site):
    (alert,) = await site.until_alert("certificate-expires")
    assert alert.endswith("renew it")

    make_certificate(site.folder)
    await until_ended(site, "certificate-expires")
    for name in site.stations:
        site.configure(name, trusts=str(site.certificate))  # They trust only the new one.
    link = site.stations["CP2"].link
    link.cut()
    assert await site.until(lambda: not link.is_up)
    link.restore()
    assert await site.until(lambda: link.is_up)


async def reset_station(site):
    """The fault is one of the firmware, which ends when the station restarts."""
    station = site.stations["CP2"]

    def reset_and_recover(reason, reset=station.reset):
        station.repair(1)
        return reset(reason)

    station.reset = reset_and_recover
    station.break_down(1, "InternalError")
    await site.until_alert("outlet-fault")

    await site.do(f"tangleway site reset 3 {REASON}")
    await until_ended(site, "outlet-fault")


async def reopen_outlet(site):
    await site.do("site close 3 --reason 'snow'")

    async def find_alert():
        return [each for each in (await site.alerts()).get("site-closed", ()) if "snow" in each]

    (alert,) = await site.until(find_alert, every_s=COMMAND_POLL_S)
    await site.do(f"{command_in(alert)} {REASON}")


async def resume_after_ground_faults(site):
    """The cable stays in, so the judge's later customer shows that it gets power again."""
    station = site.stations["CP2"]
    await site.at("CP2", "plug 1")
    station.break_down(1, "GroundFailure")
    await site.until_alert("outlet-fault")
    station.repair(1)
    await until_ended(site, "outlet-fault")
    station.break_down(1, "GroundFailure")
    await site.until_alert("electrical-fault")
    station.repair(1)
    (alert,) = await site.until_alert("electrical-fault")

    await site.do(f"{command_in(alert)} {REASON}")
    await until_ended(site, "electrical-fault")


@pytest.mark.cures(
    "certificate-expires", "outlet-fault", "site-closed", "electrical-fault", in_process=False
)
async def test_remedies_for_outlets_work_and_harm_no_other_customer(tmp_path):
    async with busy_site(tmp_path, prepare) as site:
        for remedy in (renew_certificate, reset_station, reopen_outlet, resume_after_ground_faults):
            await remedy(site)
            assert await harms_so_far(site) == [], remedy.__name__
        assert await harms(site) == []
