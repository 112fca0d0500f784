"""Records what a charger, `site run` and a town store about the alerts that they have sent.

Copy this file into a release's source, and run `python -m tests.released.notifications FILE` there.
The site has a station that never connects, and a wrong row in its kiosk's list of members. A gate,
a car and `watch` have the same file as a town.
"""

import json
import signal
import sqlite3
import sys
import tempfile
from contextlib import chdir, closing
from pathlib import Path

from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.town_owners import TownOwners
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes.forked_process import template

MEMBERS = "name,badge,group,monthly limit\nAl,04A1B2C3,,x\n"

GATE = "toll --name bridge --price 0.25 --location 48.1,11.5 --join street/invitation.toml &"

ALERT_EVENTS = "SELECT at_us, code, target, text, reason FROM site_event WHERE kind = 'alert'"


def stored_by_a_site(folder):
    with alert_phone() as (address, notifications), owner_in(folder) as owner:
        owner.create()
        owner.edit("^emulated = true", f'notify = "{address}"\nnotify_after_s = 1')
        (owner.folder / "members.csv").write_text(MEMBERS)
        owner.start()
        wait_for(lambda: all(it in str(notifications) for it in ("CP1", "members")), "two alerts")
        owner.stop()
    (runner,) = folder.rglob("alerts.json")
    for journal in folder.rglob("*.db"):
        with closing(sqlite3.connect(journal)) as file:
            if file.execute("SELECT 1 FROM sqlite_master WHERE name = 'site_event'").fetchone():
                events = file.execute(ALERT_EVENTS).fetchall()
    return {"charger": events, "kiosk": runner.read_text()}


def stored_by_a_town(folder):
    """Return the SQL of the file of a town whose toll gate has been killed."""

    def is_gate_known():
        files = (each for each in Path("street").iterdir() if each.is_file())
        return any(b"bridge" in each.read_bytes() for each in files)

    town = TownOwners()
    with alert_phone() as (address, notifications), chdir(folder):
        try:
            town.type("ledger new street")
            town.type(f"ledger run street --notify {address} --notify-after 1 &")
            town.type(GATE)
            wait_for(is_gate_known, "the gate")
            town.stop("bridge", number=signal.SIGKILL)
            wait_for(lambda: "is silent" in str(notifications), "a notification")
            wait_for(Path("street/town.posts").exists, "its record")
        finally:
            town.stop()
    with closing(sqlite3.connect(folder / "street/town.posts")) as file:
        return {"town": "\n".join(file.iterdump())}


if __name__ == "__main__":
    try:
        with tempfile.TemporaryDirectory() as temporary:
            cases = stored_by_a_site(Path(temporary)) | stored_by_a_town(Path(temporary))
    finally:
        template().close()
    text = "".join(json.dumps(each) + "\n" for each in cases.items())
    Path(sys.argv[1]).write_text(text.replace(temporary, "/home/owner"), "utf-8")
