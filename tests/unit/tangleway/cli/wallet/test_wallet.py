"""The verbs of `wallet`: where secrets come from, what is printed, and what is never repeated."""

import io
import json
import os
import stat
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from ledger_core import KeyPair
from tangleway.cli.command import run_command
from tangleway.cli.wallet import commands as wallet_verbs, secrets as wallet_secrets
from tangleway.settings import read_key
from tangleway.wallet import AccountGroup, Seed, create_keystore, encode_address, write_secret
from tangleway.wallet.errors import PasswordError
from tangleway.wallet.sealing import Cost
from tests.support.wallet.published import WORDS

PASSWORD = "correct horse battery"
CHEAP = Cost(operations=1, memory_bytes=8192)
VERBS = ("new", "restore", "show", "address", "send", "history")
NODE = ("--node", "tcp://127.0.0.1:9", "--node-key", KeyPair.from_seed(bytes(32)).public_key.hex())

Output = pytest.CaptureFixture[str]


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a folder in which the usual wallet is; guesses are cheap, nobody is at a terminal."""
    monkeypatch.setattr(wallet_verbs, "create_keystore", partial(create_keystore, cost=CHEAP))
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    for name in [name for name in os.environ if name.startswith("TANGLEWAY_")]:
        monkeypatch.delenv(name)
    write_secret(tmp_path / "words", WORDS.encode())
    write_secret(tmp_path / "password", PASSWORD.encode() + b"\n")
    return tmp_path


@pytest.fixture
def wallet(home: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the usual wallet, made of published words, with its password in the variable."""
    monkeypatch.setenv(wallet_secrets.PASSWORD_VARIABLE, PASSWORD)
    assert run("restore", "--network", "commute", "--words-file", str(home / "words")) == 0
    return home / "tangleway" / "wallet.json"


def run(*arguments: str) -> int:
    """Run a verb of `wallet` and return its exit code."""
    return run_command(["wallet", *arguments])


def complaint(capsys: Output, *arguments: str, code: int = 2) -> str:
    """Run a verb that has to be refused, and return its one sentence."""
    capsys.readouterr()
    assert run(*arguments) == code
    out, err = capsys.readouterr()
    assert out == ""
    [line] = err.splitlines()
    return line.removeprefix("tangleway: ")


def typing(monkeypatch: pytest.MonkeyPatch, *answers: str, line: str = "") -> list[str]:
    """Put somebody at the terminal, who types these hidden answers and this line."""
    given, prompts = list(answers), []

    class Terminal(io.StringIO):
        def isatty(self) -> bool:
            return True

    def getpass(prompt: str) -> str:
        prompts.append(prompt)
        if not given:
            raise EOFError
        return given.pop(0)

    monkeypatch.setattr(sys, "stdin", Terminal(line))
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    monkeypatch.setattr(wallet_secrets, "getpass", getpass)
    return prompts


@pytest.mark.parametrize("verb", VERBS)
def test_each_subcommands_help_has_an_example_and_no_option_takes_a_secret(
    verb: str, capsys: Output
) -> None:
    assert run(verb, "--help") == 0
    shown = capsys.readouterr().out
    assert f"Example: tangleway wallet {verb}" in shown
    assert "--password " not in shown
    assert "--passphrase " not in shown


def test_help_lists_every_subcommand_with_an_untruncated_summary(capsys: Output) -> None:
    assert run("--help") == 0
    shown = capsys.readouterr().out
    assert all(f"\n  {verb} " in shown for verb in VERBS)
    assert "..." not in shown.partition("Commands:")[2]


def test_non_interactive_new_writes_an_owner_only_wallet_and_mnemonic_file(
    home: Path, capsys: Output
) -> None:
    """Both lead to the same keys."""
    words, key = home / "new words", ("--password-file", str(home / "password"))
    assert run("new", "--network", "commute", "--words-file", str(words), "--json", *key) == 0
    facts = json.loads(capsys.readouterr().out)
    made = home / "tangleway" / "wallet.json"
    assert stat.S_IMODE(words.stat().st_mode) == stat.S_IMODE(made.stat().st_mode) == 0o600
    assert stat.S_IMODE(made.parent.stat().st_mode) == 0o700
    seed = Seed.from_words(words.read_text())
    expected = encode_address(AccountGroup(seed).main.public_key, network="commute")
    assert (facts["schema"], facts["address"]) == ("tangleway.wallet.new/1", expected)
    assert (facts["wallet"], facts["words_file"]) == (str(made), str(words))
    assert run("address", *key) == 0
    assert capsys.readouterr().out == f"{expected}\n"


def test_interactive_new_shows_the_mnemonic_only_on_the_alternate_screen(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: Output
) -> None:
    monkeypatch.setenv("TERM", "xterm")
    prompts = typing(monkeypatch, PASSWORD, PASSWORD, line="yes\n")
    assert run("new", "--words", "12") == 0
    out, err = capsys.readouterr()
    shown, _, after = err.partition(wallet_secrets.FIRST_SCREEN)
    assert shown.startswith(wallet_secrets.OTHER_SCREEN)
    listed = shown.partition("order:")[2].partition("Type")[0].split()
    words = " ".join(part for part in listed if part.isalpha())
    address = encode_address(
        AccountGroup(Seed.from_words(words)).main.public_key, network="tangleway"
    )
    assert out == f"wallet   {home / 'tangleway' / 'wallet.json'}\naddress  {address}\n"
    assert after == ""
    assert prompts == ["new password of the wallet: ", "again: "]


@pytest.mark.parametrize("answer", ["no\n", "", "y\n"])
def test_no_wallet_is_created_unless_the_user_confirms_saving_the_mnemonic(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: Output, answer: str
) -> None:
    """A terminal that cannot switch screens gets no control codes."""
    monkeypatch.setenv("TERM", "dumb")
    typing(monkeypatch, PASSWORD, PASSWORD, line=answer)
    assert run("new") == 2
    err = capsys.readouterr().err
    assert "no wallet was created" in err
    assert "\x1b" not in err
    assert not (home / "tangleway" / "wallet.json").exists()


def test_new_without_a_terminal_or_mnemonic_file_is_refused(home: Path, capsys: Output) -> None:
    """The mnemonic is never printed into a pipe."""
    assert "or add --words-file" in complaint(capsys, "new")
    assert not (home / "tangleway" / "wallet.json").exists()


@pytest.mark.parametrize(
    ("typed", "sentence"),
    [
        (("one password", "another one"), "the two entries differ"),
        (("short", "short"), "at least 8 characters"),
        ((), "nothing was typed"),
    ],
)
def test_mismatched_short_or_missing_password_creates_no_wallet(
    home: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: Output,
    *,
    typed: tuple[str, ...],
    sentence: str,
) -> None:
    typing(monkeypatch, *typed, line="yes\n")
    assert sentence in complaint(capsys, "new")
    assert not (home / "tangleway" / "wallet.json").exists()


def test_interactive_restore_prompts_for_mnemonic_passphrase_and_password(
    home: Path, monkeypatch: pytest.MonkeyPatch, capsys: Output
) -> None:
    prompts = typing(monkeypatch, WORDS, "beside", PASSWORD, PASSWORD)
    assert run("restore", "--ask-passphrase") == 0
    seed = Seed.from_words(WORDS, passphrase="beside")
    address = encode_address(AccountGroup(seed).main.public_key, network="tangleway")
    assert address in capsys.readouterr().out
    assert [prompt.split()[0] for prompt in prompts] == ["12", "passphrase", "new", "again:"]


def test_restore_reads_the_passphrase_from_a_file(home: Path, capsys: Output) -> None:
    write_secret(home / "passphrase", b"beside\r\n")
    files = [f"--{name}-file={home / name}" for name in ("words", "passphrase", "password")]
    assert run("restore", "--json", *files) == 0
    seed = Seed.from_words(WORDS, passphrase="beside")
    key = AccountGroup(seed).main.public_key.hex()
    assert json.loads(capsys.readouterr().out)["public_key"] == key


def restored(home: Path, capsys: Output, content: bytes, *more: str) -> tuple[str, str]:
    """Restore with a passphrase file; return the main key and the warnings."""
    (home / "tangleway" / "wallet.json").unlink(missing_ok=True)
    (home / "passphrase").unlink(missing_ok=True)
    write_secret(home / "passphrase", content)
    files = [f"--{name}-file={home / name}" for name in ("words", "passphrase", "password")]
    assert run("restore", "--json", *files, *more) == 0
    out, err = capsys.readouterr()
    return json.loads(out)["public_key"], err


def key_with(passphrase: str) -> str:
    return AccountGroup(Seed.from_words(WORDS, passphrase=passphrase)).main.public_key.hex()


@pytest.mark.parametrize(
    ("content", "released"),
    [
        (b"\xef\xbb\xbfbeside\r\n", "\ufeffbeside"),
        (b"\nbeside\n", ""),
        (b" \r\nbeside", " "),
        ("beside\r\n".encode("utf-16"), None),
    ],
)
def test_passphrase_file_opens_the_plain_wallet_and_the_released_one_stays_within_reach(
    home: Path, capsys: Output, content: bytes, released: str | None
) -> None:
    """`released` is what 0.10.0 has read; it crashed on the last file."""
    key, warnings = restored(home, capsys, content)
    assert (key, "--raw-passphrase" in warnings) == (key_with("beside"), released is not None)
    if released is not None:
        assert restored(home, capsys, content, "--raw-passphrase") == (key_with(released), "")


@pytest.mark.parametrize(("text", "warning"), [("", "no passphrase"), ("beside ", "spaces")])
def test_passphrase_file_that_is_empty_or_ends_with_a_space_gets_a_warning(
    home: Path, capsys: Output, text: str, warning: str
) -> None:
    key, warnings = restored(home, capsys, f"{text}\n".encode())
    assert (key, warning in warnings) == (key_with(text), True)


def test_passphrase_without_a_byte_order_mark_still_opens_the_released_wallet(
    home: Path, capsys: Output
) -> None:
    found = restored(home, capsys, "beside".encode("utf-16-le"), "--raw-passphrase")
    assert found == (key_with("b\0e\0s\0i\0d\0e\0"), "")


def test_password_file_without_a_byte_order_mark_must_be_saved_again(
    wallet: Path, capsys: Output
) -> None:
    write_secret(file := wallet.with_name("unmarked"), PASSWORD.encode("utf-16-le"))
    with pytest.raises(PasswordError, match=r"save it as UTF-8$"):
        wallet_secrets.open_wallet(wallet, file)


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("passphrase", b"geh\xe4im\n"),
        ("passphrase", "beside".encode("utf-16-le")),
        ("passphrase", "\nbeside".encode("utf-16-be")),
        ("password", PASSWORD.encode("utf-16-le")),
        ("words", f"\u2022 {WORDS}".encode("cp1252")),
    ],
)
def test_secret_in_another_encoding_is_refused_and_makes_no_wallet(
    home: Path, capsys: Output, name: str, content: bytes
) -> None:
    write_secret(home / "passphrase", b"beside")
    (home / name).write_bytes(content)
    files = [f"--{name}-file={home / name}" for name in ("words", "passphrase", "password")]
    assert complaint(capsys, "restore", *files).endswith(" as UTF-8")
    assert not (home / "tangleway" / "wallet.json").exists()


@pytest.mark.parametrize("sealed_with", [PASSWORD, f"\ufeff{PASSWORD}"])
def test_password_file_with_a_byte_order_mark_opens_wallets_of_every_release(
    home: Path, monkeypatch: pytest.MonkeyPatch, sealed_with: str
) -> None:
    monkeypatch.setenv(wallet_secrets.PASSWORD_VARIABLE, sealed_with)
    assert run("restore", f"--words-file={home / 'words'}") == 0
    write_secret(home / "marked", f"{PASSWORD}\r\n".encode("utf-8-sig"))
    assert run("address", f"--password-file={home / 'marked'}") == 0


def lines_of(words: str) -> list[str]:
    return [" ".join(words.split()[start : start + 4]) for start in range(0, words.count(" "), 4)]


TWELVE = "legal winner thank year wave sausage worth useful legal winner thank yellow"

STARTS_WITH_TWELVE = f"{TWELVE} {'abandon ' * 11}army"


@pytest.mark.parametrize(("words", "end"), [(TWELVE, [""]), (STARTS_WITH_TWELVE, [])])
def test_words_can_be_typed_on_several_lines_even_if_the_first_twelve_are_valid(
    monkeypatch: pytest.MonkeyPatch, words: str, end: list[str]
) -> None:
    typing(monkeypatch, *lines_of(words), *end)
    assert wallet_secrets.read_known_words(None) == words


def test_words_pasted_on_several_lines_are_all_read_and_not_shown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    keyboard, terminal = os.openpty()

    class Screen(io.StringIO):
        def flush(self) -> None:
            os.write(keyboard, "\n\n".join(lines_of(WORDS)).encode() + b"\n")

    with open(keyboard, "rb", buffering=0) as echo, open(terminal) as typed:  # noqa: PTH123
        monkeypatch.setattr(sys, "stdin", typed)
        monkeypatch.setattr(sys, "stderr", Screen())
        assert wallet_secrets.read_known_words(None) == WORDS
        os.write(keyboard, b"shown")
        assert echo.read(5) == b"shown"


@pytest.mark.parametrize("verb", ["new", "restore"])
@pytest.mark.parametrize("given", [WORDS.split(), ["--ask-passphrase", "sausage"]])
def test_secrets_on_the_command_line_are_refused_without_being_echoed(
    home: Path, capsys: Output, verb: str, given: list[str]
) -> None:
    line = complaint(capsys, verb, *given)
    assert "other users can see words and passphrases on the command line" in line
    assert "sausage" not in line


def test_existing_wallet_or_mnemonic_file_is_never_overwritten(
    wallet: Path, home: Path, capsys: Output
) -> None:
    before = wallet.read_bytes()
    assert "name another one" in complaint(capsys, "restore", f"--words-file={home / 'words'}")
    assert "name another one" in complaint(capsys, "new", f"--words-file={home / 'more'}")
    again = complaint(capsys, "new", f"--words-file={home / 'words'}", f"--wallet={home / 'two'}")
    assert "name another one" in again
    assert wallet.read_bytes() == before
    assert not (home / "more").exists()
    assert not (home / "two").exists()


def test_show_lists_accounts_with_path_address_and_key_as_text_or_json(
    wallet: Path, capsys: Output
) -> None:
    capsys.readouterr()
    assert run("show", "--purse", "1", "--index", "2", "--count", "2") == 0
    shown = capsys.readouterr().out
    assert f"wallet   {wallet}\nnetwork  commute\n" in shown
    assert "account  3  m/44'/1415004505'/1'/0'/3'" in shown
    assert run("show", "--purse", "1", "--index", "3", "--json") == 0
    facts = json.loads(capsys.readouterr().out)
    [row] = facts["accounts"]
    pair = AccountGroup(Seed.from_words(WORDS), number=1).account(3)
    assert (row["public_key"], row["balance"]) == (pair.public_key.hex(), None)
    assert row["address"] in shown


def test_show_exports_an_agent_key_file_without_overwriting_one(
    wallet: Path, home: Path, capsys: Output
) -> None:
    target = home / "vehicle.key"
    assert run("show", "--index", "4", "--key-file", str(target)) == 0
    pair = AccountGroup(Seed.from_words(WORDS)).account(4)
    assert read_key(target) == pair
    out = capsys.readouterr().out
    assert f"The key of account 4 is in {target}" in out
    assert pair.seed.hex() not in out
    assert "this key file exists" in complaint(capsys, "show", "--key-file", str(target))
    assert read_key(target) == pair


def test_public_key_is_converted_to_an_address_without_a_wallet(home: Path, capsys: Output) -> None:
    key = KeyPair.from_seed(bytes(32)).public_key
    given = ["--public-key", key.hex(), "--network", "city"]
    assert run("address", *given) == 0
    assert capsys.readouterr().out == f"{encode_address(key, network='city')}\n"
    assert "64 hexadecimal digits" in complaint(
        capsys, "address", "--public-key", "xyz", *given[2:]
    )
    assert "tangleway wallet new" in complaint(capsys, "address", "--public-key", key.hex())


@pytest.mark.parametrize(
    ("source", "sentence"),
    [
        (lambda home: ["--password-file", str(home / "none")], "this file does not exist"),
        (lambda home: ["--password-file", str(home / "wrong")], "Wrong password"),
        (lambda home: ["--password-file", str(home / "open")], "chmod 600"),
        (lambda home: ["--password-file", str(home / "empty")], "password is empty"),
    ],
)
def test_bad_password_file_is_reported_without_revealing_its_content(
    wallet: Path, home: Path, capsys: Output, *, source: Callable[[Path], list[str]], sentence: str
) -> None:
    """The file takes precedence over the environment variable."""
    for name, text in (("wrong", b"wrong horse"), ("open", b"open secret"), ("empty", b"\n")):
        write_secret(home / name, text)
    (home / "open").chmod(0o640)
    line = complaint(capsys, "address", *source(home))
    assert sentence in line
    assert "horse" not in line
    assert "open secret" not in line


def test_missing_password_is_prompted_for_or_fails_without_a_terminal(
    wallet: Path, capsys: Output, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv(wallet_secrets.PASSWORD_VARIABLE)
    assert "TANGLEWAY_WALLET_PASSWORD" in complaint(capsys, "address")
    prompts = typing(monkeypatch, PASSWORD)
    assert run("address") == 0
    assert prompts == ["password of the wallet: "]


def test_damaged_wallet_exits_with_code_5_and_suggests_a_restore(
    wallet: Path, capsys: Output
) -> None:
    wallet.write_bytes(wallet.read_bytes()[:-9])
    assert "tangleway wallet restore" in complaint(capsys, "address", code=5)


@pytest.mark.parametrize(
    ("payee", "amount", "sentence"),
    [
        ("commute1qqqqqqqqqqqq", "1", "has a typing error"),
        (KeyPair.from_seed(bytes(32)).public_key.hex(), "1", "--public-key"),
        (encode_address(KeyPair.from_seed(bytes(32)).public_key, network="city"), "1", "city1"),
        (encode_address(KeyPair.from_seed(bytes(32)).public_key, network="commute"), "0", "than 0"),
        (encode_address(KeyPair.from_seed(bytes(32)).public_key, network="commute"), "x", "'x'"),
    ],
)
def test_invalid_address_or_amount_is_refused_before_sending(
    wallet: Path, capsys: Output, payee: str, amount: str, sentence: str
) -> None:
    """That needs neither password nor node."""
    assert sentence in complaint(capsys, "send", payee, amount, *NODE)


def test_invalid_node_key_is_refused_naming_the_option(wallet: Path, capsys: Output) -> None:
    line = complaint(capsys, "history", "--node", "tcp://127.0.0.1:9", "--node-key", "77")
    assert line.startswith("--node-key needs a public key of")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_restore_accepts_a_numbered_mnemonic_list_in_utf_8_or_utf_16(
    home: Path, capsys: Output, monkeypatch: pytest.MonkeyPatch, encoding: str
) -> None:
    monkeypatch.setenv(wallet_secrets.PASSWORD_VARIABLE, PASSWORD)
    plain = (home / "words").read_text().split()
    text = "\r\n".join(f"\u2022 {number}. {word}" for number, word in enumerate(plain, 1))
    (home / "words").write_bytes(text.encode(encoding))
    assert run("restore", "--network", "commute", "--words-file", str(home / "words")) == 0
    capsys.readouterr()
    assert run("address") == 0
    main = AccountGroup(Seed.from_words(" ".join(plain))).main.public_key
    assert capsys.readouterr().out == f"{encode_address(main, network='commute')}\n"
