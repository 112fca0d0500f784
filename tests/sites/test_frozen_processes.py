"""Whichever process of a site is frozen, all views that still run show the same alert."""

import json
import os
import re
import signal
import zipfile
from contextlib import contextmanager
from urllib.request import urlopen

import pytest

from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.whole_site import owner_in, wait_for
from tests.sites.gate_site import PARTS, create
from tests.support.processes.servers import free_port

pytestmark = pytest.mark.timeout(900)

FROZEN = "process-frozen"
SENTENCE = "it is frozen"


@contextmanager
def running_site(folder, services):
    """Yield the owner of a site whose first seller serves metrics."""
    with alert_phone() as (address, notifications), owner_in(folder) as owner:
        create(owner, services)
        owner.posts = notifications
        owner.first = PARTS[services[0]]
        owner.metrics = f"127.0.0.1:{free_port()}"
        owner.edit(r"^# notify = .*", f'notify = "{address}"\nnotify_after_s = 1')
        metrics = f'\\g<0>\nprometheus = "{owner.metrics}"'
        owner.edit("^notify_after_s = 1" if "charge" in services else r"^\[toll_gate\]", metrics)
        owner.start()
        yield owner


@contextmanager
def frozen(owner, part):
    process = int(re.findall(rf"{part} runs.*process (\d+)", owner.said)[-1])
    os.kill(process, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(process, signal.SIGCONT)


def kinds_in_status(owner):
    done = owner.attempt("status . --check --json")
    kinds = [each["kind"] for each in json.loads(done.stdout)["alerts"]]
    assert bool(done.returncode) == bool(kinds)
    return kinds


def in_metrics(owner):
    with urlopen(f"http://{owner.metrics}/metrics") as answer:
        return f'kind="{FROZEN}"' in answer.read().decode()


def in_site_show(owner):
    done = owner.attempt("site show")
    return SENTENCE in done.stdout + done.stderr


def in_diagnostics(owner):
    file = owner.folder.parent / "diagnostics.zip"
    file.unlink(missing_ok=True)
    owner.do(f"site diagnostics -o {file}")
    with zipfile.ZipFile(file) as archive:
        return any(f"[{FROZEN}]".encode() in archive.read(each) for each in archive.namelist())


def posted(owner, start=""):
    lines = [line for post in owner.posts for line in post.splitlines()[1:]]  # After the title.
    return [each for each in lines if SENTENCE in each and each.startswith(start)]


def freeze(owner, part):
    views = [in_site_show, in_diagnostics, *([] if part == owner.first else [in_metrics])]
    owner.posts.clear()
    with frozen(owner, part):
        wait_for(lambda: posted(owner), f"a notification about the {part}")
        wait_for(lambda: kinds_in_status(owner) == [FROZEN], f"one alert about the {part}")
        for view in views:
            wait_for(lambda view=view: view(owner), f"the {part} {view.__name__}")
        assert len(posted(owner)) == 1

    wait_for(lambda: posted(owner, "Ended"), f"the end of the alert about the {part}")
    wait_for(lambda: not kinds_in_status(owner), f"no alert after the {part}'s return")
    wait_for(lambda: not any(view(owner) for view in views), "no alert in the other views")


@pytest.mark.alerts("process-frozen", in_process=False)
@pytest.mark.parametrize(
    ("services", "parts"),
    [
        (["toll"], ["kiosk"]),
        pytest.param(["toll"], ["toll_gate", "node"], marks=pytest.mark.slow),
        pytest.param(
            ["charge", "park", "toll"],
            ["kiosk", "car_park", "toll_gate", "charger", "node"],
            marks=pytest.mark.slow,
        ),
    ],
    ids=["toll gate's kiosk", "toll gate", "all services"],
)
def test_all_views_show_a_frozen_process_and_then_its_return(tmp_path, services, parts):
    with running_site(tmp_path, services) as owner:
        for part in parts:
            freeze(owner, part)


@pytest.mark.alerts("runner-frozen", in_process=False)
@pytest.mark.parametrize("service", ["toll", pytest.param("charge", marks=pytest.mark.slow)])
def test_first_seller_reports_that_the_main_process_is_frozen(tmp_path, service):
    sentence = "main process is frozen"
    with running_site(tmp_path, [service]) as owner:
        owner.process.send_signal(signal.SIGSTOP)
        try:
            wait_for(lambda: "runner-frozen" in kinds_in_status(owner), "the alert")
            assert sentence in owner.attempt("site show").stdout
            if service == "charge":
                wait_for(lambda: sentence in "".join(owner.posts), "the notification")
        finally:
            owner.process.send_signal(signal.SIGCONT)
        wait_for(lambda: not kinds_in_status(owner), "no alert")


def test_kiosks_alert_reaches_a_site_without_outlets_and_does_not_end_when_it_stops(tmp_path):
    with running_site(tmp_path, ["toll"]) as owner:
        (owner.folder / "members.csv").write_text("name,badge,monthly_limit\nAnna,04A2,much\n")
        owner.do("gate close --reason roadworks")
        wait_for(lambda: "members: " in (sent := "".join(owner.posts)) and "closed" in sent, "both")

        assert "members-invalid" in kinds_in_status(owner)
        assert "ALERT members: " in owner.do("site show")
        assert "toll gate site" not in "".join(owner.posts)
        owner.restart()
        wait_for(lambda: len(kinds_in_status(owner)) == 2, "both alerts again")
        owner.stop()

        assert "Ended" not in "".join(owner.posts)
        assert sum("members: " in each for each in owner.posts) == 1
