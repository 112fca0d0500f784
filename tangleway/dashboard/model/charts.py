"""The charts of the ledger and Tangle screens, with one value per second."""

import msgspec

from tangleway.dashboard.model.series import Series


class Charts(msgspec.Struct, kw_only=True):
    """All charts that do not belong to an agent."""

    accepted: Series = msgspec.field(default_factory=Series)
    """Records accepted. [1/s]"""
