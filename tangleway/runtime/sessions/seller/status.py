"""A seller's status, as telemetry and as Prometheus metrics at `/metrics`.

Both contain the same information: the state of its devices, its sales, and problems that keep
customers away although the devices work.
"""

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from ledger_core.units import S_PER_HOUR
from tangleway.alerts.alert import (
    OPEN_ALERTS,
    Alert,
    fault_alerts,
    published,
    unique,
    without_gates,
)
from tangleway.alerts.faults import Faults
from tangleway.alerts.impersonal import for_strangers
from tangleway.alerts.kinds.kiosk import RECEIPT_NOT_ISSUED
from tangleway.alerts.kinds.network import CLOCK_WRONG, LOST_PAYMENTS, NAME_IN_USE, NODE_OFFLINE
from tangleway.alerts.kinds.operations import RUNNER_FROZEN
from tangleway.alerts.local_reports import report_file
from tangleway.alerts.metric import alert_metric
from tangleway.runtime.accounts import SalesBook
from tangleway.runtime.ledger import LinkedLedger, lacks_final_record
from tangleway.runtime.links.topics import PUBLISH_OPTIONS, TopicKind
from tangleway.runtime.own_report import keep_report
from tangleway.runtime.runner_link import (
    RUNNER,
    RUNNER_INTERVAL_S,
    UNANSWERED_MAX,
    ask_runner,
    is_closed,
    runner_socket,
    site_socket,
)
from tangleway.runtime.runtime import Runtime
from tangleway.runtime.sessions.seller.interface import BaseSeller
from tangleway.runtime.traces.alerts import ALERTS, AlertTracer

if TYPE_CHECKING:
    from prometheus_client.core import Metric

TELEMETRY_S = 1.0
"""Interval between telemetry messages. [real s]"""

NEWS_SIZE_MAX = PUBLISH_OPTIONS[TopicKind.TELEMETRY].payload_size_max - 200
"""Maximum size of the status in a message, which also has its time and kind. [bytes]"""


class SellerStatus:
    """Collects a seller's status.

    Args:
        runtime: The agent's connections, journal and clock.
        seller: The agent's decisions and devices.
        queue_length: Returns the number of waiting cars. Without it, the telemetry lacks the
            seller's conditions.
    """

    def __init__(
        self,
        runtime: Runtime,
        seller: BaseSeller,
        sales: SalesBook,
        *,
        queue_length: Callable[[], int] | None = None,
    ) -> None:
        self._queue_length = queue_length
        self._runtime = runtime
        self._backend = seller
        self._sales = sales
        self._site_alerts: Sequence[Alert] = ()
        """What `site run` knows, if this is its first seller: only sellers serve metrics."""

    @property
    def obstacles(self) -> Faults:
        """Problems that affect customers although all devices work."""
        runtime = self._runtime
        clock_fault = runtime.clock_offset.fault or (runtime.own or runtime).clock_offset.fault
        faults = Faults(
            {
                "clock": CLOCK_WRONG.quoting_any(clock_fault),
                "name": NAME_IN_USE.quoting_any(runtime.discovery.trouble),
                "receipts": RECEIPT_NOT_ISSUED.quoting_any(self._sales.receipt_fault),
            },
            runtime.faults,
        )
        if trouble := _trouble_with_node(runtime):
            node = "network's node" if runtime.own else "node"
            faults.add("ledger", NODE_OFFLINE.quoting(f"the {node} does not answer, {trouble}"))
        elif lacks_final_record(runtime.ledger):
            faults.add("ledger", LOST_PAYMENTS())
        if runtime.own and (trouble := _trouble_with_node(runtime.own)):
            text = f"the site's node does not answer, {trouble}; see its log"
            faults.add("own ledger", NODE_OFFLINE.quoting(text))
        return faults

    @property
    def news(self) -> dict[str, object]:
        """Return the telemetry, ready for JSON."""
        status = {**self._backend.status, "sales": self._sales.news}
        if self._queue_length and (conditions := self._runtime.seller_control.conditions):
            status["conditions"] = {**conditions._asdict(), "queue": self._queue_length()}
        status |= self._runtime.warnings.news(self._runtime.clock.now_us())
        faults = self._with_obstacles(status)
        alerts = self._with_site_alerts(faults)
        if alerts or "faults" in status:
            status["faults"] = faults.published | published(self._site_alerts)
        if alerts:
            status[OPEN_ALERTS] = _fitting(alerts, beside=status)
        return status

    def faults(self) -> Faults:
        """Return all the seller's own problems."""
        return self._with_obstacles(self._backend.status)

    def _with_obstacles(self, status: Mapping[str, object]) -> Faults:
        return Faults(Faults.quoting(status.get("faults")), self.obstacles)

    def _with_site_alerts(self, faults: Faults) -> list[Alert]:
        return unique([*fault_alerts(faults), *self._site_alerts])

    async def report_locally(self, folder: Path) -> None:
        """Keep the faults in a file until cancelled, for the owner's commands on this machine.

        Each change also goes into the trace of alerts.
        """
        traces = self._runtime.traces
        alerts = AlertTracer(traces.device(ALERTS)) if traces else None

        def traced_faults() -> Faults:
            faults = self.faults()
            if alerts is not None:
                alerts.update(self._with_site_alerts(faults))
            return faults

        file = report_file(folder, self._runtime.settings.name)
        await keep_report(file, traced_faults, self._runtime.clock)

    async def follow_runner(self, folder: Path) -> None:
        """Include the alerts of `site run` in telemetry and metrics, until cancelled.

        If it is frozen, that is an alert of this seller, since nobody else can report it.
        """
        socket = site_socket(folder / "journal", self._runtime.settings.name)
        unanswered = 0
        while True:
            report = await asyncio.to_thread(ask_runner, socket)
            is_silent = not report and not await asyncio.to_thread(is_closed, runner_socket(socket))
            unanswered = unanswered + 1 if is_silent else 0
            is_frozen = unanswered >= UNANSWERED_MAX
            self._runtime.faults.replace(RUNNER, RUNNER_FROZEN() if is_frozen else None)
            alerts = report.open_alerts if report else ()
            # A charger's metrics have always included its site's gates.
            is_charger = "outlets" in self._backend.status
            self._site_alerts = alerts if is_charger else without_gates(alerts)
            await self._runtime.clock.sleep(RUNNER_INTERVAL_S)

    async def report(self) -> None:
        """Publish the status until cancelled; log and omit what cannot be published.

        Raises:
            EndpointError: This machine does not have the address for metrics.
            PortInUseError: Another program uses the port.
        """
        last_error = ""
        with self._serve_metrics():
            if not self._runtime.telemetry.repeats_status:
                await asyncio.Event().wait()
            while True:
                try:
                    self._runtime.telemetry.publish("seller", **self.news)
                except Exception as error:
                    if repr(error) != last_error:  # Log each problem once.
                        last_error = repr(error)
                        self._runtime.log.exception("cannot publish the seller's status")
                await self._runtime.clock.sleep(TELEMETRY_S)

    @contextlib.contextmanager
    def _serve_metrics(self) -> Iterator[None]:
        """Serve Prometheus metrics during a `with` block, if the settings ask for it."""
        # Not all sellers have this setting.
        bind = getattr(self._runtime.settings, "prometheus", None)
        if bind is None:
            yield
            return
        from tangleway.basics.metrics_exporter import Exporter  # Imported only if it is used.

        with Exporter(bind, gather=self.gather, setting="prometheus") as exporter:
            self._runtime.log.info("metrics", url=exporter.url)
            yield

    def gather(self) -> "list[Metric]":
        """Return the status as metrics."""
        sales, earned = self._sales.week
        news = self.news
        alerts = self._with_site_alerts(self.faults())
        reworded = published(it for each in alerts if (it := for_strangers(each)) is not each)
        news["faults"] = {**_table_or_empty(news.get("faults")), **reworded}
        return [*seller_metrics(news, sales=sales, earned=earned), alert_metric(alerts)]


def _fitting(alerts: Iterable[Alert], *, beside: Mapping[str, object]) -> list[object]:
    """Return as many alerts as fit into the message. Its `faults` also name the other parts."""
    left = NEWS_SIZE_MAX - len(msgspec.json.encode(beside, enc_hook=repr))
    fitting = []
    for each in alerts:
        if (left := left - len(msgspec.json.encode(each)) - 1) < 0:
            break
        fitting.append(msgspec.to_builtins(each))
    return fitting


def _trouble_with_node(runtime: Runtime) -> str:
    """Return the cause of a lost connection with its remedy, or an empty text."""
    return runtime.ledger.trouble if isinstance(runtime.ledger, LinkedLedger) else ""


def seller_metrics(news: Mapping[str, object], *, sales: int, earned: int) -> "list[Metric]":
    """Return a seller's news, and its sales and revenue of this week, as metrics."""
    from prometheus_client.core import GaugeMetricFamily

    places = GaugeMetricFamily(
        "tangleway_places", "Number of outlets or bays by state.", labels=["state"]
    )
    for state, count in sorted(_count_places(news).items()):
        places.add_metric([state], count)

    faults = GaugeMetricFamily(
        "tangleway_fault",
        "Problems that need attention: cause and remedy, by place.",
        labels=["about", "reason"],
    )
    for about, reason in _table_or_empty(news.get("faults")).items():
        faults.add_metric([about, str(reason)], 1)

    power = GaugeMetricFamily(
        "tangleway_power_watts", "Power that is delivered now, apart from unreadable outlets."
    )
    power_w = sum(float(str(each)) for each in _table_or_empty(news.get("power_w")).values())
    if power_w or not news.get("unknown_power"):
        power.add_metric([], power_w)
    return [
        places,
        faults,
        power,
        *_site_metrics(news),
        GaugeMetricFamily("tangleway_sales_week", "Sales since Monday.", value=sales),
        GaugeMetricFamily(
            "tangleway_earned_week_units",
            "Revenue since Monday, in base units: 1,000,000 are one token.",
            value=earned,
        ),
    ]


def _site_metrics(news: Mapping[str, object]) -> "Iterator[Metric]":
    """Yield the metrics that only a charging site has values for."""
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

    for key, name, meaning in (
        ("site_limit_w", "limit", "Power that cars and building may draw together now."),
        ("building_w", "building", "The building's load by its meter; negative for a surplus."),
    ):
        gauge = GaugeMetricFamily(f"tangleway_{name}_watts", meaning)
        if isinstance(power_w := news.get(key), int):
            gauge.add_metric([], power_w)
        yield gauge

    power = GaugeMetricFamily(
        "tangleway_outlet_power_watts",
        "Power that an outlet delivers now; missing while it cannot be read.",
        labels=["outlet"],
    )
    energy = CounterMetricFamily(
        "tangleway_outlet_energy_joules",
        "Energy that an outlet has sold since the site's start: 3,600,000 are one kWh.",
        labels=["outlet"],
    )
    energies_wh = _table_or_empty(news.get("outlets_wh"))
    unknown = news.get("unknown_power")
    for outlet, outlet_w in _table_or_empty(news.get("power_w")).items():
        if not (isinstance(unknown, list) and outlet in unknown):
            power.add_metric([outlet], float(str(outlet_w)))
        energy.add_metric([outlet], float(str(energies_wh.get(outlet, 0))) * S_PER_HOUR)
    yield from (power, energy)


def _count_places(news: Mapping[str, object]) -> Counter[str]:
    """Return the number of places in each state."""
    if outlets := _table_or_empty(news.get("outlets")):
        return Counter(map(str, outlets.values()))
    bays = _table_or_empty(news.get("bays"))
    total, out = (int(str(news.get(key, 0))) for key in ("bays_total", "bays_out"))
    return Counter(map(str, bays.values())) + Counter(free=total - len(bays) - out, faulted=out)


def _table_or_empty(value: object) -> Mapping[str, object]:
    return value if isinstance(value, Mapping) else {}
