"""Lets a seller without a fixed port listen at the port of its last run.

Buyers learn a new address only from the broker. A parked or charging car may be without it, for
example after the network's password was changed.
"""

from contextlib import suppress

from tangleway.runtime.errors import EndpointError, EndpointInUseError, JournalUnavailableError
from tangleway.runtime.journal.note_kinds import NoteKind, forget_damaged
from tangleway.runtime.journal.notes import JournalNotes
from tangleway.runtime.links import Listener
from tangleway.runtime.runtime import Runtime

PORT_NOTE = NoteKind("listen/port", str, encoding="text", if_damaged=forget_damaged)
"""Journal key of the port at which the agent has last listened."""


async def listen_as_before(runtime: Runtime, endpoint: str) -> Listener:
    """Listen at an endpoint; if its port is `*`, prefer the port of the last run.

    Raises:
        EndpointInUseError: Another program uses the fixed port.
        EndpointError: The address is invalid, or this machine does not have it.
    """
    if not endpoint.endswith(":*"):
        return runtime.transport.listen(endpoint, runtime.key_pair)

    if port := await JournalNotes(runtime.journal, PORT_NOTE).get():
        earlier = endpoint.removesuffix("*") + port
        try:
            return runtime.transport.listen(earlier, runtime.key_pair)
        except EndpointInUseError:
            runtime.log.warning("the port of the last run is in use", endpoint=earlier)
        except EndpointError:
            pass  # If the host is the cause, the next attempt names it.

    listener = runtime.transport.listen(endpoint, runtime.key_pair)
    with suppress(JournalUnavailableError):  # The first sale reports a full disk.
        await JournalNotes(runtime.journal, PORT_NOTE).set("", listener.endpoint.rpartition(":")[2])
    return listener
