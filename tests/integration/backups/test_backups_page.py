"""The pages on backups and keys, followed command by command with real processes."""

import asyncio
import base64
import hashlib
import re
import shlex
import shutil
import signal
import sqlite3
import subprocess
from collections.abc import Callable
from contextlib import closing, suppress
from functools import reduce
from pathlib import Path

import psycopg
import pytest

from ledger_core import TOKEN, KeyPair
from tangleway.buying import read_card
from tangleway.cli.wallet import secrets as wallet_secrets
from tangleway.operations.folders.in_use import is_ledger_in_use
from tangleway.wallet import (
    OpenWallet,
    Seed,
    WrongPasswordError,
    create_keystore,
    encode_address,
    keystore,
    open_keystore,
)
from tangleway.wallet.sealing import Cost
from tests.support.manual_pages import FENCE, ROOT
from tests.support.patience import until
from tests.support.processes.owners_business import START_KIOSK, START_SITE, Shop, new_shop
from tests.support.processes.postgres_server import PostgresServer
from tests.support.wallet.published import WORDS

PAGE = "\n#".join(
    (ROOT / "docs" / name).read_text("utf-8")
    for name in ("operating/backups.md", "operating/keys.md", "reference/separate-programs.md")
)


def commands(heading: str) -> list[str]:
    """Return the commands below a heading."""
    text = PAGE.split(f"# {heading}\n")[1].split("\n##")[0]
    lines = [line for _, block in FENCE.findall(text) for line in block.splitlines()]
    return [line.removeprefix("$ ") for line in lines if line.startswith("$ ")]


def follow(shop: Shop, heading: str, meant: dict[str, str]) -> str:
    """Give the commands below a heading, with other places; return their output.

    The shop's programs run separately, so the caller starts them where the page has `site run`.
    """
    output = ""
    assert commands(heading)
    for written in commands(heading):
        line = reduce(lambda text, each: text.replace(*each), meant.items(), written)
        line = re.sub(r"\$\((.*)\)", lambda inner: shop.do(inner[1]).strip(), line)
        if line.startswith("cd "):
            shop.folder = Path(line.removeprefix("cd "))
        elif line == "tangleway site run":
            continue
        elif line.endswith(" &"):
            shop.start(line.removesuffix(" &"))
        elif line.startswith("tangleway "):
            output += shop.do(line)
        else:
            subprocess.run(["sh", "-c", line], cwd=shop.folder, check=True)
    return output


def move_ledger(shop: Shop, meant: dict[str, str]) -> None:
    """Move to a new ledger as the page says for separate programs, and make a backup."""
    follow(shop, "Move to a new ledger", meant)
    shop.do(*re.findall("`(tangleway ledger renew data-2 .*?)`", PAGE))
    shop.start(f"{START_SITE}-2")
    shop.start(START_KIOSK)
    shop.do(f"tangleway backup site.toml kiosk.toml -o {meant['/mnt/backup/mill']}-2")


def charged(shop: Shop, code: str) -> int:
    """Charge with a card, and return what that has taken from the cards. [base units]"""
    before = cards(shop)["owed"]
    asyncio.run(shop.charge(code))
    cost = before - cards(shop)["owed"]
    assert cost > 0
    return cost


def cards(shop: Shop) -> dict[str, int]:
    return shop.ask("tangleway kiosk cards kiosk.toml")


def test_prepaid_card_still_buys_after_each_documented_restore_and_key_rotation(
    tmp_path: Path,
) -> None:
    thief = encode_address(KeyPair.generate().public_key, network="pilot")
    backup, new = tmp_path / "backup/mill", tmp_path / "new"
    meant = {"/mnt/backup/mill": str(backup), "/srv/mill": str(new), "pilot1…": thief}
    meant["backup mill"] = "backup site.toml kiosk.toml"
    with new_shop(tmp_path / "old") as shop:
        shop.start(START_SITE)
        shop.add_kiosk()
        shop.start(START_KIOSK)
        code = shop.new_card(10)
        earned = charged(shop, code)

        assert "MISSING" not in follow(shop, "Back up and restore", meant)
        refused = shop.attempt(f"tangleway restore {backup} --to {new}")
        assert (refused.returncode, new.exists()) == (4, False)
        assert "is still running" in refused.stderr

        shop.stop()
        shutil.rmtree(shop.folder)
        shop.folder = tmp_path
        assert "is on their cards again" in follow(shop, "Restore on a new machine", meant)
        shop.start(START_SITE)
        shop.start(START_KIOSK)
        assert cards(shop)["owed"] == 10 * TOKEN - earned

        shop.stop("charger")
        old_key = shop.key("data/charger.key")
        (new / "data/charger.key").unlink()
        assert "restored data/charger.key" in follow(shop, "A missing file", meant)
        assert "follow by themselves" in follow(shop, "A new key for a site", meant)
        shop.start(START_SITE)
        assert "MISSING" not in follow(shop, "Back up and restore", meant)
        assert shop.key("data/charger.key") != old_key
        earned += charged(shop, code)

        shop.stop("kiosk")
        old_card = read_card(new / "kiosk-money.toml")
        follow(shop, "A new money card for a kiosk", meant)
        assert read_card(new / "kiosk-money.toml") != old_card

        before = shop.ask("tangleway ledger supply data")
        follow(shop, "A new key for the treasury", meant)
        address = encode_address(shop.key("data/treasury.key"), network="pilot")
        assert address != before["address"]
        assert shop.ask("tangleway ledger supply data") == before | {"address": address}

        shop.do(f"tangleway ledger credit data {thief} 5000")
        [history] = re.findall("`(tangleway wallet history .*?)`", PAGE)
        assert thief in shop.do(history)
        shop.stop()
        move_ledger(shop, meant)
        earned += charged(shop, code)

        assert shop.ask("tangleway ledger supply data-2")["circulating"] == 101 * TOKEN
        assert cards(shop)["account"] == 101 * TOKEN - earned

        site = "--key-file data-2/charger.key"
        balance = shop.ask(f"tangleway wallet show {site}")["balance"]
        shop.do(f"tangleway wallet send {address} 0.001 {site}")
        assert shop.ask(f"tangleway wallet show {site}")["balance"] == balance - TOKEN // 1_000
        refused = shop.attempt(f"tangleway wallet show {site} --card kiosk-money.toml")
        assert (refused.returncode, "leave out --card" in refused.stderr) == (2, True)


def test_documented_journal_copy_includes_data_in_the_write_ahead_log(tmp_path: Path) -> None:
    """Its site was killed, so its latest data is in the write-ahead log."""
    with new_shop(tmp_path / "shop") as shop:
        with closing(sqlite3.connect(shop.folder / "journal.db")) as killed:
            killed.executescript("PRAGMA journal_mode = WAL; CREATE TABLE cars (inside)")
            follow(shop, "Two sellers with one journal", {"square": "park"})
        with closing(sqlite3.connect(shop.folder / "park.db")) as copy:
            assert copy.execute("SELECT count(*) FROM cars").fetchone() == (0,)


def test_documented_command_changes_the_wallet_password(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cheap, file = Cost(operations=1, memory_bytes=8192), tmp_path / "wallet.json"
    wallet = OpenWallet("pilot", Seed.from_words(WORDS))
    create_keystore(file, wallet, b"the old one", cost=cheap)
    typed = iter(["the old one", "only I know this", "only I know this"])
    monkeypatch.setattr(keystore, "MODERATE", cheap)
    monkeypatch.setattr(wallet_secrets, "_read_hidden", lambda _: next(typed))
    monkeypatch.setenv("TANGLEWAY_WALLET", str(file))

    with new_shop(tmp_path / "shop") as shop:
        follow(shop, "A wallet's password", {})

    assert open_keystore(file, b"only I know this") == wallet
    with pytest.raises(WrongPasswordError):
        open_keystore(file, b"the old one")


def answer_twice(heading: str, meant: dict[str, str], password: str) -> None:
    """Give the command below a heading, and type a new password and its repetition."""
    (written,) = commands(heading)
    words = [meant.get(word, word) for word in shlex.split(written)]
    typed = f"{password}\n".encode() * 2
    subprocess.run(words, input=typed, check=True, start_new_session=True, timeout=60)


def test_documented_command_changes_a_station_password(tmp_path: Path) -> None:
    file = tmp_path / "cp1"
    file.touch(0o600)
    with new_shop(tmp_path / "shop") as shop:
        follow(shop, "A station's password", {"/etc/tangleway/cp1": str(file)})
    assert re.fullmatch(r"[0-9a-f]{32}\n", file.read_text())
    assert file.stat().st_mode & 0o777 == 0o600


def test_documented_command_changes_the_broker_password(
    tmp_path: Path, server_program: Callable[[str], Path]
) -> None:
    file = tmp_path / "passwords"
    file.touch(0o600)
    program = str(server_program("mosquitto_passwd"))
    meant = {"mosquitto_passwd": program, "/etc/mosquitto/passwords": str(file)}

    answer_twice("A broker's password", meant, "old")
    answer_twice("A broker's password", meant, "new")

    user, _, rounds, salt, digest = file.read_text().split("$")
    expected = hashlib.pbkdf2_hmac("sha512", b"new", base64.b64decode(salt), int(rounds))
    assert (user, base64.b64decode(digest)) == ("mill:", expected)


def test_documented_command_changes_the_database_password(
    postgres_server: PostgresServer, server_program: Callable[[str], Path]
) -> None:
    with postgres_server.connect("public") as connection:
        connection.execute("CREATE ROLE clerk LOGIN PASSWORD 'old'")
    local, remote = (
        url.replace("//tangleway@", "//clerk@")
        for url in (postgres_server.url, postgres_server.tcp_url)
    )
    meant = {
        "psql": str(server_program("psql")),
        "postgresql://tangleway@database/tangleway": local,
    }

    answer_twice("A database's password", meant, "new")

    psycopg.connect(remote, password="new").close()
    with pytest.raises(psycopg.OperationalError, match="password"):
        psycopg.connect(remote, password="old")


async def test_key_rotation_with_open_sales_is_refused_unless_forced(tmp_path: Path) -> None:
    """The site is killed during a charge. Its kiosk is started as systemd would start it."""
    unit = (ROOT / "deployment/tangleway@kiosk.service.d/command.conf").read_text()
    (command,) = re.findall(r"ExecStart=/opt/tangleway/bin/(.*)", unit)
    with new_shop(tmp_path / "shop") as shop:
        shop.start(START_SITE)
        await asyncio.to_thread(shop.add_kiosk)
        shop.start(command.replace("/var/lib/tangleway/kiosk/", ""))
        code, old = await asyncio.to_thread(shop.new_card, 10), shop.key("data/charger.key")
        with suppress(InterruptedError):
            async with shop.charging(code):
                site = shop.running.pop("charger")
                site.send_signal(signal.SIGKILL)
                site.communicate(timeout=60)
                raise InterruptedError
        await until(lambda: not is_ledger_in_use(shop.folder / "data/ledger"), "the node's end")

        refused = await asyncio.to_thread(shop.attempt, "tangleway key site site.toml")
        assert (refused.returncode, shop.key("data/charger.key")) == (4, old)
        assert "open sales (1)" in refused.stderr

        await asyncio.to_thread(shop.do, "tangleway key site site.toml --now")
        assert shop.key("data/charger.key") != old
        shop.start(START_SITE)
        await until(lambda: "has changed its key" in shop.log("kiosk"), "the kiosk's following")
