"""Each recorded town is converted and read, also if only a slow test continues it."""

import re

import pytest

from tangleway.negotiation import DialogueState
from tangleway.runtime.journal.note_kinds import declared_kinds
from tests.released.releases import recorded
from tests.released.stored_fields import import_declarations
from tests.released.stored_town import town_of
from tests.support.town.town import Town


@pytest.fixture(scope="module")
def note_kinds():
    """Return the kinds of notes with the patterns of their names, the longest first."""
    import_declarations()
    kinds = sorted(declared_kinds(), key=lambda each: (-len(each.pattern), each.pattern))
    return [(pattern_of(each), each) for each in kinds]


def pattern_of(kind):
    name = ("driver/" if kind.of_driver else "") + kind.pattern
    return re.compile(".*".join(map(re.escape, name.split("{}"))))


@pytest.mark.parametrize("kind", ["car_parks", "debts", "kiosks", "purchases", "stations"])
async def test_each_recorded_session_and_note_is_readable_after_its_conversion(kind, note_kinds):
    for name, left in recorded(kind).items():
        town = await town_of(left, Town(), outage_s=5)
        for agent, saved in left["journals"].items():
            journal = town.journals[agent]
            states = [DialogueState.decode(each.snapshot) for each in await journal.sessions()]
            paid = [entry["paid"] for entry, _, _ in saved["sessions"]]
            assert sorted(each.paid for each in states) == sorted(paid), name

            damaged = []
            for note, value in (await journal.notes("")).items():
                if found := [each for pattern, each in note_kinds if pattern.match(note)]:
                    found[0].reporting_to(damaged.append).unpack(note, value)
            assert damaged == [], name
