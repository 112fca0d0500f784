"""LibreOffice with German settings shows the numbers of each export's workbook."""

import datetime as dt
import shutil
import subprocess
from decimal import Decimal
from pathlib import Path

import pytest

from tangleway.basics.workbooks import SalesTable
from tangleway.cli.terminal.table_output import write_table

GERMAN = """<oor:items xmlns:oor="http://openoffice.org/2001/registry">
<item oor:path="/org.openoffice.Setup/L10N"><prop oor:name="ooSetupSystemLocale" oor:op="fuse">
<value>de-DE</value></prop></item></oor:items>"""

AS_SHOWN = "csv:Text - txt - csv (StarCalc):59,34,76,1,,0,true,true,true"
"""Cells as they are shown, with semicolons between them, and each text in quotes."""


@pytest.mark.skipif(not shutil.which("soffice"), reason="install libreoffice-calc")
def test_xlsx_export_keeps_numbers_and_texts_intact_in_german_libreoffice(tmp_path: Path) -> None:
    """From a CSV file, it would read 1.053 as 1053."""
    row = (dt.datetime(2027, 2, 1, 9, 30), *map(Decimal, ("1.053", "-0.003", "1.50")), 7)  # noqa: DTZ001
    table = SalesTable("sales", tuple("abcdefg"), [(*row, "=1+1", "12e345678901")], has_cents=True)
    write_table(table, tmp_path / "sales.XLSX")

    (settings := tmp_path / "office/user").mkdir(parents=True)
    (settings / "registrymodifications.xcu").write_text(GERMAN)
    words = [shutil.which("soffice"), f"-env:UserInstallation={settings.parent.as_uri()}"]
    words += ["--headless", "--convert-to", AS_SHOWN, "sales.XLSX"]
    subprocess.run(words, cwd=tmp_path, check=True, capture_output=True, timeout=120)

    _, shown = (tmp_path / "sales.csv").read_text().splitlines()
    assert shown == '2027-02-01 09:30:00;1,053;-0,003;1,50;7;"=1+1";"12e345678901"'
