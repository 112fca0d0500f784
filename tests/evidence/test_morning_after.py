"""A site sells with a secret of each kind; its evidence has the troubles, and no secret."""

import json
import zipfile

import pytest

from tangleway.cli.watching.past_alerts import log_past_alerts
from tangleway.dashboard.model.logbook import Logbook
from tangleway.runtime import SystemClock
from tests.integration.support.alert_phone import alert_phone
from tests.integration.support.whole_site import owner_in, wait_for

pytestmark = pytest.mark.timeout(600)

BOX = """
import logging, pathlib
from charger_agent import ChargerReading, SimpleCharger

class Box(SimpleCharger):
    def read(self):
        if pathlib.Path("broken").exists():
            url = f"http://box.invalid/state?k={self.options['ticket']}"
            raise ValueError(f"bad answer from {url} for {self.options['ticket']}")
        return ChargerReading(has_car=False, power_w=0, energy_wh=7)

    def set_current(self, amperes):
        logging.info("the box gets %s A with %s", amperes, self.options["ticket"])
        logging.getLogger(__name__).debug("a detail")
"""

PLANTED = {
    "an own driver's token": "q7Zr4k9TwB2m",
    "the stations' password": "correct-horse-battery",
    "the topic of notifications": "topic-8f31c07a",
    "a member's name": "Ottoline",
    "the name in an unusable row": "Zebedee",
    "a member's badge": "04C7D9E1",
    "an unknown badge": "DEADBE77",
    "a plate": "B-XY 4711",
}


@pytest.fixture(scope="module")
def night(tmp_path_factory):
    """The owner of a site that has sold, had troubles, written `running.zip`, and stopped."""
    with alert_phone() as (phone, _), owner_in(tmp_path_factory.mktemp("night")) as owner:
        owner.create()
        plant_secrets(owner, phone)
        owner.start()

        owner.begin_long_charge("1")
        owner.do("site plug 2")
        owner.do(f"site tap 2 {PLANTED['an unknown badge']}")
        owner.do("site tap 2 " + PLANTED["a member's badge"])
        (owner.folder / "broken").touch()
        owner.do(f"gate open entry --reason '{PLANTED['a plate']} is stuck'")
        owner.until_charged("2")
        wait_for(lambda: "site limit" in json.dumps(owner.ask("site show 1")["events"]), "slowness")
        wait_for(lambda: "bad answer" in owner.do("site messages alerts"), "the alert")
        owner.do(f"site stop 2 --reason 'asked by {PLANTED['a plate']}'")
        owner.do(f"site close 3 --reason '{PLANTED['a plate']} has hit it'")
        owner.do(f"gate close --reason '{PLANTED['a plate']} blocks the ramp'")
        owner.do("site diagnostics -o running.zip")

        assert owner.stop() == 0
        owner.printed = owner.do("site diagnostics -o stopped.zip")
        yield owner


def plant_secrets(owner, phone):
    token, password, topic, name, other, badge, *_ = PLANTED.values()
    (owner.folder / "box.py").write_text(BOX)
    (owner.folder / "members.csv").write_text(f"name,badge\n{name} Quarles,{badge}\n{other},\n")
    box = f'name = "3", power_w_max = "11 kW", driver = "box:Box", options.ticket = "{token}"'
    owner.edit(r"^\]", f"    {{ {box} }},\n]")
    owner.edit("^# password_file = .*", f'password = "{password}"')
    owner.edit("^# notify = .*", f'notify = "{phone}/{topic}"')
    owner.edit('^site_power_w = "22 kW"', 'site_power_w = "14 kW"')
    owner.edit(r"^# (\[car_park\]|bays = |pricing\.)", r"\1")


def texts_in(file):
    with zipfile.ZipFile(file) as archive:
        return {name: archive.read(name).decode() for name in archive.namelist()}


def test_diagnostics_zip_and_device_traces_contain_no_keys_or_other_secrets(night):
    data = night.folder / "data"
    keys = [each.read_text().strip() for each in data.rglob("*.key")]
    secrets = {**PLANTED, "a card's code": night.card} | {key: key for key in keys}
    texts = {str(each): each.read_text() for each in data.rglob("current.jsonl")}
    for name in ("running.zip", "stopped.zip"):
        texts |= {f"{name}/{part}": it for part, it in texts_in(night.folder / name).items()}

    assert len(keys) >= 3
    assert '"Authorize",{"idTag":"***"}' in texts["stopped.zip/traces/mill/station-CP1.txt"]
    assert [
        (kind, name)
        for kind, secret in secrets.items()
        for name, text in texts.items()
        if secret.lower() in text.lower()
    ] == []


def test_diagnostics_file_contains_timeline_traces_status_settings_and_versions(night):
    texts = texts_in(night.folder / "stopped.zip")

    assert all(name in night.printed for name in texts)
    assert "outlet 1: charging:" in texts["timeline.txt"]
    assert "site limit shared by 2 cars" in texts["timeline.txt"]
    assert "outlet 3] error" in texts["timeline.txt"]
    assert "pulse_open(" in texts["traces/mill-parking/barrier-entry.txt"]
    assert "mill: not running" in texts["status.txt"]
    running = texts_in(night.folder / "running.zip")["status.txt"]
    assert "outlet 1 (CP1, connector 1)" in running
    assert "bays: 20, free: 19, cars inside: 1" in running
    assert json.loads(texts["settings.json"])["outlets"][2]["options"] == {"ticket": "***"}
    assert texts["versions.txt"].startswith("tangleway ")


def test_device_traces_of_a_stopped_site_can_be_shown_for_a_time_range(night):
    frames = night.do("site messages 1 --since 1h")

    assert "connected with ocpp1.6" in frames
    assert "BootNotification" in frames
    assert night.do("site messages CP1 --until 1h") == ""
    assert night.do("site messages 3 --since 1h").count("status(): read() of box:Box failed") <= 1
    assert "bad answer from http://box.invalid/state?k=*** for ***" in night.do("site messages 3")
    assert "choose " in night.attempt("site messages CP9").stderr


def test_log_lines_carry_only_the_outlet_that_they_concern(night):
    log = (night.folder / "data/logs/charger.log").read_text()
    lines = [json.loads(each) for each in log.splitlines() if each.startswith("{")]
    by_event = {each.get("text", each["event"]): each for each in lines}

    assert by_event["the box gets 0 A with ***"]["outlet"] == "3"
    assert "a detail" not in by_event
    assert "outlet" not in by_event["the station is connected"]


def test_dashboard_opened_later_shows_past_alerts(night):
    log = Logbook()

    log_past_alerts(log, [night.folder], now_us=SystemClock().now_us())

    assert [each.who for each in log.lines if "bad answer" in each.text][:1] == ["mill"]


def test_traces_are_not_backed_up(night, tmp_path):
    night.do(f"backup . -o {tmp_path / 'backup'}")

    assert list(tmp_path.rglob("journal.db"))
    assert not list(tmp_path.rglob("traces"))


def test_diagnostics_file_is_written_even_if_the_settings_are_invalid(night):
    file = night.folder / "site.toml"
    settings = file.read_text()
    file.write_text(settings + "\n[broken\n")
    try:
        printed = night.do("site diagnostics -o broken.zip")
    finally:
        file.write_text(settings)

    text = "".join(texts_in(night.folder / "broken.zip").values())
    assert "Note: " in printed
    assert "BootNotification" in text
    assert [kind for kind, secret in PLANTED.items() if secret in text] == []
