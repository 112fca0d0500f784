"""Records the backup of a running site, with one ended charge and two open ones.

Run `python -m tests.released.open_backups FILE` in a release's source. A prepaid card pays at
outlet 1, and a member charges at outlet 2. The backup's keys are only for tests, and protect
nothing.
"""

import json
import os
import sys
import tempfile
from pathlib import Path

from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.sites import as_json
from tests.support.processes.forked_process import template

ENERGY_WH = 25
"""Each open charge has at least this energy, so that a part of it is already paid."""


def open_charges(owner):
    """Return the energy of each open charge so far, by its receipt. [Wh]"""
    return {each["receipt"]: each["energy_wh"] for each in owner.ask("site show")["outlets"]}


def backed_up(folder):
    """Return the facts that tests compare, and each file of the backup as text."""
    os.environ["XDG_STATE_HOME"] = str(folder / "state")
    with owner_in(folder) as owner:
        owner.create()
        owner.start()
        facts = {"sales": owner.charge(), "card": owner.card}
        owner.until_outlet("1", "free")
        owner.begin_long_charge("1")
        owner.do("site plug 2")
        owner.do("site tap 2")
        owner.until_charged("2")
        wait_for(lambda: min(open_charges(owner).values()) >= ENERGY_WH, "energy in both cars")

        facts["before"] = open_charges(owner)
        owner.do("backup . -o ../backup")
        facts["after"] = open_charges(owner)

    files = sorted(each for each in (folder / "backup").rglob("*") if each.is_file())
    return {"facts": facts} | {
        str(each.relative_to(folder)): as_json(each, folder)
        for each in files
        if not each.name.endswith("-journal")  # SQLite has finished with it.
    }


if __name__ == "__main__":
    try:
        with tempfile.TemporaryDirectory() as temporary:
            lines = [json.dumps(each) for each in backed_up(Path(temporary)).items()]
    finally:
        template().close()
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
