"""What a charge costs its visitor if the Stop cannot reach the charger.

Some stations charge on while their site or its network is down, and report that energy later. The
kiosk pays the site for all of it. The visitor pays for the energy up to the Stop, so that much
money stays reserved (`unbilled_max`). The site's last bill does not show when the energy of the
outage has flowed, so the visitor's part is estimated (`cost_after_stop`).
"""

from collections.abc import Sequence
from math import ceil

import msgspec

from ledger_core.units import S_PER_HOUR, US_PER_S
from tangleway.negotiation import WORK_S, Chunk, DialogueState, Reading, Service

STOP_TAKES_US = WORK_S * US_PER_S
"""How long a charger may take to follow a Stop; the visitor pays for that time. [µs]"""

STEADY_US = 120 * US_PER_S
"""The time over which a car's power is averaged: two readings of a slow meter. [µs]"""

RAMP_US = 60 * US_PER_S
"""How long a car may need to reach its power. [µs]"""


def unbilled_max(agreement: DialogueState, *, stopped_us: int, speed: float) -> int:
    """Return the most that a car can have got between its latest bill and a Stop. [base units]"""
    terms = agreement.terms
    chunks = agreement.bill.chunks
    is_open = agreement.service is Service.CHARGE and not (agreement.ended or agreement.final)
    if terms is None or not (is_open and chunks):
        return 0

    until_us = _deadline_us(agreement, stopped_us)
    # A later chunk may have only the first part of an outage's energy.
    known = [each for each in chunks if each.end.at_us <= until_us] or chunks[:1]
    unseen_s = max(0, until_us - _last_flow(known).at_us) / US_PER_S
    if agreement.runs_alone_s is not None:
        unseen_s = min(unseen_s, agreement.runs_alone_s)
    time_s = ceil(unseen_s * speed)
    used = agreement.bill.usage
    most = msgspec.structs.replace(
        used,
        energy_wh=used.energy_wh + terms.limits.power_w_max * time_s // S_PER_HOUR,
        time_s=used.time_s + time_s,
        idle_s=used.idle_s + time_s,
    )
    # The prices of unseen hours are unknown, and a minimum may hide a part of the cost so far.
    tariff = msgspec.structs.replace(terms.tariff, minimum=0)
    return tariff.cost(most) - tariff.cost(used)


def cost_after_stop(agreement: DialogueState, *, stopped_us: int, speed: float) -> int:
    """Return the part of a charge's bill that is for the time after its Stop. [base units]

    Until the Stop, the car counts as charging with its latest power, or with the outage's mean
    power if that is higher. So a driver who unplugs at the Stop pays the whole bill.
    """
    terms = agreement.terms
    chunks = agreement.bill.chunks
    if terms is None or not chunks:
        return 0
    until_us = _deadline_us(agreement, stopped_us)
    known = [each for each in chunks if each.end.at_us <= until_us]
    if not known or not (late := chunks[len(known) :]):
        return 0

    if late_wh := late[-1].end.since(late[0].start).energy_wh:
        # A car that the site has seen resting cannot have charged in that time.
        since_us = max(_last_flow(known).at_us, known[-1].end.at_us - STEADY_US)
        rated_wh_per_us = terms.limits.power_w_max * speed / S_PER_HOUR / US_PER_S
        wh_per_us = max(
            min(_latest_wh_per_us(known) or rated_wh_per_us, rated_wh_per_us),
            late_wh / (_last_flow(late).at_us - since_us),
        )
        share = wh_per_us * (until_us - since_us) / late_wh
    else:
        share = (until_us - late[0].start.at_us) / (late[-1].end.at_us - late[0].start.at_us)
    return int(sum(each.cost for each in late) * max(0.0, 1 - share))


def _deadline_us(agreement: DialogueState, stopped_us: int) -> int:
    """Return when a Stop should have ended the charge, by the site's clock. [µs since 1970]"""
    started = agreement.started
    first = agreement.bill.chunks[0].start
    site_ahead_us = 0 if started is None else first.at_us - started.at_us
    return stopped_us + site_ahead_us + STOP_TAKES_US


def _last_flow(chunks: Sequence[Chunk]) -> Reading:
    """Return the latest reading with new energy, or else the first reading."""
    flows = (each.end for each in reversed(chunks) if each.end.energy_wh > each.start.energy_wh)
    return next(flows, chunks[0].start)


def _latest_wh_per_us(chunks: Sequence[Chunk]) -> float | None:
    """Return a car's power before its latest energy; None if it has not charged for long enough."""
    flows = [each.end for each in chunks if each.end.energy_wh > each.start.energy_wh]
    if not flows or flows[-1].at_us - flows[0].at_us < RAMP_US:
        return None
    last = flows[-1]
    # The first reading lags less than the later ones, so it is the last choice.
    earlier = [each for each in flows[1:] if each.at_us <= last.at_us - RAMP_US // 2] or flows[:1]
    steady = (each for each in reversed(earlier) if each.at_us <= last.at_us - STEADY_US)
    first = next(steady, earlier[0])
    return (last.energy_wh - first.energy_wh) / (last.at_us - first.at_us)
