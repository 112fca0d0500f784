"""The product's OCPP emulator with slow meters, passing troubles and the habits of other makes."""

from collections import deque
from unittest.mock import patch

from tangleway.lab.fakes.ocpp_habits import Habit
from tangleway.lab.fakes.ocpp_link import QueuedCall
from tangleway.lab.fakes.ocpp_profiles import TX_DEFAULT, Profile
from tangleway.lab.fakes.ocpp_station import FakeConnector
from tests.ordinary.sites.cable import Bay, story_s
from tests.ordinary.sites.record import Form
from tests.ordinary.stacks import keep_limits
from tests.support.drivers.setups import fake_setup
from tests.support.processes.fake_station import KINDS
from tests.visits.stage import PROTOCOLS

OWNERS_PROFILE = 900
"""With a connector's number, the id of its owner's profile."""


class Connector(FakeConnector):
    meter = None

    def energy_wh(self):
        return int(self.meter.energy_wh)

    def currents_a(self, measurands):
        phases = super().currents_a(measurands)
        return dict.fromkeys(phases, round(self.meter.power_w / self.outlet.ampere_w, 1))

    def activity(self):
        activity = super().activity()
        is_waiting = activity == "SuspendedEV" and self.outlet.is_late
        return self.outlet.stay.waits_as if is_waiting else activity


class Troubled:
    """Mixed into a station whose `bays` have its meters and troubles."""

    def meter_value(self, connector, context):
        value = super().meter_value(connector, context)
        for power in value["sampledValue"][1:2]:
            power["value"] = type(power["value"])(connector.meter.power_w)
        return value

    def install_profile(self, number, request):
        if "limits refused" in self.bays[1].troubles:
            return self.rejected("InternalError")
        if "limits ignored" in self.bays[1].troubles:
            return {"status": "Accepted"}
        if number and (running := self.connectors[number].transaction) and first_limit(request):
            keys = "chargingProfilePurpose", "stackLevel", "chargingProfileKind"
            self.bays[number].forms.setdefault(running.key, []).append(
                Form(*map(request.get, keys))
            )
        return super().install_profile(number, request)

    def start(self, payload, *arguments, **keys):
        if "starts refused" in self.bays[payload.get(self.connector_key, 1)].troubles:
            return self.rejected("InternalError")
        return super().start(payload, *arguments, **keys)

    def _begin_transaction(self, connector, *arguments):
        connector.meter.read_now()
        super()._begin_transaction(connector, *arguments)

    def _end_transaction(self, connector, *arguments):
        connector.meter.read_now()
        self.bays[connector.number].ends_s.append(story_s())
        super()._end_transaction(connector, *arguments)


def first_limit(profile):
    schedule = profile["chargingSchedule"]
    schedule = schedule[0] if isinstance(schedule, list) else schedule
    return schedule["chargingSchedulePeriod"][0]["limit"]


def emulated(habit, **options):
    """Return a class that gives a station one of the emulator's own habits, and some options."""

    class Emulated:
        def __init__(self, setup):
            setup.options.update(options, habits=f"{setup.options['habits']},{habit}")
            super().__init__(setup)

    return Emulated


class NoPowerValues:
    """Always reports 0 W while its register rises, as shiv3/ocpp-cp-simulator does in 2.0.1."""

    def meter_value(self, connector, context):
        value = super().meter_value(connector, context)
        energy, *others = value["sampledValue"]
        powers = [each | {"value": type(each["value"])(0)} for each in others[:1]]
        return value | {"sampledValue": [energy, *powers]}


class BootsOnReconnect:
    """Keeps its transactions through a boot, and in 1.6 first reports connector 0, as shiv3's."""

    first_states = ((0, "Available"),)

    async def _try_to_register(self):
        interval_s = await super()._try_to_register()
        await self.clock.sleep(0.5)  # The site reads the configuration meanwhile.
        self.link.open()
        for number, status in self.first_states if self.protocol == "ocpp1.6" else ():
            send_status(self, number, status)
        return interval_s

    def _record_connection(self):
        self._is_registered = False
        super()._record_connection()


class PreparesAfterBoot(BootsOnReconnect):
    first_states = ((1, "Preparing"),)


def send_status(station, number, status):
    payload = {"connectorId": number, "errorCode": "NoError", "status": status}
    station.link.send("StatusNotification", payload | {"timestamp": station.time.now()})


class DropsRefusedStart:
    """Has once dropped a refused transaction without a stop, and has no `TriggerMessage`.

    The Siemens of SAP's e-mobility-charging-stations-simulator does so.
    """

    def __init__(self, setup):
        setup.options["habits"] += ",quiet_states"
        super().__init__(setup)

    async def run(self):
        self.bays[1].site.beside(self._start_and_drop())
        await super().run()

    async def _start_and_drop(self):
        await self.clock.sleep(20)
        start = {
            "connectorId": 1,
            "idTag": "UNKNOWN",
            "meterStart": 0,
            "timestamp": self.time.now(),
        }
        send_status(self, 1, "Preparing")
        self.link.queue(
            QueuedCall(
                "StartTransaction", lambda: start, lambda _: self.send_status(self.connectors[1])
            )
        )

    def trigger(self, message, chosen):
        return {"status": "NotImplemented"}


class FullAfterRepeat:
    """A limit that repeats the present one gives full power, as Wallbox's Pulsar (evcc 15490)."""

    def install_profile(self, number, request):
        bay, limit = self.bays.get(number), first_limit(request)
        if bay is not None:
            is_repeat = limit and limit == bay.last_limit and bay.cable.power_w
            bay.last_limit = limit
            if is_repeat:
                schedule = request["chargingSchedule"]
                schedule = schedule[0] if isinstance(schedule, list) else schedule
                schedule["chargingSchedulePeriod"][0]["limit"] = (
                    bay.cable.rated_w // bay.cable.ampere_w
                )
        return super().install_profile(number, request)


class AlignedValues:
    """Sends meter values between transactions, too."""

    async def run(self):
        self.bays[1].site.beside(self._send_values())
        await super().run()

    async def _send_values(self):
        while True:
            await self.clock.sleep(20)
            self.trigger(
                "MeterValues", [it for it in self.connectors.values() if not it.transaction]
            )


class FullEvents:
    """Each event of OCPP 2 has its EVSE and a meter value, which the specification allows."""

    def _leave_out_fields(self, *_, **__):
        pass


class HoldsQueue:
    """After a start without a link, it sends its queue only 20 s after it has reconnected."""

    def _begin_transaction(self, *arguments):
        if not self.link.is_up:
            held = []
            self.link.queue = held.append
            self.bays[1].site.beside(self._send_late(held))
        super()._begin_transaction(*arguments)

    async def _send_late(self, held):
        while not self.link.is_up:
            await self.clock.sleep(1)
        await self.clock.sleep(20)
        del self.link.queue
        for message in held:
            self.link.queue(message)


class FullWhileIgnoring:
    """While it ignores limits, it also forgets the earlier ones."""

    def refresh(self, *connectors):
        if self.bays and "limits ignored" in self.bays[1].troubles:
            self.profiles = [it for it in self.profiles if it.number < OWNERS_PROFILE + 10]
        super().refresh(*connectors)


class OtherMake:
    """It behaves like EVerest or MicroOcpp, but the site cannot know that from its settings."""

    def __init__(self, setup):
        super().__init__(setup)
        self.habits -= {Habit.JAMS_WHEN_REOPENED}
        self.values = {key: value for key, value in self.values.items() if "Ciphers" not in key}
        self.values.pop("Cst_PreBootTransactions", None)


class KeepsLimits:
    """It behaves like MicroOcpp, but keeps its limits in a power cut, as pinned plans need."""

    def __init__(self, setup):
        super().__init__(setup)
        keep_limits(self)


class NamesNoFault:
    """Reports each fault as `Faulted` with `NoError`, and keeps its transaction, as tfocpp does."""

    def update_transaction(self, connector, **keys):
        usual = self.habits
        if connector.transaction:
            self.habits |= {Habit.PAUSES_AT_FAULT}
        super().update_transaction(connector, **keys)
        self.habits = usual

    def send_status(self, connector):
        if connector.outlet.fault and self.protocol == "ocpp1.6":
            send_status(self, connector.number, "Faulted")
        else:
            super().send_status(connector)


class NoTriggers:
    """Sends no message on request."""

    def trigger(self, message, chosen):
        return {"status": "NotImplemented"}


class DatesIntervalStart:
    """Measures and dates a value when its interval begins, and sends it when that ends (tfocpp)."""

    def _begin_transaction(self, connector, *arguments):
        connector.meter.read_now()
        connector.held_value = super().meter_value(connector, "Sample.Periodic")
        super()._begin_transaction(connector, *arguments)

    def meter_value(self, connector, context):
        value = super().meter_value(connector, context)
        if context == "Sample.Periodic":
            value, connector.held_value = connector.held_value, value
        return value


HABITS = {
    "names no fault": NamesNoFault,
    "no triggers": NoTriggers,
    "dates interval start": DatesIntervalStart,
    "holds queue": HoldsQueue,
    "full while ignoring": FullWhileIgnoring,
    "full events": FullEvents,
    "aligned values": AlignedValues,
    "no limits": emulated("no_profiles"),
    "no power values": NoPowerValues,
    "boots on reconnect": BootsOnReconnect,
    "prepares after boot": PreparesAfterBoot,
    "drops refused start": DropsRefusedStart,
    "full after repeat": FullAfterRepeat,
    "full after pause": emulated("full_after_pause"),
    "starts with cable": emulated("", start_points="EVConnected"),
    "everest": emulated("everest", resumes="false"),
    "refuses after boot": emulated("refuses_after_boot"),
    "other make": OtherMake,
    "keeps limits": KeepsLimits,
    "starts_once is set": emulated(""),
    "microocpp": emulated("microocpp", resumes="true"),
}


class StationBay(Bay):
    """A connector. Its owner has left a default profile for the whole rating at stack level 0."""

    def __init__(self, site, plan, number, *, url, first=None):
        super().__init__(site, plan, number)
        self.site, self.forms, self.last_limit = site, {}, None
        self._name, self._number = f"CP{plan.station_of(number)}", 2 if first else 1
        self._is_known_to_start_once = plan.has(number, "starts_once is set")
        self.ends_s = []
        self.station = first.station if first else self._new_station(plan, number, url)
        self.station.bays[self._number] = self
        self.cable.on_change = self.station.refresh

        habits = self.station.connectors[self._number].power_habits
        connector = Connector(self._number, self.cable, power_habits=habits)
        connector.meter, self.station.connectors[self._number] = self.meter, connector
        self._profile = Profile(
            number=OWNERS_PROFILE + self._number,
            connector=self._number,
            level=0,
            word=TX_DEFAULT,
            periods=((0, self.cable.rated_w),),
        )
        self.station.profiles.append(self._profile)

    def _new_station(self, plan, number, url):
        count = sum(plan.station_of(each) == number for each in plan.devices)
        resumes = any(each.variant for each in plan.troubles_at(number, "reboot"))
        options = {"connectors": str(count), "unit": "A", "resumes": str(resumes).lower()}
        options |= {"habits": "", "phases": str(plan.phases)}
        setup = fake_setup(
            url, name=self._name, clock=self.site.clock, power_w=self.cable.rated_w, options=options
        )
        bases = (*map(HABITS.get, self.device.habits), Troubled, KINDS[PROTOCOLS[plan.driver]])
        station = type("Station", bases, {"bays": {}})(setup)
        station.link.sent_frames = deque(maxlen=5)
        self.site.beside(station.run())
        return station

    @property
    def options(self):
        options = {"station": self._name, "connector": self._number}
        return options | ({"starts_once": True} if self._is_known_to_start_once else {})

    @property
    def has_owners_profile(self):
        return self._profile in self.station.profiles

    def plug_in(self, stay):
        self.cable.receive(stay)
        self.station.plug_in(self._number, self.cable.rated_w, needs_wh=stay.needs_wh or None)

    def unplug(self):
        self.station.unplug(self._number)

    def begin(self, trouble):
        super().begin(trouble)
        if trouble.kind == "fault":
            self.station.break_down(self._number, trouble.code or "GroundFailure")
        elif self._number > 1:
            return
        elif trouble.kind in {"link down", "messages lost"}:
            self.station.link.mute() if trouble.variant else self.station.link.cut()
        elif trouble.kind == "reboot":
            self.station.power_off()

    def end(self, trouble):
        super().end(trouble)
        link = self.station.link
        if trouble.kind == "fault":
            self.station.repair(self._number)
        elif self._number > 1:
            return
        elif trouble.kind == "messages lost":  # The first may be under way; the others are lost.
            first = [link._queue[0]] if link._queue and link._open_call else []
            for lost in [*link._queue][len(first) :]:
                if lost.action == "StartTransaction":
                    self.station.bays[lost.payload()["connectorId"]].ends_s.append(story_s())
            link._queue.clear()
            link._queue.extend(first)
        elif trouble.kind == "reboot":
            with patch.object(link, "restore"):  # Its network may come back later.
                self.station.power_on()
        if trouble.kind in {"link down", "messages lost", "reboot"}:
            link.cut() if self.is_cut_off else link.restore()
