"""The verb `ledger card`: makes a prepaid card, one file with everything needed to buy."""

import re
import shlex
from contextlib import ExitStack, suppress
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ledger_core import (
    AmountError,
    InputError,
    KeyPair,
    TanglewayError,
    currency_in_use,
    format_money,
)
from tangleway.basics.commands import command_line
from tangleway.basics.private_files import write_new_private
from tangleway.basics.terminal_lines import remark, say, say_json
from tangleway.buying import PrepaidCard, read_card, write_card
from tangleway.cli.arguments.options import Json
from tangleway.cli.ledger.credit import NetworkFolder, read_treasury
from tangleway.cli.wallet.finality import NoWait, final_payment
from tangleway.cli.wallet.node import pay_written
from tangleway.cli.wallet.unreported import PaymentOrder
from tangleway.node.cosigning import policy_settings
from tangleway.node.operators import INVITATION, Invitation, NetworkFollower
from tangleway.operations.folders.network_currency import adopt_currency, provisional_amount
from tangleway.operations.folders.network_folder import (
    CUSTOMERS,
    POLICY,
    KnownNetwork,
    current_broker,
)
from tangleway.operations.folders.owners_network import network_at
from tangleway.operations.networks.account_names import AccountNames, KeyCheck, checked_name
from tangleway.operations.networks.addresses import check_broker_address
from tangleway.pricing import KIOSK
from tangleway.settings import KeyFileError, dump
from tangleway.wallet import Payment, PaymentUnknownError, Teller, encode_address

QR_SCALE = 4
"""Width of a module (a single square) of the QR code; a card of 600 characters then fills the width
of a page. [pixels]"""

GROUP_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}")

CardFile = Annotated[
    Path, Option("--output", "-o", metavar="FILE", help="The new card, a TOML file.")
]
CodeFile = Annotated[
    Path | None, Option(metavar="FILE", help="Write the card as a QR code to print, .png or .svg.")
]
Broker = Annotated[
    str | None,
    Option(metavar="URL", help="The sellers' MQTT broker; default: the network's."),
]
Group = Annotated[
    str | None, Option(metavar="NAME", help="The card gets the prices of this group.")
]
HolderName = Annotated[
    str | None,
    Option(
        "--name", metavar="NAME", help="The card's holder. The name stays in DIR, off the ledger."
    ),
]
ForKiosk = Annotated[
    bool, Option("--kiosk", help="The card is for the site's own kiosk, which the site trusts.")
]

verbs = typer.Typer(rich_markup_mode=None)


@verbs.command(epilog="Example: tangleway ledger card street 10 -o anna.toml --qr anna.png")
def card(
    folder: NetworkFolder,
    amount: Annotated[
        str, Argument(metavar="AMOUNT", help="The amount on the new card, for example 10.")
    ],
    *,
    output: CardFile,
    name: HolderName = None,
    qr: CodeFile = None,
    broker: Broker = None,
    treasury: Annotated[
        Path | None, Option(metavar="FILE", help="The treasury's key; default: DIR/treasury.key.")
    ] = None,
    group: Group = None,
    kiosk: ForKiosk = False,
    no_wait: NoWait = False,
    json: Json = False,
) -> None:
    """Make a card file, which has everything needed to buy.

    It contains network, node, policy, broker, and a new key with the money: anyone with the file
    can spend it with tangleway buy. DIR is a network's folder, or the folder of a site that runs
    its own ledger (--with-ledger). If the validators do not sign the payment within seconds, the
    exit code is 3, and the file is kept.

    For visitors who pay on a kiosk's page, use `kiosk card` instead.
    """
    network, folder = network_at(folder)
    adopt_currency(network.currency)
    if not (tokens := provisional_amount(amount)):
        unit = currency_in_use().unit
        raise AmountError(f"a card needs more than 0 {unit}: give an amount like 10")
    listed_as = _listed_as(group, is_kiosk=kiosk)
    if broker is not None:
        check_broker_address(broker, given="--broker")

    holder = None if name is None else checked_name(name, network=network.name)
    sale = _CardSale(folder, network, output=output, qr=qr, holder=holder, broker=broker)
    payer = read_treasury(folder, treasury)
    is_repeated = sale.continue_unreported(payer, amount)
    address = sale.address
    try:
        sale.sell(payer, amount, no_wait=no_wait)
    finally:
        if listed_as and sale.card and not is_repeated:
            _add_customer(folder, address, listed_as)

    if json and sale.card:
        facts = {
            "card": str(output),
            "address": address,
            "amount": tokens,
            "broker": sale.card.broker,
        }
        say_json({"schema": "tangleway.ledger.card/1", **facts}, indent=2)
        return
    spent = "it" if currency_in_use() else "them"
    holds = "was sent" if no_wait else "holds"
    say(f"{output} {holds} {format_money(tokens)}: anybody who has this file can spend {spent}")
    say(f"top it up: {sale.top_up_command('AMOUNT')}")
    say(*_advice(output, address, listed_as=listed_as, folder=folder))


@dataclass
class _CardSale:
    """A new card: its files, its holder's name, and its first payment."""

    folder: Path
    network: KnownNetwork
    _: KW_ONLY
    output: Path
    qr: Path | None
    holder: str | None
    broker: str | None
    key: KeyPair = field(default_factory=KeyPair.generate)
    card: PrepaidCard | None = None
    """The card, while its file exists."""

    @property
    def address(self) -> str:
        return encode_address(self.key.public_key, network=self.network.name)

    def top_up_command(self, amount: str) -> str:
        payee = self.holder or self.address
        return shlex.join(["tangleway", "ledger", "credit", str(self.folder), payee, amount])

    def _order(self, treasury: KeyPair, payee: KeyPair, amount: str) -> PaymentOrder:
        typed = provisional_amount(amount)
        return PaymentOrder(self.network.name, treasury.public_key, payee.public_key, typed)

    def continue_unreported(self, treasury: KeyPair, amount: str) -> bool:
        """Take over the card of an earlier command whose result is open; return whether it is."""
        with suppress(InputError):  # The file is missing, or `sell` refuses to replace it.
            card = read_card(self.output)
            if self._order(treasury, card.key_pair, amount).saved() is not None:
                self.card = card
                self.key = card.key_pair
        return self.card is not None

    def sell(self, treasury: KeyPair, amount: str, *, no_wait: bool) -> None:
        """Save the card and pay it. It is removed again only if certainly nothing was paid."""
        undo = ExitStack()
        order = self._order(treasury, self.key, amount)

        async def pay(teller: Teller) -> Payment:
            if self.card is None:
                self._save(undo)  # before the payment, because a lost key is lost money
            return await pay_written(teller, treasury, self.key.public_key, amount=amount)

        try:
            # Once the card has its money, its file keeps the command from paying again.
            with final_payment(self.network.node.asked_by(treasury), order, pay, no_wait=no_wait):
                pass
        except (PaymentUnknownError, KeyboardInterrupt):
            if self.card is None:
                raise
            renew = shlex.join(["tangleway", "ledger", "renew", str(self.folder), str(self.output)])
            remark(
                f"tangleway: keep {self.output}, but do not hand it out yet; if its payment turns"
                f" out to be lost, run {self.top_up_command(amount)}, then {renew}"
            )
            raise
        except TanglewayError:
            undo.close()
            self.card = None
            raise

    def _save(self, undo: ExitStack) -> None:
        self.card = new_card(self.folder, self.network, key=self.key, broker=self.broker)
        write_card(self.output, self.card)
        undo.callback(self.output.unlink)
        if self.qr is not None:
            write_qr(self.qr, self.card)
            undo.callback(self.qr.unlink)
        if self.holder is not None:
            AccountNames(self.folder).give(self.key.public_key, self.holder)
            undo.callback(AccountNames(self.folder).forget, self.key.public_key)
            AccountNames(self.folder).save_check(KeyCheck(key=self.key.public_key, is_card=True))


def new_card(
    folder: Path, network: KnownNetwork, *, key: KeyPair, broker: str | None
) -> PrepaidCard:
    """Return a card with a network's current node, broker and policy."""
    node = network.node.current()
    if (policy_file := node.policy_file or folder / POLICY).exists():
        policy = NetworkFollower(policy_file).policy
    else:
        policy = Invitation.read(folder / INVITATION).trusted
    return PrepaidCard(
        network=network.name,
        currency=network.currency.code,
        node=node.endpoint,
        node_key=node.key.hex(),
        broker=broker or current_broker(folder, network),
        policy=dump(policy_settings(policy)),
        key=key.seed.hex(),
    )


def _advice(file: Path, address: str, *, listed_as: str | None, folder: Path) -> list[str]:
    """Return what to do with a new card."""
    lines = [] if listed_as == KIOSK else [f"use it: {command_line('buy', '--card', file)}"]
    if listed_as:
        setting = (
            "pricing.kiosks" if listed_as == KIOSK else f"the accounts of the group {listed_as}"
        )
        lines += [
            f"it is listed as {listed_as} in {folder / CUSTOMERS}, for a site with --with-ledger",
            f'at other sites, add "{address}" to {setting}',
        ]
    return lines


def _listed_as(group: str | None, *, is_kiosk: bool) -> str | None:
    """Return the word behind a card's address in the customers' file; None if it is not listed."""
    if group is not None and (is_kiosk or group == KIOSK or not GROUP_NAME.fullmatch(group)):
        raise InputError("--group needs the name of a price group, and cannot go with --kiosk")
    return KIOSK if is_kiosk else group


def _add_customer(folder: Path, address: str, listed_as: str) -> None:
    """Add an account to the customers' file. The card is paid already, so a failure only warns."""
    file = folder / CUSTOMERS
    try:
        with file.open("a+", encoding="utf-8", errors="replace") as lines:
            lines.seek(0)
            is_mid_line = lines.read()[-1:] not in {"", "\n"}
            lines.write("\n" * is_mid_line + f"{address} {listed_as}\n")
    except OSError as error:
        remark(f'tangleway: cannot write {file} ({error.strerror}): add "{address} {listed_as}"')


def write_qr(path: Path, card: PrepaidCard) -> None:
    """Write a card as a QR code, readable by its owner alone.

    Raises:
        KeyFileError: The file exists already, or cannot be written.
    """
    write_qr_code(path, dump(card))


def write_qr_code(path: Path, text: str) -> None:
    """Write a text as a QR code, readable by its owner alone.

    Raises:
        KeyFileError: The file exists already, or cannot be written.
    """
    import io

    import segno

    kind = path.suffix.removeprefix(".").lower()
    if kind not in {"png", "svg"}:
        raise KeyFileError(f"{path} must end with .png or .svg")
    image = io.BytesIO()
    segno.make(text, error="l", micro=False).save(image, kind=kind, scale=QR_SCALE)
    try:
        write_new_private(path, image.getvalue())
    except FileExistsError as error:
        raise KeyFileError(f"{path} exists: delete it, or name another file") from error
    except OSError as error:
        raise KeyFileError(f"cannot write the QR code to {path}: {error.strerror}") from error
