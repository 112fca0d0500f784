"""What has gone wrong in a simulation."""

from scenarios.simulation import SeedOutcome


def failures(outcome: SeedOutcome) -> list[str]:
    """Return what does not hold, for the message of a failed test."""
    return [f"{each.name}: {each.detail}" for each in outcome.findings if not each.ok]
