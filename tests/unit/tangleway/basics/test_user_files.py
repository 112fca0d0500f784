"""Each reader refuses a file past its limit, and names the limit."""

import gzip
import io
import zipfile
from functools import partial
from pathlib import Path

import pytest
import structlog

from ledger_core import Currency, TanglewayError
from tangleway.basics import user_files
from tangleway.basics.user_files import GB, MB, FileTooLargeError, read_file, unpacked
from tangleway.cli.arguments.folder_owner import _data_places, _root_of
from tangleway.cli.receipt.show import _read_session
from tangleway.extras.community.folder import read_content
from tangleway.kiosk.bank.stripe_key import read_stripe_key
from tangleway.kiosk.members.member_file import MemberFile
from tangleway.node.cosigning.changes import read_change
from tangleway.operations.backups.backup_folder import read_manifest
from tangleway.session_replay.tables import table_of
from tangleway.settings import read_key, read_password, read_table
from tangleway.table_readers import table_text, workbooks
from vehicle_agent.real.listed_sellers import read_sellers


@pytest.fixture
def huge(tmp_path):
    """A sparse file of 3 GB."""
    (file := tmp_path / "backup.json").touch(0o600)
    with file.open("wb") as opened:
        opened.truncate(3 * GB)
    yield file
    file.unlink()


@pytest.mark.parametrize(
    ("read", "limit"),
    [
        (read_table, "1 MB"),
        (read_change, "1 MB"),
        (read_sellers, "5 MB"),
        (_read_session, "50 MB"),
        (lambda file: read_manifest(file.parent), "50 MB"),
        (read_content, "200 MB"),
        (partial(table_of, what="sessions"), "2 GB"),
        (read_key, "128 bytes"),
        (read_stripe_key, "1,024 bytes"),
        (read_password, "4,096 bytes"),
    ],
)
def test_huge_file_is_refused_with_the_limit(huge, read, limit):
    with pytest.raises(TanglewayError, match=f"larger than the limit of {limit}"):
        read(huge)


def test_huge_members_file_is_reported_with_the_limit(huge):
    found = MemberFile(huge, currency=Currency("EUR"), log=structlog.get_logger()).content()
    assert found.problems[0].endswith("larger than the limit of 5 MB")


def test_root_looks_past_huge_and_deeply_nested_files(huge):
    folder = huge.parent
    (nested := folder / "site.toml").write_text(f"data = {'[' * 5_000}{']' * 5_000}")

    assert list(_root_of(folder)) == []
    assert list(_data_places(folder, [huge, nested])) == list(_data_places(folder, []))


def test_endless_device_is_refused():
    with pytest.raises(FileTooLargeError):
        read_file(Path("/dev/zero"), MB)


@pytest.mark.parametrize("tail", [b"", gzip.compress(b"")], ids=["stated size", "false size"])
def test_compressed_file_is_refused_beyond_the_limit(monkeypatch, tail):
    monkeypatch.setattr(user_files, "UNPACKED_BYTES_MAX", MB)

    assert unpacked(gzip.compress(bytes(MB)) + tail) == bytes(MB)
    with pytest.raises(FileTooLargeError, match="unpacks to more than the limit of 1 MB"):
        unpacked(gzip.compress(bytes(MB + 1)) + tail)


def test_workbook_is_refused_by_its_unpacked_size(monkeypatch):
    monkeypatch.setattr(workbooks, "UNPACKED_BYTES_MAX", MB)
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("xl/worksheets/sheet1.xml", bytes(MB + 1))

    with pytest.raises(TanglewayError, match="unpacks to more than the limit of 1 MB"):
        table_text(content.getvalue(), name="prices.xlsx")
