"""Which modules may change a connector's state."""

import ast
from collections import defaultdict
from pathlib import Path

from charger_agent.drivers import ocpp


def test_each_connector_field_is_written_by_at_most_one_other_module():
    writers = defaultdict(set)
    for file in Path(ocpp.__file__).parent.rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                writers[ast.unparse(node).partition("connector.")[2]].add(file.stem)

    fields = [name for name in writers if name.startswith(("state.", "session."))]
    assert "session.limit" in fields
    assert {name: writers[name] for name in fields if len(writers[name]) > 1} == {}
