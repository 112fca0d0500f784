"""Runs `data verify`: prints what a file of evidence proves, and writes excerpts of it."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from ledger_core import CheckFailedError, Policy
from tangleway.basics.private_files import write_private
from tangleway.basics.terminal_lines import say, say_json
from tangleway.extras.channels.checked_slices import ChannelMessage
from tangleway.extras.channels.errors import ChannelError
from tangleway.extras.channels.evidence import (
    ReceiptEvidence,
    SliceEvidence,
    encode_line,
    read_evidence,
)
from tangleway.extras.channels.frames import Channel
from tangleway.extras.channels.gaps import absence_text, messages_text, time_text
from tangleway.extras.channels.running.terminal import message_facts, print_notice
from tangleway.extras.channels.verification import Findings, excerpt, verify_evidence

NAMED_LINES_MAX = 20
"""Maximum number of skipped lines that are named one by one."""


@dataclass(frozen=True, kw_only=True)
class VerifyOptions:
    """The options of `data verify`."""

    policy: Policy | None
    show: bool
    json: bool


def write_excerpt(file: Path, channel: Channel, *, only: Sequence[str], out: Path) -> None:
    """Write the evidence for some messages to a file.

    Raises:
        ChannelError: A message is not in the file, or `out` cannot be written.
    """
    chosen = []
    for word in (word.strip() for words in only for word in words.split(",")):
        if (found := re.fullmatch(r"([0-9]{1,20})\.([0-9]{1,10})", word)) is None:
            raise ChannelError(f"{word!r} names no message: give SLICE.PLACE, as --show prints it")
        chosen.append((int(found[1]), int(found[2])))
    if out.is_file() and out.stat().st_size:
        raise ChannelError(f"{out} exists: name a new file")

    items = list(excerpt(channel, read_evidence(file), chosen))
    try:
        write_private(out, b"".join(map(encode_line, items)))
    except OSError as error:
        raise ChannelError(f"cannot write {out}: {error.strerror}") from error
    has_receipt = any(isinstance(item, ReceiptEvidence) for item in items)
    receipt = "with the ledger's receipt" if has_receipt else "without a receipt of the ledger"
    print_notice(f"wrote {messages_text(len(set(chosen)))} to {out}, {receipt}")
    if others := sum(it.messages.count(None) for it in items if isinstance(it, SliceEvidence)):
        print_notice(
            f"its key also belongs to {messages_text(others)} of the same second: share it only"
            " with somebody who may know their topics, and guess their text"
        )


def run_verifier(file: Path, channel: Channel, options: VerifyOptions) -> int:
    """Check a file, print the result, and return the exit code.

    Raises:
        ChannelError: The file has no evidence.
    """
    skipped = 0

    def skip(number: int) -> None:
        nonlocal skipped
        skipped += 1
        if skipped <= NAMED_LINES_MAX:
            print_notice(f"{file}: line {number} is torn or is not evidence: skipped")

    def show(message: ChannelMessage, at_us: int) -> None:
        if options.show and options.json:
            say_json({"at_us": at_us, **message_facts(message)})
        elif options.show:
            say(_message_line(message, at_us))

    evidence = read_evidence(file, skipped=skip)
    found = verify_evidence(channel, evidence, policy=options.policy, genuine=show)
    if not found.slices and not found.faults:
        raise ChannelError(f"{file} has no signed messages yet: wait a second and try again")
    if found.foreign and found.slices:
        print_notice(f"{file}: the lines of other channels were skipped ({found.foreign})")

    unconfirmed = 0 if options.policy is None else found.slices - found.on_ledger
    is_valid = not found.faults and not unconfirmed
    if options.json:
        names = ("slices", "messages", "missing", "missing_slices", "on_ledger")
        facts = {name: getattr(found, name) for name in (*names, "first_us", "last_us", "faults")}
        gaps = [gap._asdict() for gap in found.gaps]
        absences = [absence._asdict() for absence in found.absences]
        more = {"gaps": gaps, "skipped_lines": skipped + found.foreign, "excerpt": found.is_excerpt}
        say_json({"ok": is_valid, **facts, **more, "absences": absences})
    else:
        _print_findings(found, has_policy=options.policy is not None, is_valid=is_valid)
    return 0 if is_valid else CheckFailedError.exit_code


def _message_line(message: ChannelMessage, at_us: int) -> str:
    facts = message_facts(message)
    content = facts["text"] if "text" in facts else f"(binary, in Base64) {facts['base64']}"
    topic = f"{message.topic}  " if message.topic else ""
    return f"{time_text(at_us)}  {message.slice}.{message.place}  {topic}{content}"


def _print_findings(found: Findings, *, has_policy: bool, is_valid: bool) -> None:
    for fault in found.faults:
        say(f"invalid: {fault}")
    for gap in found.gaps:
        say(f"missing: {gap}")
    for absence in found.absences:
        say(f"possibly missing: {absence_text(absence)}")
    if not found.slices:
        return

    missing = found.missing + sum(gap.messages for gap in found.gaps)
    at_least = "" if all(gap.is_exact for gap in found.gaps) else "at least "
    rest = f"{at_least}{missing} {'was' if missing == 1 else 'were'} not received"
    if found.absences:
        more = f"{rest}, and more" if missing else "some"
        rest = f"{more} may never have reached the publisher"
    if found.is_excerpt and not missing:
        rest = "this is an excerpt"
    ledger = f"; {found.on_ledger} of {found.slices} slices on the ledger" if has_policy else ""
    noun = "message" if found.messages == 1 else "messages"
    say(
        f"{'valid: ' if is_valid else ''}{found.messages} genuine {noun}, published from"
        f" {time_text(found.first_us)} to {time_text(found.last_us)} UTC; {rest}{ledger}"
    )
    if has_policy and found.on_ledger < found.slices:
        say(
            f"unconfirmed: no receipt for {found.slices - found.on_ledger} of the slices, so only"
            " the publisher vouches for their time; a receipt can take a minute"
        )
