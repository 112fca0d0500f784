"""Which modules may change a connector's state."""

import ast
from collections import defaultdict
from pathlib import Path

from charger_agent.drivers import ocpp


def test_each_field_of_a_connectors_state_is_assigned_in_only_one_outside_module():
    writers = defaultdict(set)
    for file in Path(ocpp.__file__).parent.rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                writers[ast.unparse(node).partition("connector.")[2]].add(file.stem)

    fields = [name for name in writers if name.startswith(("state.", "session."))]
    assert "session.limit" in fields
    assert {name: writers[name] for name in fields if len(writers[name]) > 1} == {}
