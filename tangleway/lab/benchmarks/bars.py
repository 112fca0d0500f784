"""What each benchmark result means, and which ones are promised.

A promise is a ratio to a reference that was measured in the same runs, so it does not depend on the
speed of the machine. Some depend on the processor's vector instructions.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from tangleway.lab.benchmarks.report import AVX2, AVX512, IFMA, Machine, Result

CLOSE = 1.5
"""If a target is missed by no more than this factor, the difference is given in percent."""

INTEL_IFMA = f"Intel's {IFMA}"
"""Intel's processors gain less from these instructions than AMD's."""


@dataclass(frozen=True, slots=True)
class RatioLimit:
    """The lowest or highest allowed ratio of a result to its reference."""

    value: float
    kind: Literal["at least", "at most"] = "at least"

    def __str__(self) -> str:
        return f"{'≥' if self.kind == 'at least' else '≤'} {self.value:g}x"

    def shortfall(self, ratio: float) -> float:
        """Return the factor by which a ratio misses the limit; 1 or less if it is met."""
        if self.kind == "at most":
            return ratio / self.value
        return self.value / ratio if ratio else float("inf")


PROMISES: Mapping[str, RatioLimit | Mapping[str, RatioLimit]] = {
    "signatures.cached": {
        IFMA: RatioLimit(20),
        INTEL_IFMA: RatioLimit(15),
        AVX512: RatioLimit(12),
        AVX2: RatioLimit(12),
    },
    "signatures.new": {
        IFMA: RatioLimit(10),
        INTEL_IFMA: RatioLimit(6.5),
        AVX512: RatioLimit(5),
        AVX2: RatioLimit(4.2),
    },
    "node.throughput": {
        IFMA: RatioLimit(8),
        INTEL_IFMA: RatioLimit(6),
        AVX512: RatioLimit(5),
        AVX2: RatioLimit(5),
    },
    "node.singly": RatioLimit(3.3),
    "site.processor_s": RatioLimit(3.15, "at most"),
    "site.syncs": RatioLimit(1, "at most"),
    "site.written_mb": RatioLimit(3, "at most"),
    "start.processor_s": RatioLimit(0.6, "at most"),
    "study.day_s": RatioLimit(1.5, "at most"),
    "study.stays_s": RatioLimit(5, "at most"),
    "study.weeks_ms": RatioLimit(2.6, "at most"),
    "study.replay": RatioLimit(8),
    "study.replay_large": RatioLimit(8),
    "study.large_s": RatioLimit(12, "at most"),
    "district.day_s": RatioLimit(3.3, "at most"),
    "district.large_s": RatioLimit(12, "at most"),
    "district.large_mb": RatioLimit(12, "at most"),
}
"""The limit of each promised result, or its limits by vector instructions."""

MEANINGS: Mapping[str, str] = {
    "signatures.cached": "verifying signatures on one core, keys seen before",
    "signatures.new": "the same, new keys",
    "signatures.sodium": "verifying signatures on one core with libsodium",
    "validator.signed": "`Ledger.apply` on one core: 1,000 accounts, batches of 4,096",
    "validator.rules": "the same without signatures",
    "validator.contended": "the same, all on one account",
    "rules.reference": "`rules.py`, one transaction at a time",
    "node.throughput": "node, over ZeroMQ, 64 transfers in each message",
    "node.singly": "the same, 300 connections with one transfer each",
    "node.singly_postgresql": "PostgreSQL with signatures, 32 clients with one transfer each",
    "node.durable_p50_ms": "one transfer at a time, sent to durable, p50",
    "node.durable_p99_ms": "the same, p99",
    "node.half_load_p50_ms": "at half of the maximum load, sent to durable, p50",
    "node.half_load_p99_ms": "the same, p99",
    "node.final_p50_ms": "at half of the maximum load with 4 validators, sent to final, p50",
    "node.final_p99_ms": "the same, p99",
    "toll.p50_ms": "toll: car seen to gate open, p50",
    "toll.p99_ms": "the same, p99",
    "toll.alone_p50_ms": "the same at one gate alone, with one car at a time, p50",
    "cars.gate_ms": "real car at a toll gate: position report to barrier relay",
    "cars.entry_ms": "the same, at a car park's entry",
    "cars.exit_ms": "the same, at its exit",
    "cars.resident_mb": "100 parked cars in one process, reporting every 15 s: resident memory",
    "cars.core_percent": "the same: share of one core",
    "site.processor_s": "a site with 100 charging cars, for each car and hour: processor time",
    "site.syncs": "the same: syncs",
    "site.written_mb": "the same: written to disk, with its kiosk",
    "site.with_kiosk_s": "the site with 100 cars and its kiosk, per car and hour: processor time",
    "site.large_s": "a site with 250 charging cars, for each car and hour: processor time",
    "start.processor_s": "`site run`, until the site is open: processor time",
    "start.memory_mb": "a site that has just opened: memory of all its processes (PSS)",
    "idle.car_park_percent": "100 parked cars, with cameras and bay sensors: share of one core",
    "idle.kiosk_percent": "the same: their kiosk",
    "idle.charger_percent": "100 idle OCPP outlets: share of one core",
    "study.day_s": "a simulated day of 100 cars: processor time",
    "study.large_s": "a simulated day of 1,000 cars: processor time",
    "study.large_mb": "a simulated day of 1,000 cars: resident memory",
    "study.stays_s": "ten simulated parking sessions of eight hours: processor time",
    "study.weeks_ms": "twenty commuters with a wallbox each, for 14 days: processor time a charge",
    "study.turns_s": "a simulated depot whose 30 cars take turns: processor time",
    "study.sun_s": "the same depot, with cars that wait for the `sun`",
    "study.operator_s": "the same depot, under a grid `operator`",
    "study.replay": "`tw.replay` with a control function: a month of 100 cars a day",
    "study.replay_large": "the same: three days of 1,000 cars, unrounded times, with `step_s`",
    "study.replay_scarce": "no function, no `step_s`, and scarce power: 20 days of 150 cars",
    "district.day_s": "a district's day of 150 cars on 640 junctions: processor time",
    "district.map_s": "the same district with 30 cars on 6,400 junctions",
    "district.large_s": "a district's day of 1,500 cars: processor time",
    "district.large_mb": "a district's day of 1,500 cars: resident memory",
    "presenting.day_s": "the day of 150 cars, recorded and in the dashboard: processor time",
    "presenting.recording_mb": "the same: size of the recording",
    "presenting.back_s": "the same: going to a past time, slowest of 20",
    "presenting.key_ms": "the same: key press to frame at full speed, p99",
    "commands.scenarios_s": "`scenarios`: processor time, from the start to the exit",
    "commands.replay_s": "the same for `sessions replay` of 280 sessions",
    "commands.site_show_s": "the same for `site show`",
    "commands.receipt_s": "the same for `receipt verify`",
    "commands.script_s": "the same for the README's script with four cars",
    "export.year_s": "`sessions export --by month` of 50,000 sales: processor time",
    "channels.five_p99_ms": "data channel: 5,000 messages/s to 5 readers, p99",
    "channels.many_p99_ms": "100 messages/s to 200 readers, of which 20 decode at once, p99",
    "growth.rate_ratio": "rate at 5 million transactions ÷ at 100,000, which should be 0.8 or more",
    "growth.resident_mb": "growth of resident memory between the two",
    "growth.disk_bytes": "disk per transfer, indexes included",
    "verify.rate": "`ledger verify`, whole history",
    "restart.seconds": "restart with a million transfers, to the first answer",
    "reconnect.seconds": "restart with 3,000 clients, to the last client's first answer",
    "reconnect.node_s": "the same: processor time of the node",
    "reconnect.clients_s": "the same: processor time of the clients",
    "dashboard.paint_ms": "dashboard, 200 agents, 50 payments/s: processor time to first frame",
    "dashboard.core_percent": "the same: share of one core",
    "dashboard.resident_mb": "the same: resident memory",
    "dashboard.key_ms": "the same: key press to frame, median",
    "dashboard.flood_key_ms": "1,000 agents, 5,000 payments/s: key press to frame, slowest",
    "peers.node_on_postgresql": "our node with its ledger on PostgreSQL",
    "peers.postgresql": "PostgreSQL, double entry, 32 clients, no signatures",
    "peers.sqlite": "SQLite, signature and commit for each",
    "peers.redis": "Redis, signature and fsync for each",
    "peers.anvil": "anvil, in memory",
}
"""The results that the page shows, in its order."""

EXTRAS: Mapping[str, tuple[str, ...]] = {
    "fast": (
        *("signatures.cached", "signatures.new", "validator.", "node.", "growth.", "verify."),
        *("restart.", "reconnect.", "peers.node_on_postgresql"),
    ),
    "kiosk": ("site.", "start.", "idle."),
    "postgres": ("peers.node_on_postgresql",),
}
"""The results that need each extra, by the start of their names."""


def limit_of(result: Result, machine: Machine) -> RatioLimit | None:
    """Return the limit for a result on a machine.

    There is none if nothing is promised for this processor, or the reference is not installed.
    """
    promise = PROMISES.get(result.name)
    if promise is None or result.ratio is None:
        return None
    vectors = INTEL_IFMA if machine.vectors == IFMA and "Intel" in machine.cpu else machine.vectors
    return promise if isinstance(promise, RatioLimit) else promise.get(vectors)


def verdict_on(result: Result, machine: Machine) -> str:
    """Return the promise and whether the median ratio keeps it; quick runs do not count."""
    if result.ratio is None:
        return "not judged: no reference"
    limit = limit_of(result, machine)
    if limit is None:
        return "nothing for this processor"
    factor = limit.shortfall(result.ratio)
    gap = f"{factor - 1:.1%}" if factor < CLOSE else f"{factor:.2g} times"
    verdict = f"missed by {gap}" if factor > 1 else "met"
    return f"{limit}: {f'not judged: quick ({verdict})' if machine.is_quick else verdict}"
