"""Buys one charge, stay or crossing with a prepaid card, for a person or a program.

`CardBuyer` finds sellers, asks one for an offer for a `PurchaseOrder`, and accepts it. It has no
battery, road map or itinerary; the caller decides when to stop.

    card = read_card("anna.toml")
    async with CardBuyer.open(card, folder=Path("anna")) as buyer:
        offer = await buyer.ask(PurchaseOrder(seller="mill", place="2", energy_wh=10_000))
        charge = await buyer.buy(offer)
        print(await charge.result())
"""

from tangleway.basics.lazy_package import attach_stub

__getattr__, __dir__, __all__ = attach_stub(__name__, __file__)
