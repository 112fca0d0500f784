"""What owners do at a running site, each with the page of the manual that describes it.

A procedure gets a `busy_site`. One that only edits the file returns `RESTART`: the doctor, a stop
and a start then follow, once for all procedures of its round.
"""

import asyncio
import re
import shutil
import ssl
import subprocess
import time
from collections.abc import Callable
from typing import NamedTuple

from aiohttp import web

from tangleway.runtime import read_sessions
from tests.integration.support.certificates import make_certificate
from tests.integration.support.whole_site import released_sources
from tests.released.releases import LAST_RELEASE
from tests.support.kiosk.stripe_checkout import GOOD_CARD, checkout
from tests.support.owners.busy_site import CARD, KWH, MEMBER, TOLL
from tests.support.owners.judge import ROUNDING
from tests.support.owners.terminal import COMMAND_POLL_S
from tests.support.processes import forked_process
from tests.support.processes.forked_process import COMMAND
from tests.support.processes.servers import four_ports, free_port

RESTART = "restart"
TIME_TARIFF = r'\[\{ kind = "time".*\]'
FLAT_TARIFF = '[{ kind = "flat", price = "5" }]'
LINKED_BADGE = "9F00C1D2"
PLACE_CHANGED = "operator has removed or changed this place"


class Procedure(NamedTuple):
    carry_out: Callable
    page: str
    """Empty if the manual does not describe it."""
    prepare: Callable | None


PROCEDURES = {}


def procedure(page, prepare=None):
    def register(function):
        PROCEDURES[function.__name__] = Procedure(function, page, prepare)
        return function

    return register


def outlet(name, station, connector):
    options = f'options = {{ station = "{station}", connector = {connector} }}'
    return f'    {{ name = "{name}", power_w_max = "22 kW", driver = "ocpp16", {options} }},\n'


async def while_stopped(site, line, **options):
    await site.stop()
    output = await site.do(line, **options)
    await site.start()
    return output


async def serve(site, application):
    """Return the address of a web server that runs as long as the test."""
    runner = web.AppRunner(application)
    await runner.setup()
    site.stack.push_async_callback(runner.cleanup)
    port = free_port()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    return f"http://127.0.0.1:{port}"


# Edits that touch no name.


@procedure("charging/site-file.md")
async def restart(site):
    await site.stop()
    assert "still has charges at outlets 1, 2 and 1 parked car" in site.said
    # The stop has collected the parking time so far.
    assert len(await site.export()) > len(site.past_sales)
    await site.start()


@procedure("charging/prices.md")
async def price(site):
    site.edit('price = "9.0"', 'price = "12"')
    site.expected.kwh *= 12 / 9
    return RESTART


@procedure("parking/tariffs.md")
async def parking_price(site):
    site.edit('price = "36.0"', 'price = "144"')
    return RESTART


@procedure("parking/tariffs.md")
async def parking_tariff_shape(site):
    site.edit(TIME_TARIFF, FLAT_TARIFF)
    return RESTART


async def _with_flat_fee(site):
    site.edit(TIME_TARIFF, FLAT_TARIFF)


@procedure("charging/site-file.md", _with_flat_fee)
async def restart_with_flat_fee(site):
    """A restart cuts a stay in two, and its flat fee must be paid only once."""
    site.expected.parking_bill = 5
    return RESTART


@procedure("parking/tariffs.md")
async def toll_price(site):
    site.edit('car = "2.5"', 'car = "3"')
    site.expected.toll = 3
    return RESTART


@procedure("charging/prices.md")
async def idle_fee(site):
    fee = '{ kind = "parking_time", price = "6", from_s = "15 min" }'
    site.edit(r'(kind = "energy".*?\})', rf"\1, {fee}")
    return RESTART


@procedure("charging/prices.md")
async def night_rate(site):
    site.edit("^# hours.*", "hours = [{ from_hour = 0, until_hour = 24, percent = 50 }]")
    site.expected.kwh /= 2
    return RESTART


@procedure("operating/accounting.md")
async def vat(site):
    site.edit('percentage = "19"', 'percentage = "7"')
    site.edit('^address = "1 Example.*', 'address = "2 Other Road"')
    return RESTART


@procedure("charging/power.md")
async def lower_supply(site):
    site.edit('site_power_w = "[^"]*"', 'site_power_w = "18 kW"')
    return RESTART


@procedure("visitors/kiosk.md")
async def kiosk_look(site):
    site.edit("^# language.*", 'name = "Mill"\ncolour = "#005aa0"\nlanguage = "en"')
    return RESTART


@procedure("operating/accounting.md")
async def time_zone(site):
    site.edit("Europe/Berlin", "Europe/Lisbon")
    site.expected.past_sales_change = True  # The page says that their dates move.
    return RESTART


async def _refused_edit(site, old, new):
    site.edit(old, new)
    assert "Not ready" in await site.do("doctor", exit_code=6)
    site.edit(new, old)


@procedure("charging/site-file.md")
async def currency(site):
    await _refused_edit(site, '"EUR"', '"CHF"')


@procedure("charging/site-file.md")
async def typo(site):
    await _refused_edit(site, "site_power_w", "site_powr_w")


@procedure("charging/ocpp.md")
async def add_station(site):
    site.edit(r"^outlets = \[\n", lambda found: found[0] + outlet("5", "CP3", 1))
    site.connect("CP3")
    return RESTART


async def _without_car_park(site):
    site.drop_tables("car_park")
    site.expected.unavailable.add("entry")


@procedure("parking/car-parks.md", _without_car_park)
async def add_car_park(site):
    tariff = '[{ kind = "time", price = "2.00", whole_stay = true }]'
    site.append(
        f"[car_park]\nbays = 20\npricing.published = true\npricing.tariff.elements = {tariff}"
    )
    site.expected.unavailable.remove("entry")
    return RESTART


@procedure("")
async def fewer_bays(site):
    site.edit("^bays = 5", "bays = 1")
    site.expected.unavailable.add("entry")
    return RESTART


@procedure("charging/building-meter.md")
async def add_meter(site):
    async def answer(_):
        connectors = (each for one in site.stations.values() for each in one.connectors.values())
        cars_w = sum(each.outlet.power_w for each in connectors)
        return web.json_response(dict.fromkeys("abc", cars_w / 3 + 300 + time.monotonic() % 7))

    application = web.Application()
    application.router.add_get("/", answer)
    site.append(
        f'[meter]\ndriver = "http"\noptions.url = "{await serve(site, application)}/"\n'
        'options.phase_paths = ["a", "b", "c"]\nsilent_w = "4.2 kW"'
    )
    return RESTART


# Edits of names and places.


async def _displace_charges(site, *stickers):
    """Apply an edit that ends both charges, and check what the owner and the cars get."""
    findings = await site.apply_edits()
    for name in "12":
        assert re.search(f"outlet {name} .* the next start ends its charge", findings)
    for name in stickers:
        assert f"the sticker of outlet {name} " in findings
    site.expected.ended |= {"visitor", "member"}
    site.expected.reason = PLACE_CHANGED
    site.expected.alerts.add("sales-displaced")
    assert "1, 2" in (await site.until_alert("sales-displaced"))[0]


@procedure("charging/site-file.md")
async def rename_outlets(site):
    site.edit(r'name = "([124])"', r'name = "A\1"')
    site.closed_outlet = "A4"
    await _displace_charges(site, "1", "2", "4")


@procedure("charging/site-file.md")
async def swap_outlets(site):
    """The stickers of one station were the wrong way round, so the owner corrects the file."""
    site.edit(r'"CP1", connector = ([12])', lambda one: f'"CP1", connector = {3 - int(one[1])}')
    await _displace_charges(site, "1", "2")


@procedure("charging/site-file.md")
async def remove_outlets(site):
    site.edit(r'^.*"CP1".*\n', "")
    await _displace_charges(site, "1", "2")


@procedure("charging/site-file.md")
async def remove_all_outlets(site):
    site.edit(r"^outlets = \[\n(?:.+\n)*?\]\n", "")
    site.drop_tables("pricing")
    site.drop_tables("drivers")
    site.edit("^site_(power_w|voltage_v|phases) .*\n", "")
    assert "the next start ends charges at outlets 1, 2" in await site.apply_edits()
    site.expected.ended |= {"visitor", "member"}
    site.expected.reason = PLACE_CHANGED
    site.expected.unavailable |= {"3", "4"}
    site.expected.alerts.add("sales-displaced")
    await site.until_alert("sales-displaced")


@procedure("charging/site-file.md")
async def rename_station(site):
    site.edit('"CP1"', '"North"')
    site.configure("CP1", name="North")
    assert "charge" not in await site.apply_edits()


@procedure("charging/site-file.md")
async def replace_station(site):
    """The station breaks down during the charges, and a car at the new one has not paid."""
    await site.at("CP1", "power off")
    site.station_tasks["CP1"].cancel()
    site.edit('"CP1"', '"CP9"')
    site.connect("CP9")
    await site.at("CP9", "plug 1")
    before_wh = site.meter_wh("CP9", 1)
    await site.apply_edits()
    assert await site.shows(site.visitor, "Charge again"), site.visitor
    site.expected.ended |= {"visitor", "member"}
    site.expected.reason = PLACE_CHANGED
    site.expected.alerts.add("sales-displaced")

    assert await site.shows(await site.phone(), "Charge for up to", "1")
    assert site.meter_wh("CP9", 1) == before_wh


@procedure("charging/site-file.md")
async def rename_site(site):
    site.edit('^name = "mill"', 'name = "old-mill"')
    assert "sticker" not in await site.apply_edits()


@procedure("charging/site-file.md")
async def name_car_park(site):
    site.edit(r"^\[car_park\]", '[car_park]\nname = "garage"')
    return RESTART


@procedure("charging/site-file.md")
async def remove_car_park(site):
    site.drop_tables("car_park")
    findings = await site.apply_edits()
    assert "the next start ends 1 parked car" in findings
    assert "the stickers of the car park mill-parking no longer work" in findings
    await _expect_removed_car_park(site)


@procedure("")
async def remove_car_park_after_crash(site):
    """The car park has had no time to collect its bill."""
    await site.crash()
    site.drop_tables("car_park")
    await site.start()
    await _expect_removed_car_park(site)


async def _expect_removed_car_park(site):
    site.expected.ended.add("parker")
    site.expected.parking_reason = "ask the staff to open the exit"
    site.expected.unavailable.add("entry")
    site.expected.alerts.add("sales-displaced")
    assert "open the exit by hand" in " ".join(await site.until_alert("sales-displaced"))


@procedure("charging/site-file.md")
async def remove_toll_gate(site):
    site.drop_tables("toll_gate")
    site.expected.unavailable.add("toll")
    return RESTART


@procedure("charging/ocpp.md")
async def release_station(site):
    assert (await site.attempt("site release CP1")).returncode, "it has open sales"


async def _move_page(site, page):
    old = site.page
    site.edit(old, page)
    assert f"all stickers lead to the old address {old}" in await site.apply_edits()
    site.page = page
    site.stickers = {key: each.replace(old, page) for key, each in site.stickers.items()}
    # Drivers scan the new sticker, and enter the codes of their cards.
    site.visitor.url = site.visitor.url.replace(old, page)


@procedure("visitors/kiosk.md")
async def kiosk_address(site):
    await _move_page(site, f"http://localhost:{free_port()}")


@procedure("visitors/kiosk.md")
async def kiosk_https(site):
    """A proxy on the same machine ends TLS, and passes the requests on."""
    certificate, key = make_certificate(site.root)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate, key)
    site.trusts.load_verify_locations(certificate)
    kiosk_port, port = free_port(), free_port()

    async def copy(reader, writer):
        try:
            while data := await reader.read(65_536):
                writer.write(data)
        except ConnectionError:
            pass
        finally:
            writer.close()

    async def forward(reader, writer):
        answers, requests = await asyncio.open_connection("127.0.0.1", kiosk_port)
        await asyncio.gather(copy(reader, requests), copy(answers, writer))

    proxy = await asyncio.start_server(forward, "127.0.0.1", port, ssl=context)
    site.stack.callback(proxy.close)
    site.edit(r"^\[kiosk\].*", f'[kiosk]\nlisten = "127.0.0.1:{kiosk_port}"')
    await _move_page(site, f"https://127.0.0.1:{port}")


# Stations, doctors, keys and folders.


@procedure("operating/keys.md")
async def station_password(site):
    await site.do("key password stations.new")
    (site.folder / "stations.new").replace(site.folder / "stations.password")
    for each in site.stations:
        site.configure(each)
    return RESTART


@procedure("operating/hardening.md")
async def station_tls(site):
    certificate, _ = make_certificate(site.folder)
    files = 'certificate = "certificate.pem"\ncertificate_key = "key.pem"'
    site.edit('listen = "ws:', f'{files}\nlisten = "wss:')
    site.ocpp = site.ocpp.replace("ws:", "wss:")
    for each in site.stations:
        site.configure(each, trusts=str(certificate))
    await site.apply_edits()
    assert await site.until(lambda: all(each.link.is_up for each in site.stations.values()))
    make_certificate(site.folder)  # The renewal needs no restart.
    for each in site.stations:
        site.configure(each, trusts=str(certificate))


@procedure("operating/hardening.md")
async def doctor_charger(site):
    assert "stop it first" in await site.do("doctor charger", exit_code=3)
    output = await while_stopped(site, "doctor charger")
    assert "Not checked: outlet 1, 2, 4." in output
    assert re.search(r"3 \(ocpp16\)\n +ok +connection", output)


@procedure("charging/ocpp.md")
async def add_and_check_station(site):
    site.edit(r"^outlets = \[\n", lambda found: found[0] + outlet("5", "CP3", 1))
    site.edit('site_power_w = "[^"]*"', 'site_power_w = "66 kW"')
    site.connect("CP3")
    await site.at("CP3", "plug 1")
    before_wh = site.meter_wh("CP3", 1)
    assert "Not checked: outlet 1, 2, 4." in await while_stopped(site, "doctor charger")
    assert site.meter_wh("CP3", 1) > before_wh
    await site.at("CP3", "unplug 1")


@procedure("parking/gates.md")
async def doctor_gate(site):
    """Each barrier is down and opens once; the installer has no car."""
    for lane in site.lanes:
        await site.do(f"doctor gate {lane}", typed="y\ny\ny\ny\ns\n")


@procedure("parking/gates.md")
async def doctor_gate_beside_paid_driver(site):
    """The parked driver pays on foot, so the installer's car at the exit would take the opening."""
    assert await site.shows(site.parker, "I am at the exit")
    await site.parker.tap()
    assert await site.shows(site.parker, "You have paid")
    site.paid_exit_s = time.monotonic()
    output = await site.do("doctor gate exit", typed="y\n" * 9)
    assert "a driver has paid at mill-parking" in output
    assert "[y/n/s]" not in output


@procedure("operating/keys.md")
async def seller_keys(site):
    await site.stop()
    for options in ("", "--car-park"):
        assert "open sales" in (await site.attempt(f"key site site.toml {options}")).stderr
    await site.start()


@procedure("operating/keys.md")
async def treasury_key(site):
    await site.do("key treasury data")


@procedure("operating/keys.md")
async def move_ledger(site):
    await site.stop()
    said = await site.do("ledger move data --to data-2")
    assert "charges at outlets 1, 2 and 1 parked car" in said

    await site.start()
    site.expected.ended |= {"visitor", "member"}
    site.expected.are_ended_free = True
    site.expected.reason = "Nothing was paid .*replace its payment system"


@procedure("operating/service.md")
async def move_folder(site):
    await site.stop()
    (site.root / "lib").mkdir()
    site.folder = site.folder.rename(site.root / "lib" / "other-name")
    await site.start()


@procedure("operating/backups.md")
async def backup(site):
    await site.do(f"backup . -o {site.root / 'copy'}")


async def _restore(site):
    site.folder = site.root / "new-machine"
    line = f"restore backup --to {site.folder}"
    if (await site.attempt(line, cwd=site.root)).returncode:
        await site.do(f"{line} --older", cwd=site.root)


@procedure("operating/backups.md")
async def restore(site):
    await site.do(f"backup . -o {site.root / 'backup'}")
    assert await site.draws("CP1", 1)
    await site.stop()
    shutil.rmtree(site.folder)
    await _restore(site)
    await site.start()
    site.expected.is_restored = True
    site.expected.alerts.add("cars-to-check")


@procedure("operating/network.md")
async def join_network(site):
    await site.do(f"ledger new street --currency EUR --port {four_ports()}", cwd=site.root)
    node = forked_process.start(
        [COMMAND, "ledger", "run", "street"], cwd=site.root, stdout=subprocess.DEVNULL
    )
    site.stack.callback(node.wait)
    site.stack.callback(node.terminate)
    await site.stop()
    await site.do("site join . ../street/invitation.toml")
    await site.start()


# Commands and files of a running site.


@procedure("charging/staff.md")
async def refund(site):
    await site.do("site refund 1 --reason trial")
    site.expected.refunded = TOLL
    site.expected.past_sales_change = True


@procedure("charging/staff.md")
async def close_outlet(site):
    await site.do("site close 2 --reason damaged")


@procedure("charging/staff.md")
async def reset_station(site):
    await site.do("site reset CP1 --reason hangs")
    assert await site.until(lambda: not site.stations["CP1"].link.is_up)


@procedure("parking/car-parks.md")
async def close_car_park(site):
    await site.do("gate close --seller parking --reason works")
    site.expected.unavailable.add("entry")


@procedure("visitors/members.md")
async def add_member(site):
    site.edit(r"\Z", "Flat 8,9F00C1D2,,\n", "members.csv")


@procedure("visitors/members.md")
async def rename_member(site):
    site.edit(MEMBER, f"{MEMBER}a", "members.csv")


@procedure("visitors/members.md")
async def remove_member(site):
    site.edit(rf"^{MEMBER}.*\n", "", "members.csv")


@procedure("visitors/kiosk.md")
async def lost_card(site):
    """The parked driver has lost the card, and gets its money on a new one."""
    new = await site.ask("kiosk card 1")
    await site.do(f"kiosk block {site.parker.number} --reason lost")
    await site.do(f"kiosk join {site.parker.number} {new['number']}")
    await site.do(f"kiosk pay-out {new['number']} 1")
    site.parker.code, site.parker.number = new["code"], new["number"]


@procedure("visitors/kiosk.md")
async def return_card(site):
    for phone in (site.parker, site.visitor):
        assert (await site.attempt(f"kiosk close {phone.number}")).returncode, "it is in use"


@procedure("visitors/members.md")
async def erase_member(site):
    erase = f"kiosk erase '{MEMBER}'"
    assert "delete those rows first" in (await site.attempt(erase)).stderr
    await remove_member(site)
    assert "stop the site" in (await site.attempt(erase)).stderr
    await site.stop()
    assert "has an open sale" in (await site.attempt(erase)).stderr
    await site.start()

    assert await site.draws("CP1", 2)
    await site.at("CP1", "unplug 2")
    site.expected.ended.add("member")

    async def has_receipt():
        return any(each["number"] and each["service"] == "charge" for each in await site.export())

    assert await site.until(has_receipt, every_s=COMMAND_POLL_S), await site.export()
    await site.stop()
    await site.do(erase)
    files = (each for each in site.folder.rglob("*") if each.is_file())
    assert [each.name for each in files if MEMBER.encode() in each.read_bytes()] == ["issued.db"]
    await site.start()


@procedure("operating/closing.md")
async def close_for_good(site):
    """Staff end what customers have left open. The site then opens again, for the judge."""
    for name in "123":
        await site.do(f"site close {name} --reason closing")
    for seller in ("parking", "toll"):
        await site.do(f"gate close --seller {seller} --reason closing")
    for name in "12":
        await site.do(f"site stop {name} --reason closing")
    site.expected.ended |= {"visitor", "member"}
    site.expected.reason = "Charge again"
    site.expected.unavailable |= {"3", "entry", "toll"}
    await site.stop()
    assert "it still has 1 parked car:" in site.said
    await site.start()


async def _with_stripe(site):
    site.stripe = await site.stack.enter_async_context(checkout(time.time))
    settings = site.stripe.settings(site.folder).items()
    keys = "".join(f'\n{key} = "{value}"' for key, value in settings)
    site.edit(r"^\[kiosk\].*", f"[kiosk]{keys}")


@procedure("operating/keys.md", _with_stripe)
async def stripe_key(site):
    """A payment that the old key has authorised is captured with the new one."""
    phone = await site.phone()
    before_wh = site.meter_wh("CP2", 1)
    await site.at("CP2", "plug 1")
    assert await site.shows(phone, "Pay by card", "3")
    await phone.tap(button="bank")
    link = re.search(f'href="({site.stripe.address}[^"]+)"', phone.html)
    assert link, phone
    await phone.load(link[1])
    await phone.tap(number=GOOD_CARD)
    assert await site.draws("CP2", 1, wh=60), phone

    site.stripe.settings(site.folder, "rk_live_new")
    site.stripe.keys = {"rk_live_new"}
    await site.apply_edits()
    assert await site.draws("CP2", 1)
    await site.at("CP2", "unplug 1")
    assert await site.until(lambda: site.stripe.latest.kept)
    cost = (site.meter_wh("CP2", 1) - before_wh) / 1000 * KWH
    assert abs(site.stripe.latest.kept / 100 - cost) <= ROUNDING
    site.expected.paid_by_others = site.stripe.latest.kept / 100


# Versions.


async def _with_last_release(site):
    """Create the site again, this time with the last release, which also runs it."""
    site.released = site.environment | {
        "PYTHONPATH": str(released_sources(LAST_RELEASE, site.root / "sources"))
    }
    site.today, site.environment = site.environment, site.released
    shutil.rmtree(site.folder)
    await site.create()


def _saved_charges(site):
    """Return the charges that have a reading in the journal, which lags behind the meters."""
    return [each for each in read_sessions(site.folder / "data/journal.db") if each.quantity]


async def _link_badge(site):
    """Link a badge to a new prepaid card at outlet 3, and return the phone of its owner."""
    phone = await site.phone()
    await phone.load(f"{site.page}/card/{phone.code}")
    await phone.tap()
    assert await site.shows(phone, "Link a card or car", "3"), phone
    await phone.tap(action="/link", limit="100")
    await site.at("CP2", f"tap 1 {LINKED_BADGE}")
    assert await site.shows(phone, "Was that yours"), phone
    assert "It is linked" in await phone.tap(), phone
    return phone


async def _begin_linked_charge(site):
    """Start a charge at outlet 3 with the linked badge, and return the meter before it."""
    before_wh = site.meter_wh("CP2", 1)
    await site.at("CP2", "plug 1")
    await site.at("CP2", f"tap 1 {LINKED_BADGE}")
    assert await site.draws("CP2", 1), "the linked badge starts no charge"
    return before_wh


async def _spent(site, phone):
    """Wait until a prepaid card has no open sale, and return what it has paid. [euros]"""

    async def idle_card():
        cards = (await site.ask("kiosk cards")).get("cards", ())
        return next((it for it in cards if it["number"] == phone.number and not it["held"]), None)

    card = await site.until(idle_card, every_s=COMMAND_POLL_S)
    assert card, "the card's money stays reserved"
    return CARD - card["balance"] / 1e6


async def _end_linked_charge(site, before_wh):
    """Unplug at outlet 3, and check that the linked card has paid for this energy, too."""
    await site.at("CP2", "unplug 1")
    cost = (site.meter_wh("CP2", 1) - before_wh) / 1000 * KWH
    spent = await _spent(site, site.badge_owner)
    assert abs(spent - site.expected.paid_by_others - cost) <= ROUNDING, (spent, cost)
    site.expected.paid_by_others = spent


@procedure("operating/upgrade.md", _with_last_release)
async def upgrade(site):
    """A linked badge pays for a charge that runs during the upgrade, and for a later one."""
    site.badge_owner = await _link_badge(site)
    before_wh = await _begin_linked_charge(site)
    assert await site.until(lambda: len(_saved_charges(site)) == 3)
    site.environment = site.today
    await site.do(f"backup . -o {site.root / 'backup'}")
    site.backed_up_s = time.monotonic()
    site.linked_cost_in_backup = (site.meter_wh("CP2", 1) - before_wh) / 1000 * KWH
    await site.stop()
    await site.start()

    assert await site.draws("CP2", 1), "the linked badge's charge does not continue"
    await _end_linked_charge(site, before_wh)
    await _end_linked_charge(site, await _begin_linked_charge(site))


@procedure("operating/upgrade.md", _with_last_release)
async def roll_back(site):
    """Open sales are billed up to the backup, the link still pays, and later sales are missing."""
    await upgrade(site)
    assert await site.draws("CP1", 1)
    await site.stop()
    site.folder.rename(site.root / "renamed")
    free_s = time.monotonic() - site.backed_up_s
    await site.do("restore backup", cwd=site.root)
    site.environment = site.released
    await site.start()
    site.entered_s = tuple(each + free_s for each in site.entered_s)
    site.expected.is_restored = True
    site.expected.alerts.add("cars-to-check")

    site.expected.paid_by_others = await _spent(site, site.badge_owner)
    assert 0 < site.expected.paid_by_others <= site.linked_cost_in_backup + ROUNDING
    await _end_linked_charge(site, await _begin_linked_charge(site))
