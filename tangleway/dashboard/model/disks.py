"""The reports of agents whose disks are filling up; see `tangleway.runtime.disk_watch`."""

from collections.abc import Mapping
from typing import Any, Self

import msgspec

from tangleway.alerts.kinds.operations import disk_low
from tangleway.alerts.problem import Problem
from tangleway.dashboard.model.numbers import whole


class LowDisk(msgspec.Struct, frozen=True, kw_only=True):
    """The latest report of one agent."""

    heard_us: int
    """When it arrived. [µs]"""
    free_mb: int
    days_left: int | None
    """In how many days the disk is full; None without a forecast."""

    @classmethod
    def of(cls, fields: Mapping[str, Any], at_us: int) -> Self:
        """Return the report in an agent's telemetry."""
        days = fields.get("days_left")
        days_left = None if days is None else whole(days)
        return cls(heard_us=at_us, free_mb=whole(fields.get("free_mb")), days_left=days_left)

    def problem(self) -> Problem:
        """Return the alert."""
        return disk_low(self.free_mb, self.days_left)
