"""The file of a healthy site, and edits of it. `{name}` stands for the port of a server or site."""

import re

from tests.integration.support.certificates import make_certificate
from tests.support.processes.servers import free_port

DEVICES = "mqtt://127.0.0.1:{open_broker}"
OUTLET = '{{ name = "{}", power_w_max = "11 kW", driver = "{}", options = {{ {} }} }},\n'
OCPP = "".join(OUTLET.format(n, "ocpp16", f'station = "CP1", connector = {n}') for n in (1, 2))
STATIONS = """[drivers.ocpp16]
listen = "ws://127.0.0.1:{stations}/ocpp"
password_file = "stations.password"
"""
SITE = f"""name = "mill"
currency = "EUR"
time_zone = "Europe/Berlin"
site_power_w = "22 kW"
site_phases = 3
emulated = false
outlets = [
{OCPP}]
{STATIONS}
[broker]
url = "mqtt://127.0.0.1:{{own_broker}}"
[pricing]
published = true
tariff.elements = [{{ kind = "energy", price = "0.49" }}]
follows_clock = true
[records]
operator = "Mill Ltd"
address = "1 Mill Lane, 80331 Munich"
taxes = [{{ name = "VAT", percentage = "19", account_number = "DE123456789" }}]
[kiosk]
address = "http://charge.example:{{web}}"
listen = "127.0.0.1:{{page}}"
up_to = "80"
"""
PARK = """[car_park]
bays = 10
pricing.published = true
pricing.tariff.elements = [{ kind = "time", price = "2.00", whole_stay = true }]
"""
MEMBERS = "name,badge\nFlat 1,04A1B2C3\nFlat 2,04A1B2C4\n"


def top(line):
    return [("emulated = false\n", f"emulated = false\n{line}\n")]


def end(text):
    return [('up_to = "80"\n', f'up_to = "80"\n{text}\n')]


def pricing(lines):
    return [("follows_clock = true", f"follows_clock = true\n{lines}")]


def outlets(driver, *options):
    rows = (OUTLET.format(n, driver, f"phases = 3, {each}") for n, each in enumerate(options, 1))
    return [(OCPP, "".join(rows)), (STATIONS, "")]


def wallboxes(driver, *options, broker=DEVICES):
    return outlets(driver, *(f'broker = "{broker}"{", " * bool(it)}{it}' for it in options))


def lane(table, options, driver="shelly"):
    return f'[{table}]\ndriver = "{driver}"\noptions = {{ broker = "{DEVICES}", {options} }}\n'


def park(entry, way_out, driver="shelly"):
    lanes = lane("car_park.entry", entry, driver) + lane("car_park.exit", way_out, driver)
    return end(f"{PARK}{lanes}opens_on_fault = false")


def tls(folder):
    files = f'certificate = "{folder}/certificate.pem"\ncertificate_key = "{folder}/key.pem"'
    return [("ws://", "wss://"), ("password_file", f"{files}\npassword_file")]


def write_site(folder, edits, *, members=MEMBERS, **ports):
    """Write a site; ports that are not given are free ones. Return all ports."""
    text = SITE
    for old, new in edits:
        assert old in text, old
        text = text.replace(old, new)
    for name in set(re.findall(r"\{(\w+)\}", text)):
        ports[name] = ports.get(name) or free_port()
        text = text.replace(f"{{{name}}}", str(ports[name]))

    folder.mkdir(exist_ok=True)
    (folder / "site.toml").write_text(text)
    (folder / "members.csv").write_text(members)
    (folder / "stations.password").write_text("0123456789abcdef0123\n")
    (folder / "stations.password").chmod(0o600)
    for name, days in (("expired", -2), ("expiring", 2), ("valid", 80)):
        if f'"{name}/' in text:
            (folder / name).mkdir()
            make_certificate(folder / name, days=days, age_days=88)
    return ports
