"""Alerts keep their released fields, and today's code and the last release show each other's."""

import json
import os
import re
import subprocess
import sys
from base64 import b64decode

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.integration.support.whole_site import owner_in, released_sources, wait_for
from tests.released.alerts import reported
from tests.released.releases import LAST_RELEASE, recorded
from tests.support.processes.running_command import run_here

RELEASED = recorded("alerts")
"""Recorded by `alerts.py`."""

CHANGING = {"id", "at_us", "since_us", "text", "cause", "remedy", "reason"}
"""The fields with times, or with sentences for people."""

CAR_PARK = """
[car_park]
bays = 2
pricing.published = true
pricing.tariff.elements = [{ kind = "time", price = "2.00", whole_stay = true }]
"""


def assert_fields_are_kept(alerts, released):
    for new, old in zip(alerts, released, strict=True):
        assert new.keys() >= old.keys()
        assert all(new[key] == old[key] for key in old.keys() - CHANGING), (new, old)


def fault_labels(lines):
    families = text_string_to_metric_families("\n".join(lines))
    samples = [sample for family in families for sample in family.samples]
    return [each.labels for each in samples if each.name == "tangleway_fault"]


def test_json_metrics_and_notifications_of_an_alert_keep_their_fields(tmp_path):
    views = reported(tmp_path)
    old = {view: RELEASED[f"{view} at a54fc366"] for view in views}

    assert_fields_are_kept(views["status"]["alerts"], old["status"]["alerts"])
    assert_fields_are_kept(views["site show"]["alerts"], old["site show"]["alerts"])
    assert_fields_are_kept(fault_labels(views["metrics"]), fault_labels(old["metrics"]))
    title, body = views["notifications"][0].split("\n", 1)
    assert title.startswith("mill: outlet 1, 2: station 'CP1' is not connected")
    assert "CP1" in body


@pytest.mark.parametrize("name", [name for name in RELEASED if name.startswith("recording")])
def test_released_recording_shows_its_alert(name, tmp_path):
    file = tmp_path / "site.rec"
    file.write_bytes(b64decode(RELEASED[name]))

    done = run_here("watch", "--replay", file)

    assert done.returncode == 0
    assert re.search(r"mill.*station 'CP1' is not connected", done.stdout)


@pytest.mark.parametrize(("site", "viewer"), [("", LAST_RELEASE), (LAST_RELEASE, "")])
def test_status_shows_the_alerts_of_the_other_versions_charger_car_park_and_kiosk(
    site, viewer, tmp_path
):
    """`status` has the dashboard's sources and rules. An empty release is today's code."""
    sources = released_sources(site or viewer, tmp_path / "sources")
    released = os.environ | {"PYTHONPATH": str(sources)}
    with owner_in(tmp_path) as owner:
        owner.sources = sources if site else None
        owner.create()
        owner.edit("^emulated = true", "")  # So its station never connects.
        owner.edit(r"\Z", CAR_PARK)
        (owner.folder / "members.csv").write_text(
            "name,badge,group,monthly limit\nAl,04A1B2C3,,x\n"
        )
        owner.start()
        owner.do("gate close --reason resurfacing")
        wait_for(lambda: len(owner.ask("site show")["alerts"]) == 3, "three alerts")

        done = subprocess.run(
            [sys.executable, "-m", "tangleway", "status", owner.folder, "--check", "--json"],
            cwd=sources if viewer else tmp_path,
            env=released if viewer else None,
            capture_output=True,
            check=False,
        )

    assert done.returncode == 6, done.stderr
    alerts = json.loads(done.stdout)["alerts"]
    kinds = {each["kind"] for each in alerts}
    assert kinds == {"outlet-offline", "members-invalid", "site-closed"}
    texts = {(each["subject"], each["about"]): each["text"] for each in alerts}
    assert "station 'CP1' is not connected" in texts["mill", "1, 2"]
    assert "monthly limit 'x'" in texts["mill", "members"]
    assert "resurfacing" in texts["mill-parking", "site"]
