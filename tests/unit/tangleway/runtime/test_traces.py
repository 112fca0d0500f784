"""Traces keep a device's past on disk, within a limit and without secrets."""

import json
import random
import shutil
import uuid
from types import SimpleNamespace

import msgspec
import pytest

from charger_agent.drivers.ocpp.connection.frame_trace import masked_frames, trace_frame
from parking_agent.closures import closure_of
from parking_agent.operator_commands import SiteStanding
from tangleway.alerts.alert import alert_of, quoted_alerts
from tangleway.alerts.catalogue import KINDS
from tangleway.alerts.kinds.kiosk import MEMBERS_INVALID
from tangleway.runtime import DriverSilentError
from tangleway.runtime.clock import ManualClock
from tangleway.runtime.settings import AgentSettings
from tangleway.runtime.traces.alerts import AlertTracer
from tangleway.runtime.traces.driver_calls import CallTracer, TracedMethods
from tangleway.runtime.traces.files import CURRENT, TraceKind, entries_between, traced_devices
from tangleway.runtime.traces.recorder import TraceRecorder
from tests.support.patience import until

FAULT = '[2,"1","StatusNotification",{"status":"Faulted","vendorId":"clue"}]'


class Site:
    def __init__(self, folder, size_max=1_000_000, secrets=()):
        self.folder = folder
        self.clock = ManualClock(now_us=1_000_000)
        self.traces = TraceRecorder(self.clock, folder, size_max=size_max, secrets=secrets)

    async def receives(self, station, *frames):
        trace = self.traces.device(f"station {station}")
        trace.mask_frames = masked_frames
        for frame in frames:
            trace_frame(trace, TraceKind.RECEIVED, frame)
        await self.traces.write()

    def stored(self, device):
        folder = traced_devices(self.folder)[device]
        return [each.text for each in entries_between(folder, 0, 1 << 62)]

    def size(self, device):
        return sum(each.stat().st_size for each in traced_devices(self.folder)[device].iterdir())


def meter_frames(count, seed=1):
    """Values of three phases, as a station sends them, each with its answer."""
    chance = random.Random(seed)
    for number in range(count):
        name = str(uuid.UUID(int=chance.getrandbits(128)))
        values = [
            {
                "value": f"{chance.uniform(0, 240):.1f}",
                "context": "Sample.Periodic",
                "measurand": measurand,
                "phase": phase,
                "location": "Outlet",
            }
            for measurand in ("Voltage", "Current.Import", "Energy.Active.Import.Register")
            for phase in ("L1", "L2", "L3")
        ]
        sample = {"timestamp": f"2026-03-14T{number}Z", "sampledValue": values}
        yield json.dumps([2, name, "MeterValues", {"connectorId": 1, "meterValue": [sample]}])
        yield json.dumps([3, name, {}])


async def test_stations_fault_message_stays_in_the_trace_after_many_messages_and_a_restart(
    tmp_path,
):
    before = Site(tmp_path)
    async with before.traces.writing():
        await before.receives("CP1", FAULT)
        for batch in range(4):
            await before.receives("CP1", *meter_frames(100, batch))

    after = Site(tmp_path)
    await after.receives("CP1", '[2,"2","Heartbeat",{}]')

    texts = after.stored("station CP1")
    assert texts[:2] == ["the site has started", FAULT]
    assert texts[-3:] == ["the site has stopped", "the site has started", '[2,"2","Heartbeat",{}]']
    assert len(texts) == 805


@pytest.mark.heavy
async def test_default_trace_size_limit_holds_three_days_of_meter_values_of_two_cars(tmp_path):
    defaults = {each.name: each.default for each in msgspec.structs.fields(AgentSettings)}
    default = defaults["trace_size_mb"] * 1_000_000
    site = Site(tmp_path, size_max=int(default))
    for batch in range(10):
        await site.receives("CP1", *meter_frames(180, batch))

    (first, *_) = sorted(tmp_path.rglob("*.gz"))
    current = (first.parent / CURRENT).read_text() if (first.parent / CURRENT).exists() else ""
    values = 1_800 - current.count("MeterValues")
    size_per_value = (site.size("station CP1") - len(current)) / values
    assert size_per_value * 2 * 3 * 8_640 < default / 2


async def test_a_chatty_station_loses_only_its_own_oldest_frames(tmp_path):
    site = Site(tmp_path, size_max=40_000)
    await site.receives("CP1", FAULT)
    await site.receives("CP2", FAULT)
    for batch in range(40):
        await site.receives("CP2", *meter_frames(10, batch))
        assert site.size("station CP2") <= 40_000

    assert FAULT in site.stored("station CP1")
    assert FAULT not in site.stored("station CP2")
    assert site.stored("station CP2")[-1] == list(meter_frames(10, 39))[-1]


async def test_size_limit_of_zero_deletes_the_trace_files_but_keeps_recent_messages_in_memory(
    tmp_path,
):
    await Site(tmp_path).receives("CP1", FAULT)

    site = Site(tmp_path, size_max=0)
    async with site.traces.writing():
        await site.receives("CP1", '[2,"1","Authorize",{"idTag":"04A1B2C3"}]')
        await until(lambda: not list(tmp_path.iterdir()), "an empty folder")
        latest = await site.traces.latest("station CP1")

    assert latest[-1].text == '[2,"1","Authorize",{"idTag":"***"}]'
    assert not list(tmp_path.iterdir())


async def test_card_id_and_password_are_masked_when_a_later_error_message_quotes_them(tmp_path):
    site = Site(tmp_path, secrets=["station-password"])
    await site.receives("CP1", '[2,"1","Authorize",{"idTag":"04A1B2C3"}]')
    await site.receives("CP1", '[4,"2","GenericError","no 04a1b2c3 or station-password",{}]')

    assert site.stored("station CP1")[-1] == '[4,"2","GenericError","no *** or ***",{}]'


async def test_full_disk_drops_frames_and_the_trace_records_how_many(tmp_path, monkeypatch):
    site = Site(tmp_path)
    await site.receives("CP1")
    with monkeypatch.context() as full:
        full.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=50_000_000))
        await site.receives("CP1", FAULT, FAULT)
    await site.receives("CP1", "[3,1,{}]")

    assert site.stored("station CP1")[1:] == ["2 entries were dropped", "[3,1,{}]"]


async def test_line_torn_by_a_power_cut_is_skipped_and_the_rest_is_kept(tmp_path):
    site = Site(tmp_path)
    await site.receives("../CP 1")
    with (traced_devices(tmp_path)["station ../CP 1"] / CURRENT).open("ab") as file:
        file.write(b'{"at_us":5,"ki\0\0\xff')
    await site.receives("../CP 1", FAULT)

    assert site.stored("station ../CP 1") == ["the site has started", FAULT]


class Relay:
    def __init__(self):
        self.error, self.is_on = None, False

    async def status(self):
        if self.error:
            raise self.error
        return self.is_on

    async def limit(self, power_w, *, valid_for_s):
        await self.status()

    async def begin(self, token):
        await self.limit(1, valid_for_s=1)
        self.is_on = True


async def test_each_command_change_and_error_of_a_driver_is_recorded_once(tmp_path):
    site, relay = Site(tmp_path), Relay()
    methods = TracedMethods(commands=["begin"], renewals=["limit"], states={"status": str})
    tracer = CallTracer(site.traces.device("outlet 1"), device={}, now_us=site.clock.now_us)
    tracer.attach(relay, methods)

    await relay.status()
    await relay.begin("TWTOKEN")
    for valid_for_s in (1, 2, 3):
        await relay.limit(11_000, valid_for_s=valid_for_s)
        await relay.status()
    relay.error = DriverSilentError("no answer from http://box/state?k=s3cret")
    for _ in range(3):
        with pytest.raises(DriverSilentError):
            await relay.status()
    relay.error = None
    await relay.status()
    await site.traces.write()

    assert site.stored("outlet 1")[1:] == [
        "False",
        "begin(***)",
        "limit(11000)",
        "True",
        "status(): no answer from http://box/state?k=***",
        "True",
    ]


async def test_alert_start_and_end_are_traced_without_members_names(tmp_path):
    site = Site(tmp_path)
    alerts = AlertTracer(site.traces.device("alerts"))

    alerts.update(quoted_alerts({"disk": "only 300 MB are left"}))
    members = alert_of(MEMBERS_INVALID.quoting("row 2 (Ada Byron): no badge"), about="members")
    alerts.update([*quoted_alerts({"disk": "only 290 MB are left"}), members])
    alerts.update([members])

    assert [(each.kind, each.text[:20]) for each in await site.traces.latest("alerts")][1:] == [
        ("alert", "disk: only 300 MB ar"),
        ("alert", "members: a row of th"),
        ("ended", "disk: only 300 MB ar"),
    ]


@pytest.mark.parametrize("standing", [SiteStanding.CLOSED, SiteStanding.ALL_OPEN])
async def test_trace_of_a_site_closure_omits_the_free_text_reason_that_staff_typed(
    tmp_path, standing
):
    site = Site(tmp_path)
    alert = closure_of(standing, "Ada (B-XY 4711): on the ramp", seller="square").alert

    AlertTracer(site.traces.device("alerts")).update([alert_of(alert, about="site")])

    recorded = (await site.traces.latest("alerts"))[-1].text
    assert recorded == KINDS[alert.kind].impersonal
