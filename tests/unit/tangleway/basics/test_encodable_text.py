"""Output in an old encoding keeps its columns, and JSON keeps its meaning."""

import io
import json
from contextlib import redirect_stdout
from types import SimpleNamespace

import pytest
from rich.cells import cell_len

from tangleway.basics.encodable_text import SIMILAR, encodable
from tangleway.basics.terminal_lines import say_encoded
from tangleway.cli.terminal.table_output import PRINTED, write_table

TEXT = "╭─▃ ● Zoe\u0308 Łukasz Ä 会員 🚗 2.50 € …"


@pytest.mark.parametrize("encoding", ["ascii", "latin-1", "iso-8859-15", "cp437", "utf-8"])
def test_output_in_legacy_encodings_keeps_its_text_width_and_json_values(encoding):
    assert cell_len(encodable(TEXT, encoding).encode(encoding).decode(encoding)) == cell_len(TEXT)

    with redirect_stdout(io.TextIOWrapper(io.BytesIO(), encoding, SIMILAR)) as output:
        say_encoded(json.dumps(TEXT, ensure_ascii=False).encode())
    assert json.loads(output.buffer.getvalue()) == TEXT


@pytest.mark.parametrize(("name", "encoding"), [("Zoë", "latin-1"), (TEXT, "utf-8")])
def test_redirected_csv_keeps_every_character(name, encoding):
    with redirect_stdout(io.TextIOWrapper(io.BytesIO(), "latin-1", SIMILAR)) as output:
        write_table(SimpleNamespace(head=["name"], rows=[[name]]), PRINTED)
    assert output.buffer.getvalue().decode(encoding).splitlines() == ["name", name]
