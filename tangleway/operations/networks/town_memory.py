"""Keeps the model of `ledger run` and its file of sellers in step."""

from pathlib import Path

from ledger_core import UnavailableError
from tangleway.alerts.alert import AlertCode
from tangleway.alerts.faults import Faults
from tangleway.alerts.kinds.network import SELLERS_NOT_SAVED
from tangleway.dashboard.model import Model, ShownAgent
from tangleway.negotiation import SELLERS
from tangleway.operations.networks.known_sellers import (
    SELLERS_MAX,
    KeptEvidence,
    KnownSeller,
    KnownSellers,
)


class TownMemory:
    """Stores sellers and evidence, and drops what `ledger forget` has removed from the file.

    The model has the present state, so the watch goes on while the file cannot be used.
    """

    def __init__(self, folder: Path, model: Model) -> None:
        self._known = KnownSellers(folder)
        self._model = model
        self._stored: dict[str, KnownSeller] = {}  # By the agent's name in the model.
        self._stored_evidence: set[str] = set()
        self._read_ns = 0
        self.faults = Faults()

    @property
    def sellers(self) -> list[ShownAgent]:
        """The sellers that should be there."""
        return [each for each in self._model.agents.values() if each.is_remembered]

    def update(self) -> list[ShownAgent]:
        """Exchange changes with the file; return the absent sellers that are now forgotten."""
        forgotten = []
        self.faults = Faults()
        self._follow_model()
        try:
            if not self._known.file.exists():
                self._known.save(())
            if (changed_ns := self._known.file.stat().st_mtime_ns) != self._read_ns:
                forgotten = self._read_sellers()
                self._read_evidence()
                self._read_ns = changed_ns
            self._save_changes()
        except (UnavailableError, OSError) as error:
            self.faults.add("sellers", SELLERS_NOT_SAVED.quoting(str(error)))
        return forgotten

    def _follow_model(self) -> None:
        model = self._model
        room = SELLERS_MAX - len(self.sellers)
        for agent in model.agents.values():
            if not agent.is_present(model.now_us):
                if silence := model.alerts.present.get(f"{AlertCode.SILENT} {agent.name}"):
                    agent.missed_us = silence.at_us
                continue
            agent.missed_us = 0
            if agent.role in SELLERS and agent.endpoint and not agent.is_remembered:
                agent.is_remembered, room = room > 0, room - 1
        if room < 0:
            self.faults.add("sellers", SELLERS_NOT_SAVED(count=SELLERS_MAX))

    def _read_sellers(self) -> list[ShownAgent]:
        model = self._model
        stored = dict[str, KnownSeller]()
        for row in self._known.all():
            if agent := model.find_or_add_agent(row.role, row.name):
                stored[agent.name] = row
                if not agent.is_remembered:
                    agent.is_remembered = True
                    agent.missed_us = row.silent_since_us
                    agent.key = agent.key or row.key
                    agent.endpoint = agent.endpoint or row.endpoint
        removed, self._stored = self._stored.keys() - stored.keys(), stored
        absent = [name for name in removed if not model.agents[name].is_present(model.now_us)]
        return [model.agents.pop(name) for name in absent]

    def _read_evidence(self) -> None:
        alerts = self._model.alerts
        stored = self._known.evidence()
        subjects = {each.subject for each in stored}
        for key, each in list(alerts.evidence.items()):
            if each.subject in self._stored_evidence - subjects:
                alerts.acknowledge(alerts.present[key].id)
        for row in stored:
            alerts.add_evidence(row.subject, row.problem, row.at_us)
        self._stored_evidence = subjects

    def _save_changes(self) -> None:
        sellers = {each.name: _row_of(each) for each in self.sellers if not self._is_stored(each)}
        evidence = [
            KeptEvidence(subject=each.subject, problem=each.problem, at_us=each.at_us)
            for each in self._model.alerts.evidence.values()
            if each.subject not in self._stored_evidence
        ]
        if sellers or evidence:
            self._known.save([*sellers.values(), *evidence])
            self._stored |= sellers
            self._stored_evidence |= {each.subject for each in evidence}
            self._read_ns = 0

    def _is_stored(self, agent: ShownAgent) -> bool:
        row = self._stored.get(agent.name)
        facts = (agent.key, agent.endpoint, agent.missed_us)
        return row is not None and (row.key, row.endpoint, row.silent_since_us) == facts


def _row_of(agent: ShownAgent) -> KnownSeller:
    return KnownSeller(
        role=agent.role,
        name=agent.topic_name,
        key=agent.key,
        endpoint=agent.endpoint,
        silent_since_us=agent.missed_us,
    )
