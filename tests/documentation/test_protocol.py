"""The page on the protocol says what the code does: names, fields, limits, pictures, an example.

`python -m tests.documentation.test_protocol` draws the page's diagrams anew.
"""

import re
from pathlib import Path

import pytest

from tangleway import negotiation
from tangleway.negotiation import (
    ElementKind,
    Envelope,
    ExternalEvent,
    Performative,
    Phase,
    Role,
    State,
    bill,
    buyer,
    terms,
)
from tangleway.negotiation.dialogue import MOVES
from tangleway.negotiation.states import EventKind
from tests.documentation.state_tables import label, next_state
from tests.support.manual_pages import ROOT, cells

PAGE = ROOT / "docs" / "formats/protocol.md"
TEXT = PAGE.read_text("utf-8")

Move = tuple[Role, EventKind, Performative | ExternalEvent]

LEDGER_LINES: dict[str, list[Move]] = {
    "B->>L: HOLD": [(Role.BUYER, EventKind.SEES, ExternalEvent.PREPARED)],
    "L-->>B: accepted": [(Role.BUYER, EventKind.SEES, ExternalEvent.HELD)],
    "S->>L: is the hold there?": [],
    "L-->>S: it is": [(Role.SELLER, EventKind.SEES, ExternalEvent.HELD)],
    "S->>L: SETTLE (the last voucher)": [(Role.SELLER, EventKind.SEES, ExternalEvent.FINISHED)],
    "L-->>S: accepted": [(Role.SELLER, EventKind.SEES, ExternalEvent.SETTLED)],
    "B->>L: what became of the hold?": [],
    "L-->>B: settled": [(Role.BUYER, EventKind.SEES, ExternalEvent.SETTLED)],
}
"""What the example's lines with the ledger mean to the two sides."""


def rows(heading: str, text: str = TEXT) -> dict[str, list[str]]:
    """Return the rows of the table that begins with a heading, by the name in their first cell."""
    head = f"| {heading} "
    table = text[text.index(head) :].split("\n\n")[0].splitlines()[2:]
    reported = [cells(row) for row in table if row.startswith("|")]
    return {cell[0].strip("`"): cell[1:] for cell in reported}


def diagram(role: Role) -> Path:
    """Return the file with a side's states and moves, as a Mermaid diagram."""
    return ROOT / "docs" / "pictures" / f"{role}.mermaid"


def phase_diagram(role: Role) -> str:
    """Return a side's table as a Mermaid diagram, with an arrow for each move."""
    lines = ["stateDiagram-v2", f"    [*] --> {Phase.ASKED}"]
    for phase, table_moves in MOVES[role].items():
        for events, leads_to, only_if in table_moves:
            condition = f" [{only_if.__name__.replace('_', ' ').strip()}]" if only_if else ""
            lines.append(f"    {phase} --> {leads_to}: {label(events)}{condition}")
    return "\n".join([*lines, f"    {Phase.ENDED} --> [*]"])


@pytest.mark.parametrize("role", Role)
def test_committed_state_diagrams_match_the_transition_tables(role: Role) -> None:
    if diagram(role).read_text("utf-8") != f"{phase_diagram(role)}\n":
        pytest.fail("draw them anew: python -m tests.documentation.test_protocol", pytrace=False)


def test_all_protocol_states_are_documented_with_their_restart_behaviour() -> None:
    reported = rows("state")
    assert list(reported) == list(Phase)
    assert all(after_restart for _, after_restart in reported.values())


def test_all_message_envelope_fields_are_documented_in_wire_order() -> None:
    assert list(rows("field of the envelope")) == list(Envelope.__struct_fields__)


def test_every_tariff_element_kind_is_documented() -> None:
    page = (ROOT / "docs/formats/tariff-format.md").read_text("utf-8")
    assert list(rows("element", page)) == [str(kind) for kind in ElementKind]


def test_documented_protocol_limits_match_the_code() -> None:
    for value, name in rows("limit").values():
        number = float(re.sub(r"[^\d.]", "", value))
        found = [
            getattr(module, name.strip("`"))
            for module in (negotiation, bill, terms, buyer)
            if hasattr(module, name.strip("`"))
        ]
        assert found, f"{name} is no limit of negotiation"
        assert float(found[0]) == number, f"{name} is {found[0]}, not {value}"


def example() -> list[str]:
    """Return the lines of the example in which somebody says something."""
    block = re.search(r"sequenceDiagram\n(.*?)```", TEXT, re.DOTALL)
    assert block is not None
    lines = [line.strip() for line in block[1].splitlines()]
    return [line for line in lines if not line.startswith(("participant", "Note"))]


def moves(line: str) -> list[Move]:
    """Return what a line of the example means to the two sides."""
    if line in LEDGER_LINES:
        return LEDGER_LINES[line]
    spoken = re.fullmatch(r"([BS])->>([BS]): (\w+)( \(final\))?", line)
    assert spoken is not None, f"nobody understands {line!r}"
    speaker, listener = (Role.BUYER, Role.SELLER) if spoken[1] == "B" else (Role.SELLER, Role.BUYER)
    word = Performative(spoken[3])
    return [(speaker, EventKind.SENDS, word), (listener, EventKind.HEARS, word)]


def test_documented_message_exchange_is_valid_and_ends_settled() -> None:
    """Both tables allow each line of the example, which leads both sides to SETTLED."""
    states = dict.fromkeys(Role, State.NEW)
    for line in example():
        for role, way, what in moves(line):
            states[role] = next_state(role, states[role], (way, what))
    assert states == dict.fromkeys(Role, State.SETTLED)


if __name__ == "__main__":
    for role in Role:
        diagram(role).write_text(f"{phase_diagram(role)}\n", "utf-8")
