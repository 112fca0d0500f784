"""Adverts: what an agent offers, its address, and the key that its socket must have.

A published advert is signed over its exact bytes, so that other versions can check it without
understanding every field::

    {"advert": "<JSON text>", "key": "<hex>", "signature": "<hex>"}

The advert's key is the agent's identity; its name can be used by anybody.
"""

from functools import cached_property
from typing import Annotated, Any

import msgspec

from ledger_core import KeyPair, verify_signature
from ledger_core.units import US_PER_S
from tangleway.basics.locations import BarrierLocation, GantryLocation, Location
from tangleway.runtime.discovery.place_names import PlaceRange, is_in_ranges
from tangleway.runtime.errors import AdvertError, EndpointError
from tangleway.runtime.links import VERSION, Address, check_endpoint
from tangleway.runtime.settings import Name, PublicKey

LIFETIME_S = 300
"""How long an advert is valid. The agent renews it after a third of this time. [s]

Each renewal is sent to every car of the network. With a shorter time, a town's broker would need
another processor core. A seller that goes offline is noticed earlier, through its state topic."""

LIFETIME_MAX_S = 3_600
"""Longest validity of an advert that is accepted from other agents. [s]"""

CLOCK_SKEW_S = 60
"""Maximum difference between the clocks of an advert's publisher and its reader. The ledger allows
the same difference. [s]"""

SERVICES_MAX = 16
"""The largest number of services in one advert; only a few exist."""


_Time = Annotated[int, msgspec.Meta(ge=0, le=1 << 62)]
_Signature = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{128}\Z")]


class Advert(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """An agent's offer to all others: its services and its address."""

    network: str
    """The ledger's network."""
    agent: str
    """The agent's name."""
    role: str
    """The agent's role."""
    boot: int
    """How many times the agent has been started; adverts from earlier starts are outdated."""
    public_key: bytes
    """The agent's identity and account, 32 bytes; its socket proves that it has the key."""
    endpoint: str
    """The address for buyers."""
    services: tuple[str, ...]
    """The services that the agent sells."""
    position_m: tuple[float, float]
    """The position on the scenario's map. [m]"""
    details: dict[str, Any]
    """Further information, depending on the role."""
    issued_at_us: int
    """Time of the signature. [µs since 1970]"""
    expires_at_us: int
    """When the advert expires, exclusive. [µs since 1970]"""

    @cached_property
    def address(self) -> Address:
        """The agent's network, role and name, from which its topics are made."""
        return Address(self.network, self.role, self.agent)

    @cached_property
    def location(self) -> Location | None:
        """The seller's latitude and longitude; None if they are missing or malformed."""
        try:
            location: Location = msgspec.convert(self.details.get("location"), Location)
        except msgspec.ValidationError:
            return self.barriers[0].location if self.barriers else None
        return location

    @cached_property
    def barriers(self) -> list[BarrierLocation]:
        """The seller's barriers that have a location; none if one of them is malformed."""
        try:
            return msgspec.convert(self.details.get("barriers"), list[BarrierLocation])
        except msgspec.ValidationError:
            return []

    @property
    def sells_anywhere(self) -> bool:
        """Whether buyers need not come to the seller, whose position then means nothing."""
        return self.role == "shop" and self.details.get("anywhere") is True

    @property
    def is_closed(self) -> bool:
        """Whether the seller takes no new customers; a toll gate's road must not be entered."""
        return self.details.get("closed") is True

    @property
    def is_gantry(self) -> bool:
        """Whether the seller takes tolls without a barrier."""
        return self.role == "toll" and "gantry" in self.details

    @cached_property
    def gantry(self) -> GantryLocation | None:
        """Where the seller's gantry is; None if it has none, or names no valid place."""
        if not self.is_gantry:
            return None
        try:
            return msgspec.convert(self.details.get("gantry"), GantryLocation)
        except msgspec.ValidationError:
            return None

    def has_place(self, name: str) -> bool | None:
        """Return whether a site has an outlet or bay; None if its advert names no places."""
        if self._places:
            return name in self._places
        return is_in_ranges(name, self._place_ranges) if self._place_ranges else None

    @cached_property
    def _places(self) -> list[str]:
        places = self.details.get("places")
        return list(map(str, places)) if isinstance(places, list) else []

    @cached_property
    def _place_ranges(self) -> list[PlaceRange]:
        """The ranges of a large site's places; none if one of them is malformed."""
        try:
            return msgspec.convert(self.details.get("place_ranges"), list[PlaceRange])
        except msgspec.ValidationError:
            return []


class _Text(msgspec.Struct, frozen=True, kw_only=True):
    """An advert as JSON.

    Unknown keys are ignored, because adverts of newer versions may contain more.
    """

    version: int
    network: Name
    agent: Name
    role: Name
    boot: _Time
    public_key: PublicKey
    endpoint: Annotated[str, msgspec.Meta(max_length=300)]
    services: Annotated[tuple[str, ...], msgspec.Meta(max_length=SERVICES_MAX)]
    position_m: tuple[float, float]
    details: dict[str, Any] = {}
    issued_at_us: _Time
    expires_at_us: _Time


class _Envelope(msgspec.Struct, frozen=True, kw_only=True):
    """An advert's JSON text with its signature."""

    advert: str
    key: PublicKey
    signature: _Signature


def seal(advert: Advert, key_pair: KeyPair) -> bytes:
    """Sign an advert, and return the signed message to publish.

    Args:
        key_pair: The agent's key pair; the advert contains its public key.
    """
    assert advert.public_key == key_pair.public_key, "an advert is signed by its own key"
    fields = {**msgspec.structs.asdict(advert), "public_key": advert.public_key.hex()}
    text = msgspec.json.encode(_Text(version=VERSION, **fields))
    envelope = _Envelope(
        advert=text.decode(), key=key_pair.public_key.hex(), signature=key_pair.sign(text).hex()
    )
    return msgspec.json.encode(envelope)


def unseal(payload: bytes, address: Address) -> Advert:
    """Return a published advert, if its own key has signed it for this topic.

    Args:
        address: The agent's address in the topic.

    Raises:
        AdvertError: The advert is invalid, forged, of another version or agent, or its address
            cannot be used.
    """
    try:
        envelope = msgspec.json.decode(payload, type=_Envelope)
        text = msgspec.json.decode(envelope.advert, type=_Text)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise AdvertError(f"this is not an advert: {error}") from error

    if text.version != VERSION:
        raise AdvertError(
            f"the advert has version {text.version}, but this program needs {VERSION}"
        )
    if text.public_key != envelope.key:
        raise AdvertError("the advert was signed with a key that differs from the one in it")
    _check_signature(envelope)

    fields = {**msgspec.structs.asdict(text), "public_key": bytes.fromhex(text.public_key)}
    del fields["version"]
    advert = Advert(**fields)

    if advert.address != address:
        raise AdvertError("the advert was signed for another topic")
    if not 0 < advert.expires_at_us - advert.issued_at_us <= LIFETIME_MAX_S * US_PER_S:
        raise AdvertError("the advert's validity is zero or too long")
    try:
        check_endpoint(advert.endpoint)
    except EndpointError as error:
        raise AdvertError(str(error)) from error
    return advert


def is_live(advert: Advert, now_us: int) -> bool:
    """Return whether an advert is valid at a given time.

    Args:
        now_us: The current time. [µs since 1970]
    """
    skew_us = CLOCK_SKEW_S * US_PER_S
    return advert.issued_at_us - skew_us <= now_us < advert.expires_at_us + skew_us


def _check_signature(envelope: _Envelope) -> None:
    parts = (
        bytes.fromhex(envelope.key),
        envelope.advert.encode(),
        bytes.fromhex(envelope.signature),
    )
    if not verify_signature(*parts):
        raise AdvertError("the advert's signature is invalid")
