"""Files with changes of policy, beside a policy file: `policy-1042.change` and its copies.

Each operator signs his own copy and passes it on. When the files are read, all signatures of the
same text are combined, so nobody has to merge the copies.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path

import msgspec

from ledger_core import (
    Note,
    NoteFormatError,
    Policy,
    PolicyChange,
    PolicyError,
    VerifierKey,
    has_signed_change,
    policy_terms,
)
from tangleway.basics.user_files import SETTINGS_BYTES_MAX, read_file
from tangleway.basics.whole_files import write_whole
from tangleway.node.errors import PolicyFileError
from tangleway.settings import text_of

FILE_ENDING = ".change"
"""The ending of the names of files with a change of policy."""

FILES_MAX = 256
"""Maximum number of files with policy changes that are read. It is enough for one change a month by
each of ten operators, for two years."""

PACKED_SIZE_MAX = 256 * 1_024
"""Maximum size of all changes in one message: a hundred changes with eight validators. [bytes]"""


def read_changes(folder: Path) -> tuple[Note, ...]:
    """Return the changes of policy in a folder, without checking their signatures.

    Args:
        folder: The folder of the trusted policy.

    Raises:
        PolicyFileError: A file is not a change of policy, or there are too many.
    """
    files = sorted(folder.glob(f"*{FILE_ENDING}"))
    if len(files) > FILES_MAX:
        raise PolicyFileError(
            f"{folder} has more than {FILES_MAX} policy changes: delete copies of the same change."
        )
    return tuple(read_change(file)[0] for file in files)


def read_change(file: Path) -> tuple[Note, PolicyChange]:
    """Read a signed change of policy from a file. Return the signed note, and the change in it.

    Raises:
        PolicyFileError: The file cannot be read, or is not a change of policy.
    """
    try:
        note = Note.parse(text_of(read_file(file, SETTINGS_BYTES_MAX)).encode())
        return note, PolicyChange.parse(note.text)
    except OSError as error:
        raise PolicyFileError(f"{file} cannot be read: {error.strerror}.") from error
    except (NoteFormatError, PolicyError, UnicodeError) as error:
        raise PolicyFileError(f"{file}: {error}") from error


def save_change(folder: Path, note: Note) -> Path:
    """Save a change of policy, or add its signatures to the saved one; return the file."""
    size = PolicyChange.parse(note.text).size
    for number in count(1):  # A quiet ledger may have several changes at one size.
        file = folder / f"policy-{size}{f'-{number}' if number > 1 else ''}{FILE_ENDING}"
        saved = read_change(file)[0] if file.exists() else note
        if saved.text == note.text:
            break
    write_whole(file, saved.signed_by(*note.signatures).encode())
    return file


def pack_changes(notes: Iterable[Note]) -> bytes:
    """Return changes of policy as one message, each with the signatures of all its copies."""
    merged: dict[str, Note] = {}
    for note in notes:
        merged[note.text] = merged.get(note.text, note).signed_by(*note.signatures)
    return msgspec.msgpack.encode([note.encode() for note in merged.values()])


def unpack_changes(message: bytes) -> list[Note]:
    """Return the changes in a message, without checking signatures; none if it is invalid."""
    if len(message) > PACKED_SIZE_MAX:
        return []
    try:
        notes = [Note.parse(each) for each in msgspec.msgpack.decode(message, type=list[bytes])]
        for note in notes:
            PolicyChange.parse(note.text)
    except (msgspec.DecodeError, NoteFormatError, PolicyError):
        return []
    return notes


def is_same_policy(one: Policy, other: Policy) -> bool:
    """Return whether two policies agree in all that a change of policy names."""
    has_same_keys = one.log == other.log and set(one.validators) == set(other.validators)
    return has_same_keys and one.quorum == other.quorum


def follow_changes(
    policy: Policy, offered: Iterable[Note], *, followed: Sequence[Note] = ()
) -> tuple[Policy, list[Note]]:
    """Return the latest policy to which quorums lead from a trusted one, and all changes up to it.

    Args:
        offered: Changes from any source.
        followed: The changes that have led to `policy`. A network can return to an earlier policy,
            so neither these nor older ones count again.
    """
    chain = list(followed)
    size = PolicyChange.parse(chain[-1].text).size if chain else 0
    changes = [(PolicyChange.parse(note.text), note) for note in offered]
    changes.sort(key=lambda each: each[0].size)
    while True:
        for change, note in changes:
            is_next = change.size >= size and is_same_policy(change.old, policy)
            is_new = all(note.text != each.text for each in chain)
            if is_next and is_new and len(policy_terms(policy, [note])) > 1:
                policy = replace(change.new, snapshot_every=policy.snapshot_every)
                size = change.size
                chain.append(note)
                break
        else:
            return policy, chain


def former_logs(log: VerifierKey, changes: Iterable[Note]) -> tuple[VerifierKey, ...]:
    """Return the earlier keys of a log. Only changes that the log itself has signed count.

    Args:
        log: The log's current key.
        changes: Changes of policy.
    """
    known = [(PolicyChange.parse(note.text), note) for note in changes]
    found = [log]
    for key in found:  # the list grows during the loop
        found += [
            change.old.log
            for change, note in known
            if change.new.log == key
            and change.old.log not in found
            and has_signed_change(note, key)
        ]
    return tuple(found[1:])
