"""Prints the messages of a dialogue from both sides' journals, to find faults."""

from collections.abc import Iterator

import msgspec

from scenarios.simulation.agent_process import AgentProcess
from scenarios.simulation.world import World
from tangleway.negotiation import FrameError, unseal
from tangleway.runtime import Entry, JournalMessage

BODY_WIDTH = 150
"""Maximum length of a message's displayed content. [characters]"""

TimedMessage = tuple[float, str, str]
"""A message in a transcript: when it was saved [virtual s], by which agent, and its text."""


async def transcript(world: World, beginning: str) -> list[str]:
    """Return the text of all dialogues whose id starts with `beginning`.

    Each message is one line; the final state on both sides follows.

    Args:
        world: A finished simulation.
        beginning: Prefix of the id, hexadecimal; empty for all dialogues.
    """
    messages_of: dict[str, list[TimedMessage]] = {}
    ends: dict[str, list[str]] = {}
    for process in world.processes:
        for entry in await process.journal.sessions():
            if entry.dialogue.startswith(beginning):
                own = await process.journal.messages(entry.dialogue)
                messages_of.setdefault(entry.dialogue, []).extend(
                    _journal_messages(process, entry, own)
                )
                ends.setdefault(entry.dialogue, []).append(_final_state(process, entry))

    return [
        line
        for dialogue in messages_of
        for line in _dialogue_lines(dialogue, messages_of[dialogue], ends[dialogue])
    ]


def _dialogue_lines(dialogue: str, messages: list[TimedMessage], ends: list[str]) -> Iterator[str]:
    """Yield the lines of one dialogue."""
    yield f"negotiation {dialogue}"
    for at_s, agent, text in sorted(messages):
        yield f"  {at_s:10.3f} s  {agent:14} {text}"
    yield from (f"  {end}" for end in ends)


def _journal_messages(
    process: AgentProcess, entry: Entry, messages: list[JournalMessage]
) -> Iterator[TimedMessage]:
    """Yield the messages in one side's journal."""
    for message in messages:
        at_s = process.journal.said_s[entry.dialogue, message.way, message.number]
        yield at_s, process.name, f"{message.way:5} {message.number:3} {_content(message)}"


def _content(message: JournalMessage) -> str:
    """Return the content of a message, shortened."""
    try:
        body = unseal(message.frame).body
    except FrameError as error:
        return str(error)
    fields = msgspec.to_builtins(body, builtin_types=(bytes,))
    fields.pop("performative", None)
    parts = (f"{name}={_short(value)}" for name, value in fields.items())
    return f"{body.performative:8} {', '.join(parts)}"[:BODY_WIDTH]


def _short(value: object) -> object:
    """Return a value as text, with only the first bytes of binary data."""
    match value:
        case bytes():
            return value.hex()[:8]
        case dict():
            return "(" + ", ".join(f"{key}={_short(item)}" for key, item in value.items()) + ")"
        case list() | tuple():
            return "[" + ", ".join(str(_short(item)) for item in value) + "]"
    return value


def _final_state(process: AgentProcess, entry: Entry) -> str:
    """Return the state of a dialogue in one agent's journal, as a line of text."""
    reason = f" ({entry.reason})" if entry.reason else ""
    return (
        f"{process.name} ({entry.role}, {entry.service}): {entry.state}{reason};"
        f" {entry.quantity} {entry.unit}, billed {entry.billed}, paid {entry.paid}"
    )
