"""The checks of `doctor` on a site: would it start, and would it sell?"""

import asyncio
import datetime as dt
import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, chdir, nullcontext, suppress
from pathlib import Path

from msgspec.structs import replace

from ledger_core import EngineName, TanglewayError
from ledger_core.units import US_PER_S
from tangleway.basics.add_ons import load_add_on
from tangleway.basics.command_name import install_advice
from tangleway.basics.commands import command_line
from tangleway.cli.doctor.address_checks import address_findings
from tangleway.cli.doctor.machine_checks import CheckStatus, MachineFinding
from tangleway.cli.doctor.port_checks import port_findings
from tangleway.cli.doctor.seller_checks import create_parts
from tangleway.cli.doctor.settings_checks import settings_file_warnings
from tangleway.cli.doctor.site_summary import site_summary
from tangleway.operations.folders.in_use import is_journal_in_use
from tangleway.operations.folders.site_folder import NODE_SETTINGS
from tangleway.operations.sites.edits import edit_warnings
from tangleway.operations.sites.kiosk_address import reach_problem
from tangleway.operations.sites.preparing import checked_site
from tangleway.operations.sites.site_file import PartSettings
from tangleway.operations.sites.stored_data import check_stored_data
from tangleway.runtime import SystemClock
from tangleway.settings import read_table
from tangleway.supervision import delivery


class SiteCheck:
    """Checks a site's files, ports and addresses, without starting it.

    Args:
        sends_test: Whether to send a test notification.
    """

    def __init__(self, path: Path, *, sends_test: bool) -> None:
        self._sends_test = sends_test
        self._site: PartSettings | None = None
        self._mistake = ""
        self.summary: dict[str, str] = {}
        """See `site_summary`; empty if the file has a mistake."""
        try:
            with _same_folder_afterwards():
                self._site = checked_site(path)
        except TanglewayError as error:
            self._mistake = str(error)
        else:
            command = command_line("doctor", path, "--test-notification")
            now = dt.datetime.fromtimestamp(SystemClock().now_us() / US_PER_S, dt.UTC)
            self.summary = site_summary(self._site, now=now, test_command=command)

    @property
    def engine(self) -> EngineName:
        """The engine for signatures: libsodium, unless the owner has changed the node's file."""
        file = self._site.layout.data / NODE_SETTINGS if self._site else None
        with suppress(TanglewayError):
            if file and file.is_file() and read_table(file).get("engine") != "sodium":
                return "auto"
        return "sodium"

    def findings(self) -> list[MachineFinding]:
        """Run all checks."""
        if (site := self._site) is None:
            return [MachineFinding(self._mistake, standing=CheckStatus.FAILED, name="site")]
        with _same_folder_afterwards():
            os.chdir(site.layout.folder)  # Drivers look there for their files.
            return list(_site_findings(site, sends_test=self._sends_test))


def _same_folder_afterwards() -> AbstractContextManager[None]:
    return chdir(Path.cwd()) if os.access(Path(), os.X_OK) else nullcontext()


def _site_findings(site: PartSettings, *, sends_test: bool) -> Iterator[MachineFinding]:
    yield MachineFinding(f"{site.layout.file} is valid", name="site")
    try:
        check_stored_data(site, is_thorough=True)
    except TanglewayError as error:  # The other checks read that data.
        yield MachineFinding(str(error), standing=CheckStatus.FAILED, name="data")
        return
    yield MachineFinding("its keys, journals, receipts and ledger can be read", name="data")
    for warning in dict.fromkeys(_settings_warnings(site)):
        yield MachineFinding(warning, standing=CheckStatus.WARNING, name="site")

    parts = asyncio.run(create_parts(site))
    is_running = any(is_journal_in_use(Path(each.journal)) for each in site.sellers.values())
    yield from (replace(each, name="site") for each in parts.findings)
    yield from (replace(each, name="site") for each in port_findings(site, is_running=is_running))
    for each in address_findings(site, parts, is_running=is_running):
        yield replace(each, name="site")
    yield from _notify_findings(site, sends_test=sends_test)
    if site.kiosk and site.kiosk.stripe_key_file:
        bank = load_add_on("kiosk", "bank").check_account(site.kiosk, site.layout.currency)
        yield MachineFinding(bank.text, bank.advice, CheckStatus(bank.standing), name="bank")


def _settings_warnings(site: PartSettings) -> Iterator[str]:
    for seller in site.sellers.values():
        yield from settings_file_warnings(seller, site.layout.file)
    yield from site.settings_warnings()
    yield from edit_warnings(site)
    if site.kiosk and (problem := reach_problem(site.kiosk)):
        yield problem


def _notify_findings(site: PartSettings, *, sends_test: bool) -> Iterator[MachineFinding]:
    """Yield why no alert could be delivered, or else the result of a test. Sales need neither."""
    address = site.common.notify
    standing = CheckStatus.FAILED if sends_test else CheckStatus.WARNING
    if not address:
        if sends_test:
            advice = f"set notify in {site.layout.file}"
            yield MachineFinding("there is no address for a test", advice, standing, name="notify")
    elif delivery.needs_missing_extra(address):
        text = f"the address in notify needs the extra {delivery.EXTRA}, which is not installed"
        yield MachineFinding(text, install_advice(delivery.EXTRA), standing, name="notify")
    elif failure := delivery.address_failure(address):
        text = f"nothing can be sent: {failure.reason}"
        yield MachineFinding(text, "correct notify", standing, name="notify")
    elif sends_test:
        finding = MachineFinding("the test was accepted: check that it has arrived", name="notify")
        if reason := delivery.send_test_notification(address, site.common.name):
            text = f"the test was not delivered: {reason}"
            finding = MachineFinding(text, "check notify and the network", standing, name="notify")
        yield finding
