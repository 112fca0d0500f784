"""Sellers that answer as a test tells them, without messages, devices or a ledger.

They make a case cost milliseconds. In `tests/cars`, the same car meets the real sellers.
"""

import asyncio
from hashlib import sha256

from msgspec.structs import replace

from ledger_core import TOKEN
from tangleway.buying import Ending
from tangleway.negotiation import (
    Cause,
    Cfp,
    Chunk,
    DialogueState,
    Element,
    ElementKind,
    Instant,
    Limits,
    Phase,
    Reading,
    Role,
    Tariff,
)
from tests.support.adverts import advert
from tests.support.dialogues.cast import TERMS

SILENT = "silent"
"""The answer of a seller that is offline."""

METER_S = 15


def east(metres):
    return 0, metres / 111_195


def entry_of(name):
    return f"{name}@{sha256(name.encode()).hexdigest()[:12]}"


class ScriptedSession:
    """Takes the place of a `BuyerSession`."""

    pays_offline, shown_power_w, is_cable_proved = False, 0, False
    knows_power = is_power_estimated = False
    silent_s = 0.0
    terms = property(lambda self: self.memory.terms)
    shown_bill = property(lambda self: self.memory.bill)
    is_running = property(lambda self: self.memory.phase is Phase.OPEN)

    def __init__(self, seller, service, needs, *, stay, car, **options):
        self.seller, self.needs, self.stay, self.car = seller, needs, stay, car
        self.options, self._bench, self._changed = options, seller.bench, asyncio.Event()
        self.at_s, self.opened_us = self._bench.now_s, self._bench.clock.now_us()
        self.memory = DialogueState(
            role=Role.BUYER,
            dialogue=next(self._bench.numbers).to_bytes(16),
            partner=seller.advert.public_key,
            partner_name=seller.advert.agent,
            service=service,
            network=0,
            call=Cfp(service=service, needs=needs, stay=stay, may_rest=options["may_rest"]),
        )

    # The seller's side.

    def change(self, **fields):
        for name, value in fields.items():
            setattr(self.memory, name, value)
        self._changed.set()
        self._changed = asyncio.Event()

    def propose(self, place, kind, price, **limits):
        terms = replace(
            TERMS,
            service=self.memory.service,
            seller=self.memory.partner,
            place=place,
            tariff=Tariff(elements=(Element(kind=kind, price=price),)),
            limits=Limits(**limits),
            slice_amount=1,
        )
        self.change(terms=terms, phase=Phase.OFFERED, heard=0)

    def refuse(self, why):
        code = {"cause" if isinstance(why, Cause) else "ending": why}
        self.change(phase=Phase.ENDED, reason=str(why), heard=-1 if why is SILENT else 0, **code)

    def meter(self, *, energy_wh=0, time_s=METER_S):
        now_us, bill = self._bench.clock.now_us(), self.memory.bill
        start = self.memory.latest or Reading(at_us=now_us)
        end = Reading(
            at_us=now_us, energy_wh=start.energy_wh + energy_wh, time_s=start.time_s + time_s
        )
        cost = self.terms.tariff.cost(end.since(Reading(at_us=0))) - bill.total
        bill = bill.plus(Chunk(start=start, end=end, cost=cost))
        self.change(bill=bill, latest=end, vouched=len(bill.chunks))

    def end(self, ending=Ending.STOPPED, reason="", **fields):
        if not self.memory.ended:
            usual = {"paid": self.memory.bill.total, "final": True, "reason": reason or str(ending)}
            self.change(phase=Phase.ENDED, ending=ending, **(usual | fields))
            self.seller.close(self)

    # The car's side.

    async def offer(self):
        return self.terms

    async def counter(self, tariff):
        if self.seller.takes_counters:
            limits = replace(self.terms.limits, amount_max=tariff.maximum)
            self.change(terms=replace(self.terms, limits=limits))
        return self.terms

    async def reject(self, reason):
        self.change(phase=Phase.ENDED, reason=reason)

    async def accept(self):
        if self.seller.withdrawal:
            self.refuse(self.seller.withdrawal)
        if self.memory.ended:
            return False
        now = Instant(self._bench.clock.now_us(), 0)
        self.change(phase=Phase.AGREED, is_confirmed=True, confirmed=now, started=now)
        self.seller.sales.append(self)
        return True

    async def begin(self, demand_w=0):
        self.change(phase=Phase.OPEN, hold=b"hold", demand_w=demand_w)
        self.seller.deliver(self)
        return True

    pay = begin

    def prove_cable(self):
        self.is_cable_proved = True

    def disown_cable(self):
        self.is_cable_disowned = True

    def set_witness(self, witness):
        self.witness = witness

    async def stop(self, reason, *, stays=False):
        if self.seller.refusal is not SILENT:
            self.end(reason=reason, leaves=not stays)

    withdraw = stop

    async def give_up(self):
        await self.stop("the car has restarted", stays=True)

    async def void_payment(self):
        pass

    async def progress(self):
        while not self.memory.ended:
            changed = self._changed
            yield self.memory
            await changed.wait()

    async def result(self):
        while not self.memory.ended:
            await self._changed.wait()
        return self.memory


class ScriptedSeller:
    refusal = withdrawal = None
    """The answer to each request, and to each acceptance: a `Cause`, an `Ending` or `SILENT`."""
    takes_counters = delivers = True

    def __init__(self, bench, name, role, **details):
        self.bench, self.entry, self.requests, self.sales = bench, entry_of(name), [], []
        key = sha256(name.encode()).digest()
        self.advert = advert(agent=name, role=role, public_key=key, details=details)
        bench.sellers[name], bench.adverts[name] = self, self.advert

    @property
    def running(self):
        return next((each for each in self.sales if each.is_running), None)

    @property
    def asked_s(self):
        return [each.at_s for each in self.requests]

    @property
    def sold_s(self):
        return [each.at_s for each in self.sales]

    def ask(self, service, needs, **options):
        self.requests.append(session := ScriptedSession(self, service, needs, **options))
        if why := self.refusal or self.answer(session):
            session.refuse(why)
        return session

    def close(self, session):
        pass


class ScriptedSite(ScriptedSeller):
    """Sells 12 kW for 0.40 a kWh. The bench's car reports when its own cable has power."""

    def __init__(self, bench, name="mill", *, at_m=0, sees_cables=True):
        location = None if at_m is None else east(at_m)
        super().__init__(bench, name, "charger", sees_cables=sees_cables, location=location)
        self.cables, self.resting, self.own = {}, set(), None
        self.served_in = None

    @property
    def sold(self):
        return [each.terms.place for each in self.sales]

    def plug(self, *outlets, ago_s=0):
        self.cables |= dict.fromkeys(outlets, self.bench.now_s - ago_s)

    def unplug(self, outlet):
        del self.cables[outlet]
        if self.running and self.running.terms.place == outlet:
            self.running.end(Ending.CAR_GONE)

    def answer(self, session):
        ages_s = {name: int(self.bench.now_s - at_s) for name, at_s in self.cables.items()}
        outlet, car, energy_wh = session.needs.place or "1", session.car, session.needs.energy_wh
        if car and car.plugged_s and self.advert.details["sees_cables"]:
            taken = (*car.tried, self.running and self.running.terms.place)
            span_s = range(car.plugged_s[0], car.plugged_s[1] + 1)
            fitting = [name for name in ages_s if ages_s[name] in span_s and name not in taken]
            if not fitting or (len(fitting) > 1 and not car.proves_cable):
                return Cause.OTHER_CAR_CAME if fitting else Cause.NO_CABLE
            outlet = min(fitting, key=ages_s.get)
        limits = {"power_w_max": 12_000, "energy_wh_max": energy_wh, "time_s_max": 86_400}
        session.change(served_in=self.served_in, plugged_in_s=ages_s.get(outlet))
        return session.propose(
            outlet, ElementKind.ENERGY, 400_000, amount_max=400 * energy_wh, **limits
        )

    def deliver(self, session):
        self.bench.loop.call_later(METER_S, self._read_meter, session)

    def _read_meter(self, session):
        if not session.is_running:
            return
        flows = session.terms.place not in self.resting
        self._show_charging(session, flows)
        session.meter(energy_wh=50 * flows)
        if session.memory.latest.energy_wh >= session.needs.energy_wh:
            session.end(Ending.USED_UP)
        self.deliver(session)

    def close(self, session):
        self._show_charging(session, False)

    def _show_charging(self, session, flows):
        if session.terms.place == self.own and self.bench.signals.reports_charging:
            self.bench.say(charging=flows)


def barriers(camera, heading, **at_m):
    """Return what an advert says about its barriers."""
    places = [{"kind": kind, "location": east(at_m[kind]), "heading": heading} for kind in at_m]
    return {"barriers": places, "reads_plates": camera, "camera_decides": [*at_m] * camera}


class ScriptedGate(ScriptedSeller):
    """Takes a toll of 2. With a camera, it opens again for a car that has paid."""

    price = 2 * TOKEN

    def __init__(self, bench, name="bridge", *, camera=False, at_m=0, **details):
        place = {} if "gantry" in details else barriers(camera, 90, gate=at_m)
        super().__init__(bench, name, "toll", **(place | details))
        self.knows_car = camera

    def answer(self, session):
        if self.knows_car and session.car.paid_in:
            return Ending.ENTRY_OPENS
        return session.propose("gate", ElementKind.FLAT, self.price, amount_max=self.price)

    def deliver(self, session):
        if self.delivers is not SILENT:
            session.end(paid=self.price * self.delivers, opened=self.delivers)


class ScriptedCarPark(ScriptedSeller):
    """Takes 3.60 an hour. A car without an agreement pays its `debt` at the exit."""

    bay, debt, sees_car_at_exit = "bay 1", 0, False

    def __init__(self, bench, name="square", *, camera=False, heading=90, at_m=0, exit_m=300):
        places = barriers(camera, heading, entry=at_m, exit=at_m + exit_m)
        super().__init__(bench, name, "car_park", location=east(at_m), **places)
        self.openings = []

    def answer(self, session):
        needs, car = session.needs, session.car
        if needs.is_at_entry:
            self.openings.append("entry")
            return Ending.ENTRY_OPENS
        if needs.time_s and not (needs.has_left and session.stay):
            limits = {"time_s_max": needs.time_s, "amount_max": 1_000 * needs.time_s}
            return session.propose(self.bay, ElementKind.TIME, 3_600_000, **limits)

        is_at_exit = car is not None and not needs.has_left
        asks_camera = is_at_exit and car.plate_checksum is not None and not car.is_at_barrier
        if asks_camera and not self.sees_car_at_exit:
            return Cause.NO_CAR_AT_BARRIER
        if self.running:
            return Cause.ASK_AGAIN
        if self.debt:
            place = self.bay if is_at_exit else "paid later"
            return session.propose(place, ElementKind.FLAT, self.debt, amount_max=self.debt)
        self.openings += ["exit"] * is_at_exit
        return Ending.EXIT_IS_FREE

    def deliver(self, session):
        if self.delivers:
            self.openings += [] if session.stay else ["entry"]
            session.meter(time_s=60)
        else:
            session.end(Ending.FAULT, final=False)

    def close(self, session):
        if session.memory.leaves:
            self.debt = 0
            self.openings += [] if session.terms.is_paid_later else ["exit"]
