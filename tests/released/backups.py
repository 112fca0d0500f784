"""Records the backup of a site with its own ledger and a kiosk, after one charge.

Copy this file into a release's source, and run `python -m tests.released.backups FILE` there. The
backup's keys are only for tests, and protect nothing.
"""

import asyncio
import json
import sys
import tempfile
from pathlib import Path

from tests.released.stored import written
from tests.support.processes.forked_process import template
from tests.support.processes.owners_business import START_KIOSK, START_SITE, new_shop

ROOT = "/home/owner"
"""Takes the place of the temporary folder in all paths."""

HOME = str(Path.home())


def backed_up(folder):
    """Return the facts that tests compare, and each file of the backup as text."""
    with new_shop(folder / "mill") as shop:
        shop.start(START_SITE)
        shop.add_kiosk()
        shop.start(START_KIOSK)
        code = shop.new_card(20)
        asyncio.run(shop.charge(code))
        shop.stop()
        for command in (START_SITE, START_KIOSK):  # They pack the bills that have their receipts.
            shop.start(command)
        facts = {"code": code, "ports": shop.ports}
        facts["cards"] = shop.ask("tangleway kiosk cards kiosk.toml")
        shop.do("tangleway backup site.toml kiosk.toml -o ../backup")

    files = sorted(each for each in (folder / "backup").rglob("*") if each.is_file())
    return {"facts": facts} | {
        str(each.relative_to(folder)): written(each).replace(str(folder), ROOT).replace(HOME, ROOT)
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
