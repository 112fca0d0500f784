"""Requests that no browser sends cause no error, with which strangers could fill the log."""

import asyncio
from pathlib import Path

import pytest

from tests.support.kiosk.bank_card_town import SQUARE, open_street

FORM = b"POST /card HTTP/1.1\r\nContent-Type: application/x-www-form-urlencoded; charset=utf-7"


@pytest.mark.parametrize(
    ("head", "body", "status"),
    [
        (b"GET /at/square HTTP/1.1\r\nCookie: phone=\xff", b"", b"200"),
        (FORM, b"code=a&seller=%2B2AA-", b"400"),
    ],
    ids=["cookie", "form"],
)
async def test_invalid_unicode_in_a_cookie_or_form_causes_no_server_error(
    tmp_path: Path, head: bytes, body: bytes, status: bytes
) -> None:
    async with open_street(tmp_path, SQUARE) as street:
        host, origin = street.settings.listen, street.settings.origin
        headers = f"\r\nHost: {host}\r\nOrigin: {origin}\r\nContent-Length: {len(body)}\r\n\r\n"
        reader, writer = await asyncio.open_connection(*host.split(":"))
        writer.write(head + headers.encode() + body)
        answer = await reader.readline()
        writer.close()
        await writer.wait_closed()
    assert answer.split()[1] == status
