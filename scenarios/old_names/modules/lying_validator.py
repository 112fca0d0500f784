"""The old name of `scenarios.adversaries.lying_validator`, also for `python -m`."""

import sys

from scenarios.adversaries.lying_validator import LyingJudge, main, other_tree

__all__ = ["LyingJudge", "main", "other_tree"]

if __name__ == "__main__":
    sys.exit(main())
