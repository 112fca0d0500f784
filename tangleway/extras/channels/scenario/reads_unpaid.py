"""A data subscriber that pays for the first messages, then stops paying, but still wants to read.

The publisher must not send it any further keys.
"""

import sys

from scenarios.adversaries.stops_paying import TightWallet
from scenarios.adversaries.tampering import with_wallet
from tangleway.extras.channels import ReaderSettings
from tangleway.extras.channels.scenario.reader import READER_ROLE, DataReader
from tangleway.runtime import AgentKind, Runtime


def unpaid_reader(settings: ReaderSettings, runtime: Runtime) -> DataReader:
    """Return a subscriber that stops paying."""
    return DataReader(settings, with_wallet(runtime, TightWallet))


KIND = AgentKind(role=READER_ROLE, settings_type=ReaderSettings, agent_type=unpaid_reader)

if __name__ == "__main__":
    sys.exit(KIND.run())
