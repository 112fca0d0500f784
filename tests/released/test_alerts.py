"""Alerts keep their released fields, and a release's recording still shows its alerts."""

import re
from base64 import b64decode

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.released.alerts import reported
from tests.released.releases import recorded
from tests.support.processes.running_command import run_here

RELEASED = recorded("alerts")
"""Recorded by `alerts.py`."""

CHANGING = {"id", "at_us", "since_us", "text", "cause", "remedy", "reason"}
"""The fields with times, or with sentences for people."""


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
    (title, body), (old_title, _) = (it["notifications"][0].split("\n", 1) for it in (views, old))
    assert title == old_title
    assert "CP1" in body


@pytest.mark.parametrize("name", [name for name in RELEASED if name.startswith("recording")])
def test_released_recording_shows_its_alert(name, tmp_path):
    file = tmp_path / "site.rec"
    file.write_bytes(b64decode(RELEASED[name]))

    done = run_here("watch", "--replay", file)

    assert done.returncode == 0
    assert re.search(r"mill.*station 'CP1' is not connected", done.stdout)
