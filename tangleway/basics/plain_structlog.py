"""Loads structlog without rich: import this first, before anything that imports structlog.

structlog loads rich, pygments and attrs if they are installed, for coloured tracebacks. Agents and
nodes log plain lines, so this would only cost them time and memory at each start. Other modules can
still import rich.
"""

import sys

if "rich" not in sys.modules:
    sys.modules["rich"] = None  # type: ignore[assignment]  # Python's mark for "not installed"
    try:
        import structlog  # noqa: F401
    finally:
        del sys.modules["rich"]
