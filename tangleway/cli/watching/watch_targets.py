"""Command options that name what to observe: a run, a node, a broker or a recording."""

import os
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ledger_core import InputError, KeyPair
from tangleway.dashboard import newest_run, read_card, state_folder
from tangleway.operations.networks.addresses import check_broker_address, public_key

if TYPE_CHECKING:
    from tangleway.dashboard.headless import Owner, Targets

RunFolder = Annotated[
    Path | None, Option(metavar="DIR", help="Folder of the run; default: the newest run.")
]
Ledger = Annotated[
    str | None,
    Option(metavar="URL", help="Show this node, tcp://host:port, instead of the newest run."),
]
NodeKey = Annotated[
    str | None,
    Option(metavar="HEX", help="Public key of the node in --ledger, 64 hexadecimal digits."),
]
Mqtt = Annotated[
    str | None,
    Option(
        metavar="URL",
        help="Show the agents at this broker, mqtt://host:port, instead of the newest run.",
    ),
]
Network = Annotated[str | None, Option(metavar="NAME", help="The ledger's network.")]
PolicyFile = Annotated[
    Path | None, Option(metavar="FILE", help="The policy with the signers that you trust (TOML).")
]
SiteFiles = Annotated[
    list[Path] | None,
    Option(
        "--config",
        metavar="FILE",
        help="A site's or network's folder, or a seller's or car's file; default: this site.",
    ),
]
ReplayFile = Annotated[Path | None, Option(metavar="FILE", help="Show this recording.")]


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceOptions:
    """The command line's options for what to observe: a run, a node or a broker."""

    run: Path | None
    """A run's folder."""
    ledger: str | None
    """The node's address."""
    node_key: str | None
    """The node's public key."""
    mqtt: str | None
    """A broker's URL."""
    network: str | None
    """The ledger's network."""
    policy: Path | None
    """The trust policy."""
    config: list[Path] | None = None
    """The settings files of an owner's sellers; the first one gives all other values."""
    owner: "Owner | None" = None
    """The sellers in those files, once they are read."""

    @property
    def resolved(self) -> "SourceOptions":
        """These options; if they name a site's settings file, its values are used.

        Raises:
            InputError: Other options were given as well, a named file is not a settings file, or
                the files are of different networks.
        """
        if not self.config:
            return self
        others = (self.run, self.ledger, self.node_key, self.mqtt, self.network)
        if any(each is not None for each in others):
            raise InputError(
                "--config already names node and broker: leave out --ledger and --mqtt"
            )
        from tangleway.cli.terminal.site_zone import adopt_time_zone
        from tangleway.cli.watching.owners_view import owner_of
        from tangleway.operations.folders.watched_site import watched_site

        is_group = len(self.config) > 1
        site, *other_sites = (watched_site(each, in_town=is_group) for each in self.config)
        adopt_time_zone(self.config[0])
        if any(each.network != site.network for each in other_sites):
            raise InputError("these sellers are in different networks: name those of one")

        policy = site.ledger.policy_file
        return SourceOptions(
            run=None,
            ledger=site.ledger.endpoint,
            node_key=site.ledger.node_key,
            mqtt=site.broker.url,
            network=site.network,
            policy=self.policy or (None if policy is None else Path(policy)),
            config=self.config,
            owner=owner_of(self.config),
        )

    def by_network(self) -> "list[SourceOptions]":
        """Return the resolved options for each network that the files name."""
        from tangleway.operations.folders.watched_site import is_town, watched_site

        groups: dict[object, list[Path]] = {}
        for path in self.config or ():
            site = watched_site(path)
            groups.setdefault((site.network, site.broker.place, is_town(path)), []).append(path)
        return [replace(self, config=each).resolved for each in groups.values()] or [self]

    def check_nothing_named(self) -> None:
        """Check that no option names a run, node or broker: `--replay` shows a recording instead.

        Raises:
            InputError: An option names one.
        """
        if any(getattr(self, name) is not None for name in self.__slots__):
            raise InputError("--replay shows a recording: leave out run, node and broker")

    @property
    def is_newest_run(self) -> bool:
        """Whether no source was named, so that the newest run is shown."""
        return self.run is None and self.ledger is None and self.mqtt is None

    @property
    def folder(self) -> Path | None:
        """The run's folder, by default the newest; None if a node or broker was named.

        Raises:
            RunFolderError: There is no run.
        """
        if self.ledger is not None or self.mqtt is not None:
            return None
        return self.run or newest_run(state_folder(os.environ) / "runs")

    def check(self) -> None:
        """Check that the source exists, without loading the packages for live data.

        Raises:
            InputError: The source does not exist, or an option is missing.
        """
        folder = self.folder
        if folder is not None:
            read_card(folder)
        if self.ledger is not None and self.node_key is None:
            raise InputError(
                "--ledger needs --node-key, the node's public key: ask its operator, or run"
                " `tangleway ledger info DIR` there"
            )
        if self.mqtt is not None and self.network is None:
            raise InputError("--mqtt needs --network, the network's name")
        if self.mqtt is not None and not self.config:  # A password in a file needs no warning.
            check_broker_address(self.mqtt, given="--mqtt")
        if self.node_key is not None:
            public_key(self.node_key, option="--node-key")

    def targets(self) -> "Targets":
        """Return the sources to observe.

        Raises:
            InputError: The sources do not exist, or an option is missing.
        """
        from tangleway.dashboard.headless import BrokerTarget, LedgerTarget, Targets, targets_of

        self.check()
        folder = self.folder
        if folder is not None:
            return targets_of(folder)
        auditor = None
        keys: tuple[KeyPair, ...] = ()
        if self.config:
            from tangleway.cli.watching.viewer_keys import viewer_keys

            auditor, keys = viewer_keys(self.config, node_key=bytes.fromhex(self.node_key or ""))
        ledger = None
        broker = None
        if self.ledger is not None:
            ledger = LedgerTarget(
                endpoint=self.ledger,
                node_key=bytes.fromhex(self.node_key or ""),
                network=self.network or "",
                policy_file=self.policy,
                auditor=auditor,
                keys=keys,
            )
        if self.mqtt is not None:
            broker = BrokerTarget(url=self.mqtt, network=self.network or "", keys=keys)
        if self.owner is None:
            return Targets(ledger=ledger, broker=broker)
        from tangleway.cli.watching.own_reports import report_readers

        reports = report_readers(self.config or ())
        return Targets(ledger=ledger, broker=broker, owner=self.owner, reports=reports)
