"""Staff read that a card's link has expired, and are not told to list its badge as a member's."""

import msgspec

from charger_agent.staff import SiteEvent, SiteEventKind, SiteView, warnings_in
from tangleway.alerts.staff_link import REFUSAL_SHOWN_US, AskForReport, KioskReport
from tangleway.kiosk import desk_socket
from tangleway.runtime.links import ask_agent_async
from tests.visits.stage import visit
from tests.visits.virtual_time import wait

DAY_US = 86_400 * 10**6


async def report_after_tap(site, *, days):
    await site.charger()
    driver = await site.driver()
    await driver.enrolled_earlier()
    site.clock.offset_us += days * DAY_US
    await wait(600)
    await driver.plug()
    await wait(10)
    driver.tap()
    await wait(60)
    question = msgspec.json.encode(AskForReport(seller=site.name, since_us=0))
    answer = await ask_agent_async(desk_socket(site.kiosk), question, within_s=9)
    return msgspec.json.decode(answer, type=KioskReport)


@visit(usual=3)
async def test_rfid_card_linked_to_a_prepaid_card_still_starts_a_charge_after_300_days(site):
    report = await report_after_tap(site, days=300)

    assert report.purchases[-1].has_charged


@visit(usual=3)
async def test_expired_rfid_link_is_reported_with_advice_to_renew_it(site):
    report = await report_after_tap(site, days=366)
    refused, kind = report.purchases[-1], SiteEventKind.ATTEMPT
    event = SiteEvent(at_us=1, kind=kind, code=refused.code, outlet="1", text=refused.why)
    [warning] = warnings_in(SiteView(name=site.name, as_of_us=2, events=(event,)))

    assert not report.unknown_badges
    assert warning.cause == "outlet 1: the RFID link has expired"
    assert "renew the link" in warning.remedy
    assert not warnings_in(SiteView(name="", as_of_us=2 + REFUSAL_SHOWN_US, events=(event,)))
