"""On a full disk, a site's charges end, its parked cars leave, and no new sale begins.

Only the test's own process can see the disk, so this module runs as a program.
"""

import asyncio
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tangleway.runtime.disk_reserve import RESERVE_BYTES, RESERVE_FILE
from tests.integration.support.full_disk import fill, fill_roots_share, on_own_ext4
from tests.integration.support.whole_site import owner_in, wait_for
from tests.support.processes.forked_process import template
from tests.support.project import ROOT


def alerts(owner):
    return owner.attempt("status . --json").stdout


def fill_during_a_charge_and_a_stay(owner, disk, fill=fill):
    async def visit(phone):
        await phone.load("/at/mill-parking")
        await phone.until('name="code"')
        await phone.tap(code=owner.card)
        await phone.until('value="stop"')
        await asyncio.to_thread(wait_for, lambda: owner.ask("gate show")["inside"], "the entry")
        fill(disk)
        await asyncio.to_thread(wait_for, lambda: "disk-full" in alerts(owner), "the alert")
        fill(disk)  # It takes the first part of the reserves, too.
        await phone.load()
        await phone.tap(do="stop")
        await phone.until("You have left")
        assert 'name="code"' not in await phone.load("/at/mill/2")

    owner.begin_long_charge("1")
    owner.on_phone(visit)
    assert not owner.ask("gate show")["inside"]
    owner.do("site unplug 1")
    wait_for(lambda: not owner.ask("kiosk cards")["held"], "the end of both sales")


def run_on_small_disk(disk):
    os.environ["XDG_STATE_HOME"] = str(disk.parent / "state")
    with owner_in(disk.parent, name=f"{disk.name}/mill") as owner:
        owner.create()
        owner.edit(r"^# (\[car_park]|bays|pricing\.)", r"\1")
        owner.start()
        reserves = list(owner.folder.rglob(RESERVE_FILE))
        assert len(reserves) == 3

        fill_during_a_charge_and_a_stay(owner, disk)
        assert not re.search("bug|starts again|has died", owner.said), owner.said

        assert owner.stop() == 0
        fill(disk)
        owner.start()

        (disk / "other").unlink()
        wait_for(lambda: {it.stat().st_size for it in reserves} == {RESERVE_BYTES}, "the reserves")
        wait_for(lambda: "disk-full" not in alerts(owner), "the end of the alert")
        owner.card = owner.ask("kiosk card 50")["code"]
        owner.charge()


def run_on_disk_that_root_fills(disk):
    os.environ["XDG_STATE_HOME"] = str(disk.parent / "state")
    with owner_in(disk.parent, name=f"{disk.name}/mill") as owner:
        owner.create()
        owner.edit(r"^# (\[car_park]|bays|pricing\.)", r"\1")
        owner.start()

        fill_during_a_charge_and_a_stay(owner, disk, fill=fill_roots_share)
        assert not re.search("bug|starts again|has died", owner.said), owner.said
        reserves = list(owner.folder.rglob(RESERVE_FILE))
        assert min(it.stat().st_size for it in reserves) > RESERVE_BYTES / 2

        (disk / "other").unlink()
        wait_for(lambda: "disk-full" not in alerts(owner), "the end of the alert")
        owner.until_sales(2)
        owner.until_books_agree()


@pytest.mark.slow
def test_charge_ends_and_parked_car_leaves_after_root_has_filled_an_ext4_disk(tmp_path):
    on_own_ext4(tmp_path, "tests.integration.sites.test_sites_full_disk", "ext4")


def test_charge_ends_and_parked_car_leaves_on_a_full_disk(tmp_path):
    (disk := tmp_path / "disk").mkdir()
    mount = 'mount -t tmpfs -o size=128m tmpfs "$0" && exec "$@"'
    mounted = ["unshare", "-rm", "sh", "-c", mount, str(disk)]
    if not shutil.which("unshare") or subprocess.run([*mounted, "true"], check=False).returncode:
        pytest.skip("this machine lets no user mount a small disk: allow user namespaces")

    program = [sys.executable, "-m", "tests.integration.sites.test_sites_full_disk", str(disk)]
    done = subprocess.run(
        [*mounted, *program], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr


if __name__ == "__main__":
    try:
        run = run_on_disk_that_root_fills if sys.argv[2:] else run_on_small_disk
        run(Path(sys.argv[1]))
    finally:
        template().close()
