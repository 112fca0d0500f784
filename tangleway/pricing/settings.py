"""The settings for prices that depend on the buyer."""

import datetime as dt
from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated

import msgspec

from ledger_core import InputError
from tangleway.alerts.faults import Faults
from tangleway.alerts.problem import Problem
from tangleway.negotiation import Element, ElementKind
from tangleway.runtime import Name
from tangleway.settings import FilePath
from tangleway.settings.prices_in_cents import Goods
from tangleway.wallet import decode_address

GROUPS_MAX = 32
"""Maximum number of price groups. Their names are part of the site's advert."""

KIOSK = "kiosk"
"""The word that marks a kiosk's account in a customers' file. No group can have this name."""


class PriceGroup(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Buyers with a discount, such as members or residents."""

    name: Name
    """The group's name, by which the file of customers and the kiosk refer to it."""
    discount_percent: Annotated[int, msgspec.Meta(ge=0, le=100)]
    """How much less than the public price the group pays, on all prices and fees. [%]"""
    accounts: tuple[str, ...] = ()
    """The addresses of its members' cars and prepaid cards."""


class CustomerPricing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The part of a seller's prices that depends on the buyer."""

    groups: Annotated[tuple[PriceGroup, ...], msgspec.Meta(max_length=GROUPS_MAX)] = ()
    """Groups with a discount. A member of several groups gets the largest discount."""
    kiosks: tuple[str, ...] = ()
    """The addresses of the site's own kiosks. They pay nothing in advance, and may name the group
    of their visitors."""
    customers_file: FilePath | None = None
    """A file with further members and kiosks: each line has an address, and a group's name or
    `kiosk`. Changes apply without a restart."""
    hook: Annotated[str, msgspec.Meta(pattern=r"^[\w.]+:\w+\Z")] | None = None
    """The site's own function that decides a buyer's tariff, as `module:function`."""
    first_day: dt.date | None = None
    """The date of a scenario, which takes it from its `begins_at`. A real site needs none."""

    if TYPE_CHECKING:  # Each kind of site declares these settings itself.
        time_zone: str = ""
        first_hour: int = 0

    def check_customers(self, network: str) -> None:
        """Check the groups' names and all addresses.

        Raises:
            ValueError: A name is used twice, or an address is invalid in this network.
        """
        names = [KIOSK, *(group.name for group in self.groups)]
        if len(set(names)) != len(names):
            raise ValueError(f"pricing.groups: give each group its own name, other than {KIOSK!r}")
        try:
            self.listed_accounts(network)
        except InputError as error:
            raise ValueError(f"an address in pricing.groups or pricing.kiosks: {error}") from error

    def listed_accounts(self, network: str) -> dict[str, set[bytes]]:
        """Return the accounts in the settings by their group's name, and the kiosks under `KIOSK`.

        Raises:
            InputError: An address is invalid, or belongs to another network.
        """
        addresses = {KIOSK: self.kiosks} | {group.name: group.accounts for group in self.groups}
        return {
            name: {decode_address(each, network=network) for each in listed}
            for name, listed in addresses.items()
        }

    def alerts(self, today: dt.date | None = None) -> dict[str, str]:
        """Return the sentences of `problems`."""
        return dict(Faults(self.problems(today)))

    def problems(self, today: dt.date | None = None) -> dict[str, Problem]:
        """Return a sentence for each setting that has no effect, by its subject.

        Args:
            today: The date at the site, if it is known.
        """
        return {}

    @property
    def discounts(self) -> dict[str, str]:
        """How the buyer may change the price, in words; empty if all pay the same."""
        words = {group.name: f"{group.discount_percent} % cheaper" for group in self.groups}
        return words | ({"hook": f"as {self.hook} decides"} if self.hook else {})

    @property
    def advert_details(self) -> dict[str, object]:
        """The groups' names for the site's advert, so that kiosks can check theirs."""
        return {"groups": [group.name for group in self.groups]} if self.groups else {}


def goods_of_elements(key: str, elements: Iterable[Element], *, time: Goods) -> dict[str, Goods]:
    """Return what the prices of some elements are for, by their keys. Flat fees may be anything."""
    goods = {
        ElementKind.ENERGY: Goods.ENERGY,
        ElementKind.TIME: time,
        ElementKind.PARKING_TIME: Goods.HOUR,
        ElementKind.RESERVATION: Goods.HOUR,
    }
    return {
        f"{key}[{index}].price": goods[each.kind]
        for index, each in enumerate(elements)
        if each.kind in goods
    }
