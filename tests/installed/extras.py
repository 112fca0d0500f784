"""Installs the wheel with every extra, without the lock file, and lets each extra do its job once.

Run `python -m tests.installed.extras WHEEL` in the development environment. That environment only
plays the outside world: the wallbox, the visitor's phone and the database server. The product runs
from the new one, in a temporary folder, with the libraries that pip chooses today.
"""

import asyncio
import csv
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import tomllib
from contextlib import chdir
from pathlib import Path
from types import SimpleNamespace

from tangleway.runtime import SystemClock
from tests.installed.readme import ROOT, install, run, running
from tests.notifications.receivers import mail_server
from tests.support.kiosk.visitor_phone import phone_of
from tests.support.modbus.device import SocketBox
from tests.support.modbus.vendor_boxes import HeidelbergEnergyControl
from tests.support.osm_files import way, write_osm
from tests.support.patience import PATIENCE_S, until
from tests.support.processes.postgres_server import PostgresServer, store_of
from tests.support.processes.servers import free_port
from tests.support.records.signed_values import genuine_value

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]

OUTLET = (
    'outlets = [{{ name = "1", power_w_max = "11 kW", driver = "modbus",'
    ' options = {{ map = "heidelberg", address = "{address}", phases = 3 }} }}]\n'
)


def run_python(code):
    return run(shlex.join(["python", "-c", code]))


def new_modbus_site(page, address):
    run(f"tangleway site new mill --emulated --yes --price 9 --address {page}")
    file = Path("mill/site.toml")
    outlet = OUTLET.format(address=address)
    text = re.sub(r"^outlets = \[.*?^]\n", outlet, file.read_text(), flags=re.MULTILINE | re.DOTALL)
    text = re.sub(r"^\[drivers\.ocpp16].*?\n\n", "", text, flags=re.MULTILINE | re.DOTALL)
    file.write_text(text.replace("emulated = true", "emulated = false"))


async def charge_by_phone(page, box):
    card = await asyncio.to_thread(run, "cd mill && tangleway kiosk card 50 --json")
    box.outlet.plug_in(11_040)
    async with phone_of(SimpleNamespace(address=page, origin=page)) as phone:
        await phone.load("/at/mill/1")
        await phone.until('name="code"')
        await phone.tap(code=json.loads(card)["code"])

        async def has_energy():
            return re.search(r"0\.0*[1-9]\d* kWh", await phone.load())

        await until(has_energy, "a charge")
        await phone.tap(do="stop")
        await phone.until("Receipt")


async def sell_at_a_modbus_wallbox():
    page = f"http://127.0.0.1:{free_port()}"
    box = SocketBox(HeidelbergEnergyControl(SystemClock()))
    await box.start()
    new_modbus_site(page, box.address)
    site = await asyncio.create_subprocess_exec(
        "tangleway", "site", "run", "mill", stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
    )
    try:
        await asyncio.wait_for(site.stdout.readuntil(b"is open"), PATIENCE_S)
        await charge_by_phone(page, box)
    finally:
        if site.returncode is None:
            site.terminate()
        await site.communicate()
        await box.stop()
    (sale,) = csv.DictReader(run("tangleway sessions export mill").splitlines())
    assert float(sale["EUR"]) > 0


def sell_by_phone():
    asyncio.run(sell_at_a_modbus_wallbox())


def validate_with_compiled_engines():
    run("python -m ledger_core.engines.compiled_code")
    run_python("from ledger_core.engines.kernels import open_kernels; open_kernels()")


def read_a_map():
    write_osm(Path("town.osm"), way(11, 12, name="Mill Lane"))
    code = "import tangleway as tw; print(tw.streets('town.osm')['road'][0]['name'])"
    assert run_python(code) == "Mill Lane\n"


def check_a_signed_meter_value():
    value = genuine_value()
    fields = {"format": value.format, "data": value.data, "public_key": value.public_key}
    code = (
        "from tangleway.negotiation import SignedValue\n"
        "from tangleway.records import check_signed_value\n"
        f"print(check_signed_value(SignedValue(**{fields!r})))"
    )
    assert run_python(code) == "genuine\n"


def send_a_notification_by_mail():
    with mail_server() as (address, mails):
        run_python(
            "from tangleway.supervision.delivery import send_test_notification\n"
            f"assert not send_test_notification({address!r}, 'mill')"
        )
    assert [each["Subject"] for each in mails] == ["mill: test"]


def keep_a_ledger_on_postgresql():
    """Also create a town on three machines, whose certificates need the extra's other library."""
    hosts = " ".join(f"--host 127.0.0.{number}" for number in (1, 2, 3))
    run(f"tangleway ledger new three {hosts} --validator a --validator b --validator c")
    run(f"tangleway ledger new street --port {free_port()}")
    debian = ":".join(map(str, Path("/usr/lib/postgresql").glob("*/bin")))
    programs = Path(shutil.which("postgres") or shutil.which("postgres", path=debian))
    with PostgresServer(programs.resolve().parent) as server:
        (file,) = Path("street").rglob("node.toml")
        file.write_text(f"store = {json.dumps(store_of(server))}\n{file.read_text()}")
        with running(f"tangleway node --config {file}", '"ready"'):
            pass


def run_the_driver_suite():
    run("tangleway example serial_charger --to my-charger")
    run("cd my-charger && pytest -q --driver serial_charger:SerialCharger --driver-rig rig:Rig")


JOBS = {
    "modbus": sell_by_phone,
    "kiosk": sell_by_phone,
    "fast": validate_with_compiled_engines,
    "maps": read_a_map,
    "notify": send_a_notification_by_mail,
    "ocmf": check_a_signed_meter_value,
    "postgres": keep_a_ledger_on_postgresql,
    "suite": run_the_driver_suite,
}


def main(wheel):
    extras = [name for name, libraries in PROJECT["optional-dependencies"].items() if libraries]
    assert set(extras) == JOBS.keys(), "each extra needs a job"
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        install(wheel, folder, uv=None, extras=f"[{','.join(extras)}]")
        for job in dict.fromkeys(JOBS.values()):
            job()
    os.write(1, f"each extra has done its job: {', '.join(extras)}\n".encode())


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
