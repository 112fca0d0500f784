"""Reads the answer of a site's own price function."""

import msgspec

from tangleway.basics.own_calls import UnusableAnswerError
from tangleway.negotiation import SERVICES, Element, ElementKind, Refusal, Service, Tariff
from tangleway.pricing.bidding import negotiated_kind, price_or_refusal
from tangleway.pricing.price_request import PriceRequest

_TIMES = (ElementKind.TIME, ElementKind.PARKING_TIME)

BILLED_KINDS = {
    Service.CHARGE: {ElementKind.FLAT, ElementKind.ENERGY, ElementKind.RESERVATION, *_TIMES},
    Service.PARK: {ElementKind.FLAT, *_TIMES},
    Service.TOLL: {ElementKind.FLAT},
}
"""The kinds of prices that each service measures. Any other price would never be billed."""


def tariff_or_refusal(answer: object, request: PriceRequest) -> Tariff | Refusal:
    """Return what a price function has decided: a tariff, a unit price, a refusal, or None.

    Raises:
        UnusableAnswerError: The tariff has a kind of price that the seller cannot bill.
        Exception: The answer is none of these.
    """
    if answer is None:
        return request.tariff
    if isinstance(answer, Tariff | dict):
        # Decoding checks the types, so that a price of 0.39 cannot reach a bill.
        tariff = msgspec.convert(msgspec.to_builtins(answer), Tariff)
        _check_kinds(tariff, request)
        return tariff
    price = price_or_refusal(answer, source="it", may_be_free=True)
    return price if isinstance(price, Refusal) else _at_price(request, price)


def _at_price(request: PriceRequest, price: int) -> Tariff:
    """Return the usual tariff with one price for each kWh, hour or crossing; other fees stay."""
    usual = request.tariff
    kind = negotiated_kind(usual, request.service)
    if all(each.kind is not kind for each in usual.elements):
        kind = SERVICES[request.service].priced_by
    like = next((each for each in usual.elements if each.kind is kind), Element(kind=kind, price=0))
    own = Element(kind=kind, price=price, step=like.step, whole_stay=like.whole_stay)
    others = (each for each in usual.elements if each.kind is not kind)
    return msgspec.structs.replace(usual, elements=(own, *others))


def _check_kinds(tariff: Tariff, request: PriceRequest) -> None:
    service = SERVICES[request.service]
    usual = {each.kind for each in request.tariff.elements}
    billed = BILLED_KINDS[request.service] | usual
    if unbilled := [
        each.kind for each in tariff.elements if each.price and each.kind not in billed
    ]:
        problem = f"which a {service.seller_name} does not bill"
    elif request.service is Service.PARK and (
        {each.kind for each in tariff.elements} == {ElementKind.PARKING_TIME} != usual
    ):
        unbilled = [ElementKind.PARKING_TIME]
        problem = "which only applies after the booked time"
    else:
        return
    raise UnusableAnswerError(
        f"pricing.hook returned a price for {unbilled[0]}, {problem}: return"
        f" tw.priced({service.priced_by}=…), or a number"
    )
