"""A car that buys tokens honestly, and tries to spend each of them repeatedly.

It repeats its requests, names a token's key epoch in two encodings, and asks the till to pay
several accounts for one token.
"""

import sys

import msgspec

from tangleway.buying import trip_account_group
from tangleway.extras.till import TILL_ROLE, TokenStore
from tangleway.runtime import AgentKind, Connection, Runtime
from vehicle_agent import VehicleSettings

TOKENS = 12
"""Number of tokens that the car buys."""

QUESTIONS = 120
"""Number of attempts to spend the tokens."""

PAUSE_S = 1.0
"""Pause between two attempts. [real s]"""

SEEK_S = 10.0
"""How long the car searches for the till. [real s]"""

HELD = "tokens/held/"
"""Prefix of the journal keys under which a car saves its tokens."""


class RobsTill:
    """A car that tries to spend each of its tokens repeatedly."""

    def __init__(self, settings: VehicleSettings, runtime: Runtime) -> None:
        assert settings.till is not None, "it needs a till to rob"
        self._till = settings.till
        self._runtime = runtime
        self._accounts = trip_account_group(runtime.key_pair)
        self._asked: list[bytes] = []

    async def run(self) -> None:
        """Buy tokens, and spend them repeatedly."""
        runtime = self._runtime
        # The time is negative until the scenario begins.
        await runtime.clock.sleep_story(-runtime.clock.story_s())
        await TokenStore(runtime, self._till).buy(runtime.wallet, TOKENS)
        saved = await runtime.journal.notes(HELD)
        tokens = [msgspec.msgpack.decode(token) for token in saved.values()]
        for number in range(QUESTIONS + len(tokens)):  # The last attempts use the remaining tokens.
            for till in await runtime.discovery.find(TILL_ROLE, SEEK_S):
                connection = runtime.transport.connect(till.endpoint, till.public_key)
                await self._ask(connection, tokens, number)
                await runtime.clock.sleep(PAUSE_S)
                await connection.close()

    async def _ask(self, connection: Connection, tokens: list[list[object]], number: int) -> None:
        chance = self._runtime.random
        # The car starts to use its tokens one after the other, over its whole run.
        used_count = 1 + number * len(tokens) // QUESTIONS
        some = tokens[:used_count] if number < QUESTIONS else [tokens[number - QUESTIONS]]
        message, signature, epoch, is_change = chance.choice(some)
        # A till also accepts 0 for its first epoch, because stored tokens may have it.
        twice = [[message, signature, name, is_change] for name in (epoch, 0)]
        account = self._accounts.fresh_account(1 + number % 5).public_key
        handed_in = chance.choice(
            (twice, twice[:1], twice[1:]) if number < QUESTIONS else (twice[:1],)
        )
        question = {"type": "redeem", "tokens": handed_in, "account": account}
        self._asked.append(msgspec.msgpack.encode(question))
        is_new = number >= QUESTIONS or chance.random() < 0.5
        await connection.send(self._asked[-1] if is_new else chance.choice(self._asked))


KIND = AgentKind(
    role="vehicle", settings_type=VehicleSettings, agent_type=RobsTill, ends_by_itself=True
)

if __name__ == "__main__":
    sys.exit(KIND.run())
