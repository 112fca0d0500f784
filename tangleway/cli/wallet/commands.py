"""The verbs of `wallet`: secret words, accounts, addresses and payments of a person or a fleet.

No option accepts a secret. Each verb raises the errors of the wallet, its files and the node.
"""

import os
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer
from typer import Argument, Option

from ledger_core import (
    AmountError,
    Currency,
    KeyPair,
    TanglewayError,
    Verdict,
    currency_in_use,
)
from tangleway.basics.add_ons import ADD_ONS
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.buying import PrepaidCard, read_card
from tangleway.cli.arguments.lazy_verbs import lazy_group
from tangleway.cli.arguments.options import Json
from tangleway.cli.wallet import report, secrets
from tangleway.cli.wallet.finality import NoWait, final_payment
from tangleway.cli.wallet.node import pay_written, run_with_node
from tangleway.cli.wallet.unreported import PaymentOrder
from tangleway.node import LedgerClient
from tangleway.operations.folders.card_node import node_of_card
from tangleway.operations.folders.network_currency import adopt_currency, provisional_amount
from tangleway.operations.folders.network_folder import KnownNetwork
from tangleway.operations.folders.owners_network import network_of_key
from tangleway.operations.networks.addresses import (
    NodeAddress,
    node_address,
    public_key as public_key_of,
)
from tangleway.runtime import HeldMoney, SystemClock, held_money
from tangleway.settings import SettingsError, read_key, write_key
from tangleway.wallet import (
    AccountGroup,
    OpenWallet,
    Payment,
    Seed,
    StatementLine,
    Teller,
    WordsError,
    address_prefix,
    check_absent,
    create_keystore,
    decode_address,
    encode_address,
    keystore_network,
    new_words,
    reseal_keystore,
    statement,
)
from tangleway.wallet.errors import PaymentDeclinedError

ALL = "all"
"""The amount that means the account's whole balance."""

STRAY = {"allow_extra_args": True}
"""Settings that let a verb accept unexpected arguments, only to refuse them itself: they may be
secrets, and typer would print them in its error message."""

WalletFile = Annotated[
    Path | None,
    Option(
        metavar="FILE",
        envvar="TANGLEWAY_WALLET",
        help="The wallet's file; default: $XDG_DATA_HOME/tangleway/wallet.json.",
    ),
]
PasswordFile = Annotated[
    Path | None,
    Option(
        metavar="FILE",
        help="File with the password in its first line (/dev/fd/3 is descriptor 3); default:"
        " TANGLEWAY_WALLET_PASSWORD, or a prompt.",
    ),
]
PassphraseFile = Annotated[Path | None, Option(metavar="FILE", help="File with the passphrase.")]
AskPassphrase = Annotated[
    bool, Option("--ask-passphrase", help="Ask for the passphrase of the words.")
]
Network = Annotated[
    str | None, Option(metavar="NAME", help="Network to use instead of the wallet's own.")
]
NewNetwork = Annotated[str, Option(metavar="NAME", help="Network of the wallet's addresses.")]
AccountGroupNumber = Annotated[
    int, Option(metavar="N", min=0, help="Number of the vehicle's group of accounts in the wallet.")
]
Index = Annotated[int, Option(metavar="N", min=0, help="Account in that group; 0 is the main one.")]
NodeEndpoint = Annotated[
    str,
    Option(metavar="URL", envvar="TANGLEWAY_WALLET_NODE", help="The node, tcp://host:port."),
]
NodeKey = Annotated[
    str,
    Option(
        metavar="HEX",
        envvar="TANGLEWAY_WALLET_NODE_KEY",
        help="The node's public key, 64 digits.",
    ),
]

CardFile = Annotated[
    PrepaidCard | None,
    Option(
        metavar="FILE",
        parser=read_card,
        help="A card file, instead of wallet, network and node.",
    ),
]

verbs = typer.Typer(
    name="wallet",
    cls=lazy_group(
        {
            "cash-in": (
                "wallet.cash_in",
                "Return a car's anonymous trip tokens to its own account.",
            ),
            "check": ("wallet.check", "Tell whether a payment is final, still open, or lost."),
            "purchases": (
                "wallet.purchases",
                "List the purchases of cars, with seller, sum, VAT and receipt number.",
            ),
            "till": (
                ADD_ONS["till"]["commands"],
                "Check that a till can pay out all trip tokens it has sold.",
            ),
        }
    ),
    rich_markup_mode=None,
    epilog="Example: tangleway wallet new",
)


@verbs.command(epilog="Example: tangleway wallet new --network commute", context_settings=STRAY)
def new(
    context: typer.Context,
    *,
    words: Annotated[int, Option(metavar="N", help="12 or 24 words.")] = 24,
    network: NewNetwork = "tangleway",
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    words_file: Annotated[
        Path | None, Option(metavar="FILE", help="Also write the words to a file (mode 0600).")
    ] = None,
    ask_passphrase: AskPassphrase = False,
    passphrase_file: PassphraseFile = None,
    json: Json = False,
) -> None:
    """Create a wallet; its words are shown once.

    The words are all that is needed to restore the wallet. The file is encrypted with a password.
    """
    _refuse_secrets(context.args)
    keystore = _prepare_keystore_path(wallet, network)
    made = new_words(words)
    if words_file is None:
        secrets.check_terminal()
    else:
        check_absent(words_file)
    password = secrets.read_password(password_file, is_new=True)
    passphrase = secrets.read_passphrase(passphrase_file, is_asked=ask_passphrase, is_new=True)
    secrets.hand_over_words(made, words_file)
    opened = OpenWallet(network, Seed.from_words(made, passphrase=passphrase))
    create_keystore(keystore, opened, password)
    _print_new_wallet("new", keystore, opened, words_file=words_file, json=json)


@verbs.command(epilog="Example: tangleway wallet restore --network commute", context_settings=STRAY)
def restore(
    context: typer.Context,
    *,
    network: NewNetwork = "tangleway",
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    words_file: Annotated[Path | None, Option(metavar="FILE", help="File with the words.")] = None,
    ask_passphrase: AskPassphrase = False,
    passphrase_file: PassphraseFile = None,
    raw_passphrase: Annotated[
        bool, Option("--raw-passphrase", help="Take that file's first line byte for byte.")
    ] = False,
    json: Json = False,
) -> None:
    """Restore a wallet's file from its words.

    Asks for the words, unless you name a file. If the wallet had a passphrase, you need that too.
    """
    _refuse_secrets(context.args)
    keystore = _prepare_keystore_path(wallet, network)
    words = secrets.read_known_words(words_file)
    passphrase = secrets.read_passphrase(
        passphrase_file, is_asked=ask_passphrase, is_new=False, is_raw=raw_passphrase
    )
    password = secrets.read_password(password_file, is_new=True)
    opened = OpenWallet(network, Seed.from_words(words, passphrase=passphrase))
    create_keystore(keystore, opened, password)
    _print_new_wallet("restore", keystore, opened, json=json)


@verbs.command(epilog="Example: tangleway wallet password", context_settings=STRAY)
def password(
    context: typer.Context,
    *,
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    new_password_file: Annotated[
        Path | None, Option(metavar="FILE", help="File with the new password; default: a prompt.")
    ] = None,
) -> None:
    """Change the password of a wallet's file.

    Words and accounts stay the same, and earlier copies of the file keep the old password.
    """
    _refuse_secrets(context.args)
    path = wallet or usual_keystore()
    keystore_network(path)  # report a damaged file before asking for the password
    opened = secrets.open_wallet(path, password_file)
    reseal_keystore(path, opened, secrets.read_next_password(new_password_file))
    say(f"{path} has the new password; earlier copies of it still open with the old one")


@verbs.command(epilog="Example: tangleway wallet show --index 3 --key-file vehicle.key")
def show(
    *,
    purse: AccountGroupNumber = 0,
    index: Index = 0,
    count: Annotated[
        int, Option(metavar="N", min=1, max=1000, help="Number of accounts to show.")
    ] = 1,
    key_file: Annotated[
        Path | None,
        Option(
            metavar="FILE",
            help="Write the account's key for an agent (mode 0600); if the file exists, show its"
            " account instead.",
        ),
    ] = None,
    node: NodeEndpoint = "",
    node_key: NodeKey = "",
    network: Network = None,
    card: CardFile = None,
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    json: Json = False,
) -> None:
    """Show accounts; write a key file for an agent.

    Balances are shown if you name a node, or use a card file instead of the wallet.
    """
    if card is not None:
        _show_card(card, key_file, json=json)
        return

    server = node_address(node, node_key) if node or node_key else None
    if key_file is not None and key_file.exists() and not (index or purse):
        _show_key_file(key_file, network, server, json=json)
        return

    network, opened = _open_network_and_group(wallet, password_file, network=network, group=purse)
    indexes = range(index, index + count)
    keys = [opened.account(each) for each in indexes]
    states: Sequence[report.AccountMoney | None] = [None] * count
    if server:
        states = run_with_node(
            server, network, lambda client, teller: _fetch_accounts(client, teller, keys)
        )
    if key_file is not None:
        write_key(key_file, opened.account(index))

    facts = {
        "wallet": str(wallet or usual_keystore()),
        "network": network,
        "purse": purse,
        "accounts": [
            report.account_row(opened, each, network=network, state=state)
            for each, state in zip(indexes, states, strict=True)
        ],
        "key_file": str(key_file) if key_file else None,
    }
    _print_facts("show", facts, report.account_lines(facts), json=json)


@verbs.command(epilog="Example: tangleway wallet address --index 3")
def address(
    *,
    purse: AccountGroupNumber = 0,
    index: Index = 0,
    public_key: Annotated[
        str | None, Option(metavar="HEX", help="Convert this address to another network.")
    ] = None,
    key_file: Annotated[
        Path | None,
        Option(metavar="FILE", help="Print the address of the key in this file."),
    ] = None,
    network: Network = None,
    card: CardFile = None,
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    json: Json = False,
) -> None:
    """Print the address of an account."""
    if public_key is not None:
        network = _network_name(network, wallet)
        key = public_key_of(public_key, option="--public-key")
    elif card is not None:
        network = card.network
        key = card.key_pair.public_key
    elif key_file is not None:
        network = _network_name(network, wallet, key_file)
        key = read_key(key_file).public_key
    else:
        network, opened = _open_network_and_group(
            wallet, password_file, network=network, group=purse
        )
        key = opened.account(index).public_key
    text = encode_address(key, network=network)
    facts = {"network": network, "address": text, "public_key": key.hex()}
    _print_facts("address", facts, [text], json=json)


@verbs.command(
    epilog="Example: tangleway wallet send commute1… 1.25 --node tcp://127.0.0.1:5600 --node-key …"
)
def send(
    payee: Annotated[str, Argument(metavar="ADDRESS", help="The payee's address.")],
    amount: Annotated[str, Argument(metavar="AMOUNT", help="The amount, such as 1.25, or `all`.")],
    *,
    node: NodeEndpoint = "",
    node_key: NodeKey = "",
    purse: AccountGroupNumber = 0,
    index: Index = 0,
    key_file: Annotated[
        Path | None,
        Option(metavar="FILE", help="Pay from the account of the key in this file."),
    ] = None,
    network: Network = None,
    card: CardFile = None,
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    no_wait: NoWait = False,
    json: Json = False,
) -> None:
    """Pay, and wait until the payment is final.

    If the network's validators do not sign it within seconds, the exit code is 3.
    """
    server = _chosen_node(node, node_key, card, key_file=key_file)
    adopt_currency(Currency(card.currency if card else None))
    check_amount(amount)
    network = card.network if card else _network_name(network, wallet, key_file)
    # Report a mistyped address before asking for the password.
    target = decode_address(payee, network=network)
    if card is not None:
        # Imported late, because the other verbs need no buyer.
        from tangleway.scripting.checkout import folder_of

        payer = card.key_pair
        server = server._replace(receipts=folder_of(card) / "receipts")
    elif key_file is not None:
        payer = read_key(key_file)
    else:
        _, opened = _open_network_and_group(wallet, password_file, network=network, group=purse)
        payer = opened.account(index)
    pay_and_report(
        KnownNetwork(network, server), payer, target, amount=amount, no_wait=no_wait, json=json
    )


def check_amount(amount: str) -> None:
    if amount != ALL and not provisional_amount(amount):
        raise AmountError(
            f"a payment needs more than 0 {currency_in_use().unit}: give an amount like 1.25"
        )


def pay_and_report(
    network: KnownNetwork, payer: KeyPair, payee: bytes, *, amount: str, no_wait: bool, json: bool
) -> None:
    """Pay an amount as it was typed, and print the result."""

    async def pay(teller: Teller) -> Payment | None:
        if amount == ALL:
            return await teller.sweep(payer, payee)
        return await pay_written(teller, payer, payee, amount=amount)

    def held_money_of_payer() -> HeldMoney | None:
        with suppress(TanglewayError):  # The payment's result matters more.
            look = partial(_fetch_accounts, keys=[payer])
            return run_with_node(network.node.asked_by(payer), network.name, look)[0].held
        return None

    typed = None if amount == ALL else provisional_amount(amount)
    order = PaymentOrder(network.name, payer.public_key, payee, typed)
    try:
        with final_payment(network.node.asked_by(payer), order, pay, no_wait=no_wait) as payment:
            facts = report.payment_facts(payment, payer.public_key, payee, network=network.name)
            held = held_money_of_payer() if amount == ALL and not json else None
            lines = report.payment_lines(facts, is_final=not no_wait, held=held)
            _print_facts("send", facts, lines, json=json)
    except PaymentDeclinedError as error:
        if error.verdict is Verdict.INSUFFICIENT_FUNDS and (held := held_money_of_payer()):
            remark(f"tangleway: the account also has {held}")
        raise


@verbs.command(epilog="Example: tangleway wallet history --node tcp://127.0.0.1:5600 --node-key …")
def history(
    *,
    node: NodeEndpoint = "",
    node_key: NodeKey = "",
    latest: Annotated[
        int, Option(metavar="N", min=1, max=100_000, help="List at most this many payments.")
    ] = 100,
    after: Annotated[
        int, Option(metavar="POSITION", min=-1, help="Only payments after this position.")
    ] = -1,
    purse: AccountGroupNumber = 0,
    index: Index = 0,
    key_file: Annotated[
        Path | None,
        Option(
            metavar="FILE",
            help="List the payments of this key's account, for example a car's.",
        ),
    ] = None,
    network: Network = None,
    card: CardFile = None,
    wallet: WalletFile = None,
    password_file: PasswordFile = None,
    json: Json = False,
) -> None:
    """List incoming and outgoing payments.

    The oldest comes first; the last line has the current balance.
    """
    server = _chosen_node(node, node_key, card, key_file=key_file)
    if card is not None:
        network = card.network
        owner = card.key_pair
    elif key_file is not None:
        network = _network_name(network, wallet, key_file)
        owner = read_key(key_file)
    else:
        network, opened = _open_network_and_group(
            wallet, password_file, network=network, group=purse
        )
        owner = opened.account(index)
    key = owner.public_key

    async def look(
        client: LedgerClient, teller: Teller
    ) -> tuple[list[StatementLine], report.AccountMoney]:
        (state,) = await _fetch_accounts(client, teller, [owner])
        return await statement(client, key, after=after, latest=latest), state

    entries, state = run_with_node(server.asked_by(owner), network, look)
    facts = {
        "address": encode_address(key, network=network),
        **report.money_facts(state),
        "entries": [report.entry_facts(entry, network=network) for entry in entries],
    }
    _print_facts("history", facts, report.entry_lines(entries, state, network=network), json=json)


def _chosen_node(
    endpoint: str, key: str, card: PrepaidCard | None, *, key_file: Path | None = None
) -> NodeAddress:
    """Return the node of the card, of the options, or of the key file's folder.

    Raises:
        SettingsError: No node was named.
    """
    if card is not None:
        return node_of_card(card)
    if not endpoint and not key and key_file and (known := network_of_key(key_file)):
        return known.node
    if not endpoint or not key:
        raise SettingsError("name a node with --node and --node-key, or a card file with --card")
    return node_address(endpoint, key)


def _show_card(card: PrepaidCard, key_file: Path | None, *, json: bool) -> None:
    """Show the balance of a card; write its key for an agent."""
    if key_file is not None and key_file.exists():
        raise SettingsError(
            f"{key_file}: this key file exists: leave out --card to see its account, or name"
            " another file to write the card's key"
        )
    facts = _account_facts(card.key_pair, card.network, _chosen_node("", "", card))
    if key_file is not None:
        write_key(key_file, card.key_pair)
    _print_account(facts, key_file, json=json)


def _show_key_file(
    file: Path, network: str | None, server: NodeAddress | None, *, json: bool
) -> None:
    """Show the account of a key file that exists."""
    if network is None and (known := network_of_key(file)):
        network = known.name
        server = server or known.node
    if network is None:
        raise SettingsError(
            f"{file}: this key file exists: add --network to see its account, or name another file"
            " to write a key"
        )
    _print_account(_account_facts(read_key(file), network, server), file, json=json)


def _account_facts(key: KeyPair, network: str, server: NodeAddress | None) -> dict[str, Any]:
    """Return the address of an account, and its balance if there is a node."""
    state = None
    if server is not None:
        (state,) = run_with_node(
            server, network, lambda client, teller: _fetch_accounts(client, teller, [key])
        )
    address = encode_address(key.public_key, network=network)
    return {
        "network": network,
        "address": address,
        "public_key": key.public_key.hex(),
        **report.money_facts(state),
    }


def _print_account(facts: dict[str, Any], key_file: Path | None, *, json: bool) -> None:
    lines = [f"{name:<8} {facts[name]}" for name in ("network", "address")]
    if facts["balance"] is not None:
        lines.append(f"balance  {report.money_text(facts)}")
    _print_facts("show", facts | {"key_file": key_file and str(key_file)}, lines, json=json)


def usual_keystore() -> Path:
    """Return the default path of the wallet."""
    data = os.environ.get("XDG_DATA_HOME") or str(Path.home() / ".local" / "share")
    return Path(data) / "tangleway" / "wallet.json"


def _refuse_secrets(arguments: Sequence[str]) -> None:
    """Refuse secrets that were given as arguments, without repeating them.

    Raises:
        WordsError: There are arguments.
    """
    if arguments:
        raise WordsError(
            "other users can see words and passphrases on the command line: leave them out and"
            " you are asked, or name a file; if these were real, move the money to a new wallet"
        )


def _prepare_keystore_path(wallet: Path | None, network: str) -> Path:
    """Return the path of a new wallet file, after checking that it can be created."""
    address_prefix(network)
    keystore = wallet or usual_keystore()
    if wallet is None:
        keystore.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    check_absent(keystore)
    return keystore


def _network_name(network: str | None, wallet: Path | None, key_file: Path | None = None) -> str:
    """Return the network's name, from its option, the key file's folder or the wallet's file.

    Raises:
        SettingsError: Only a key file was given, and its folder does not name a network.
    """
    if network is None and key_file is not None:
        if known := network_of_key(key_file):
            return known.name
        raise SettingsError("a key file names no network: add --network")
    return network or keystore_network(wallet or usual_keystore())


def _open_network_and_group(
    wallet: Path | None, password_file: Path | None, *, network: str | None, group: int
) -> tuple[str, AccountGroup]:
    """Ask for the password; return the network's name and the account group."""
    path = wallet or usual_keystore()
    own = keystore_network(path)  # report a damaged file before asking for the password
    opened = secrets.open_wallet(path, password_file)
    return network or own, AccountGroup(opened.seed, number=group)


async def _fetch_accounts(
    client: LedgerClient, teller: Teller, keys: Sequence[KeyPair]
) -> list[report.AccountMoney]:
    """Return the state of accounts, after checking that the node belongs to the same network."""
    await teller.network_number()  # Raises if the node has another network's ledger.
    for key in keys:
        client.prove(key)
    now_us = SystemClock().now_us()
    return [
        report.AccountMoney(
            await client.account(key.public_key),
            await held_money(client, key.public_key, now_us=now_us),
        )
        for key in keys
    ]


def _print_new_wallet(
    verb: str, keystore: Path, made: OpenWallet, *, words_file: Path | None = None, json: bool
) -> None:
    row = report.account_row(AccountGroup(made.seed), 0, network=made.network, state=None)
    facts = {"wallet": str(keystore), "network": made.network, **row}
    lines = [f"wallet   {keystore}", f"address  {row['address']}"]
    if words_file is not None:
        facts["words_file"] = str(words_file)
        lines.append(f"words    {words_file}: copy them to a safe place, then delete this file")
    _print_facts(verb, facts, lines, json=json)


def _print_facts(verb: str, facts: dict[str, Any], lines: Sequence[str], *, json: bool) -> None:
    if json:
        say_json({"schema": f"tangleway.wallet.{verb}/1", **facts}, indent=2)
    else:
        say(*lines)
