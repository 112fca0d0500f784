"""Records the folder of a site with a member, a refund, and two receipts "no. 1".

Run `python -m tests.released.sites FILE` with this file in a release's source. The folder's keys
are only for tests, and protect nothing.
"""

import json
import re
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

from tests.integration.support.whole_site import owner_in, wait_for
from tests.released.stored import put_back, written
from tests.support.processes.forked_process import template
from tests.support.processes.servers import free_port

ROOT = "/home/owner"
"""Takes the place of the temporary folder in all paths."""

PASSING = ("-journal", "-wal", "-shm", "lock", ".log", "clock", "reserve")
"""The endings of files that only matter while the site, or its machine, runs."""


def trade(owner):
    """Sell to a visitor, a member and twice to a car; the last sale gets no receipt."""
    owner.charge()
    owner.do("site plug 2")
    owner.do("site tap 2")
    owner.until_charged("2")
    owner.do("site unplug 2")
    member = owner.until_sales(2)[-1]["receipt"]
    wait_for(lambda: owner.sales()[-1]["number"], "the member's receipt")
    owner.do(f"site refund {member} 0.02 --reason test")
    wait_for(lambda: owner.sales()[-1]["number"] == "3", "the credit note")

    owner.do("ledger card data 50 -o car.toml")
    for outlet in "12":
        owner.do(f"site plug {outlet}")
        owner.do(f"buy mill --outlet {outlet} --energy '20 Wh' --yes --card car.toml")
        owner.do(f"site unplug {outlet}")
    wait_for(lambda: len([*owner.folder.glob("data/receipts/*.json")]) == 4, "all proofs")
    (owner.folder / "car.toml").unlink()


def as_json(file, folder):
    try:
        return written(file).replace(str(folder), ROOT)
    except UnicodeDecodeError:
        return {"hex": file.read_bytes().hex()}


def recorded_site(folder):
    """Return the facts that tests compare, and each file of the site as text."""
    with owner_in(folder) as owner:
        owner.create()
        owner.start()
        trade(owner)
        owner.stop()
        ids = [each["receipt"] for each in owner.sales() if each["kind"] == "sale"]
        shown = {each: owner.do(f"receipt show {each}").split("Proof")[0] for each in ids[:3]}
        facts = {"shown": shown, "sales": owner.sales(), "card": owner.card}
        facts["bills"] = owner.do("sessions export --by member")

    files = sorted(each for each in owner.folder.rglob("*") if each.is_file())
    return {"facts": facts} | {
        str(each.relative_to(owner.folder)): as_json(each, folder)
        for each in files
        if not each.name.endswith(PASSING) and "logs" not in each.parts
    }


def put_folders_back(record, folder, *, home, known_ports=()):
    """Restore a recording's files with free ports, and return its facts."""
    files = dict(map(json.loads, record.read_bytes().splitlines()))
    facts, ports = files.pop("facts"), defaultdict(free_port, known_ports)
    for name, content in files.items():
        file = folder / name
        put_back(content if isinstance(content, str) else "", file)
        if isinstance(content, dict):
            file.write_bytes(bytes.fromhex(content["hex"]))
        elif name.endswith((".toml", ".yml", "network.json")):
            text = content.replace(ROOT, str(home))
            file.write_text(re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda old: str(ports[old[0]]), text))
        file.chmod(0o600)
    return facts


if __name__ == "__main__":
    try:
        with tempfile.TemporaryDirectory() as temporary:
            lines = [json.dumps(each) for each in recorded_site(Path(temporary)).items()]
    finally:
        template().close()
    Path(sys.argv[1]).write_text("\n".join(lines) + "\n", "utf-8")
