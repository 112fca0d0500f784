"""Simulates a scenario in one process, with virtual time and one random seed.

- `loop`: an asyncio event loop that never waits; `clock`: each agent's own clock, right or wrong.
- `network`, `transport`, `broker`: carry messages, which may be delayed, lost or repeated.
- `disk`: only synced data survives a crash.
- `ledger_process`: the real node's core, with the real client; `agent_process`: the live agents'
  code; `validator_process`: a validator. All can crash at any time and restart.
- `trust`: observes signatures, finality and alarms.
- `trouble`: random faults; `injected_bugs`: deliberate bugs that the checks must find.
- `world` contains everything; `play` runs a scenario and checks the invariants; `seeds` runs a
  scenario with many seeds.

This package does not know how agents work, and agents do not know that they are simulated.
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
