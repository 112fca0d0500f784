"""A session that writes down what it does."""

from collections.abc import Coroutine, Iterable

from tangleway.negotiation import BuyerDialogue, Command, Instant, Needs
from tangleway.runtime import Runtime
from tangleway.runtime.sessions.session import Session


class Recorder(Session):
    """A session that writes down what it does, and what the journal knew at that time."""

    def __init__(self, runtime: Runtime, dialogue: BuyerDialogue) -> None:
        super().__init__(runtime, dialogue)
        self.journal = runtime.journal
        self.frames: list[bytes] = []
        self.known: list[int] = []
        self.commands: list[Command] = []
        self.standing: list[Coroutine[object, object, None]] = []

    def background_tasks(self) -> Iterable[Coroutine[object, object, None]]:
        """Return what the test wants to go on."""
        return self.standing

    async def send(self, frame: bytes) -> None:
        """Write a frame down."""
        self.frames.append(frame)
        said = await self.journal.messages(self.memory.dialogue.hex())
        self.known.append(len(said))

    async def carry_out(self, command: Command) -> None:
        """Write a command down."""
        self.commands.append(command)


def call(session: Recorder, now: Instant) -> list[Command]:
    """Call the seller."""
    assert isinstance(session._dialogue, BuyerDialogue)
    return session._dialogue.call(Needs(energy_wh=1_000), now)
