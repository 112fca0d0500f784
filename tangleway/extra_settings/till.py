"""The settings of a till."""

from typing import Annotated

import msgspec

from tangleway.runtime import AgentSettings
from tangleway.settings import MONEY

TILL_ROLE = "till"
"""The role of tills in topics."""

TOKENS_MAX = 200
"""Maximum number of tokens in one request: with signatures of 256 bytes they fit into one
message."""


class TillSettings(AgentSettings, kw_only=True, frozen=True, forbid_unknown_fields=True):
    """The settings of a till, which sells the tokens that fund trips anonymously."""

    value: Annotated[int, MONEY, msgspec.Meta(gt=0)] = 50_000
    """Value of a token. All tokens have the same value, so that none can be recognised. [base
    units]"""
    pack: Annotated[int, msgspec.Meta(ge=1, le=TOKENS_MAX)] = 100
    """Number of tokens that a car buys at a time, whatever a trip costs, so that purchases do not
    reveal trips. Cars have two packs in stock, so one pack should be enough for a trip."""
    position_m: tuple[float, float] = (0.0, 0.0)
    """The till's position in its advert. [m]"""
