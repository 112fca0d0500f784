"""The town's watcher in `ledger run`: a viewer that remembers sellers, dials them, and posts.

What other viewers cannot know by themselves, it publishes as *findings*.
"""

import random
from collections.abc import Callable
from pathlib import Path

import msgspec

from ledger_core.units import US_PER_S
from tangleway.alerts.alert import Alert, AlertCode, fault_alerts, merged
from tangleway.alerts.faults import Faults
from tangleway.alerts.town_findings import FINDINGS_MAX, TOWN, TownFindings, unreachable_alert
from tangleway.dashboard.headless import LiveViewer, Targets
from tangleway.dashboard.model import (
    BROKER,
    LEDGER,
    RUNNER,
    ShownAgent,
    may_last,
)
from tangleway.operations.networks.alert_service import AlertService
from tangleway.operations.networks.dialing import SellerDialer
from tangleway.operations.networks.town_memory import TownMemory
from tangleway.operations.processes.part_runner import emit
from tangleway.runtime import BrokerSettings, Clock, run_until_first_done
from tangleway.runtime.links import Address, BrokerLink, TopicKind

UPDATE_INTERVAL_S = 1.0

REPEAT_US = 60 * US_PER_S
"""Interval at which unchanged findings are published again, to show that they still hold. [µs]"""

HEARTBEAT_US = 5 * US_PER_S
"""The same for the town's own findings, which show that this process is not frozen. [µs]"""


class TownWatch:
    """Watches the town of a network's folder."""

    def __init__(
        self,
        folder: Path,
        targets: Targets,
        *,
        service: AlertService,
        faults: Callable[[], Faults],
        clock: Clock,
    ) -> None:
        assert targets.broker is not None, "a town has a broker"
        broker = targets.broker
        self._viewer = LiveViewer(targets, clock=clock)
        self._model = self._viewer.model
        self._network = broker.network
        self._service = service
        self._faults = faults
        self._clock = clock
        self._memory = TownMemory(folder, self._model)
        self._dialer = SellerDialer(self._running_sellers, clock)
        chance = random.Random(broker.url)  # noqa: S311 (it spreads waits)
        self._link = BrokerLink(
            BrokerSettings(url=broker.url), clock=clock, chance=chance, log=None
        )
        self._own_address = Address(broker.network, TOWN, TOWN)
        self._published: dict[Address, TownFindings] = {}
        self._printed: dict[str, Alert] = {}

    async def run(self) -> None:
        """Watch until cancelled."""
        for source in (BROKER, LEDGER):
            self._model.sources[source].expect_reconnections(self._clock.now_us())
        async with self._link:
            try:
                await run_until_first_done(
                    self._keep_updating(),
                    self._viewer.run(),
                    self._dialer.run(),
                    self._service.run(self._model),
                )
            finally:
                self._publish(self._own_address, TownFindings())  # An own broker would retain them.

    def _running_sellers(self) -> list[ShownAgent]:
        return [each for each in self._memory.sellers if each.is_present(self._model.now_us)]

    async def _keep_updating(self) -> None:
        while True:
            for seller in self._memory.update():  # The broker, too, may forget them.
                self._published.pop(address := self._address_of(seller), None)
                for kind in (TopicKind.FINDINGS, TopicKind.STATE):
                    self._link.retain(address.topic(kind), b"")
            self._add_own_findings()
            self._publish_findings()
            self._print_changes()
            await self._clock.sleep(UPDATE_INTERVAL_S)

    def _add_own_findings(self) -> None:
        model = self._model
        faults = self._faults()
        if "disk space" not in faults:
            faults = Faults(faults, self._memory.faults)
        unreachable = [
            unreachable_alert(each.name, each.endpoint)
            for each in self._running_sellers()
            # A frozen seller fails its handshakes before it counts as silent.
            if self._dialer.is_unreachable(each) and not each.is_late(model.now_us)
        ]
        own = fault_alerts(Faults(faults, self._service.notifier.faults), RUNNER)
        model.own_findings = (*own, *unreachable)
        model.findings = {f"{TOWN}/{TOWN}": TownFindings(at_us=model.now_us)}

    def _publish_findings(self) -> None:
        model = self._model
        own = {each.key for each in model.own_findings}
        about_sellers = dict[str, tuple[Alert, ...]]()
        about_town = list[Alert]()
        for each in model.alerts.present.values():
            if each.code in {AlertCode.EVIDENCE, AlertCode.UNSIGNED} or each.subject == RUNNER:
                about_town.append(each)
            elif each.code is AlertCode.SILENT or each.key in own:
                about_sellers[each.subject] = (each,)

        town = TownFindings(
            alerts=tuple(about_town[:FINDINGS_MAX]), posts=self._service.notifications_text
        )
        self._publish(self._own_address, town)
        for seller in self._memory.sellers:
            self._publish(
                self._address_of(seller), TownFindings(alerts=about_sellers.get(seller.name, ()))
            )

    def _publish(self, address: Address, findings: TownFindings) -> None:
        """Publish findings if they are new or due; withdraw empty ones."""
        now_us = self._clock.now_us()
        before = self._published.get(address)
        repeat_us = HEARTBEAT_US if address == self._own_address else REPEAT_US
        is_empty = findings == TownFindings()
        if (
            before
            and (before.alerts, before.posts) == (findings.alerts, findings.posts)
            and (is_empty or abs(now_us - before.at_us) < repeat_us)
        ):
            return
        dated = msgspec.structs.replace(findings, at_us=now_us)
        self._published[address] = dated
        payload = b"" if is_empty else msgspec.json.encode(dated)
        self._link.retain(address.topic(TopicKind.FINDINGS), payload)

    def _print_changes(self) -> None:
        present = self._model.alerts.present
        for each in merged(each for key, each in present.items() if key not in self._printed):
            emit(f"alert: {each.subject}: {each.text}")
        self._printed |= present
        absent = self._printed.keys() - present.keys()
        ended = sorted(key for key in absent if not may_last(self._model, self._printed[key]))
        for each in merged(map(self._printed.pop, ended)):
            emit(f"alert is over: {each.subject}: {each.text}")

    def _address_of(self, seller: ShownAgent) -> Address:
        return Address(self._network, seller.role, seller.topic_name)
