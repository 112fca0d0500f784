"""One charge from request to payment, with the real protocol and the real ledger.

Each side of the protocol is a state machine, called a dialogue. You tell it what has happened, and
it returns commands, which this script carries out. The agents do the same, and add a network, a
journal and devices. The decisions are in `car_acts` and `charger_acts`.
"""

from collections import deque
from dataclasses import dataclass

import ledger_core as core
from tangleway import negotiation as protocol

NETWORK = 1
DIALOGUE_ID = bytes(16)
START_US = 1_800_000_000_000_000
HOLD_S = 7_200
POWER_W = 12_000
WANTED_WH = 600
LIST_PRICE = "0.40"

# These convert text to millionths of a token, and back.
tokens = core.parse_amount
money = core.format_price


@dataclass
class Outlet:
    """Stands in for the charging station and the clock."""

    time_s: int = 0
    energy_wh: int = 0
    is_on: bool = False


def now():
    return protocol.Instant(START_US + outlet.time_s * 10**6, outlet.time_s)


def meter():
    return protocol.Reading(
        at_us=now().at_us, energy_wh=outlet.energy_wh, time_s=outlet.time_s, idle_s=0, reserved_s=0
    )


def per_kwh(price):
    """Return a tariff with one price, such as "0.40"."""
    energy = protocol.Element(kind=protocol.ElementKind.ENERGY, price=tokens(price))
    return protocol.Tariff(elements=(energy,))


def price_of(tariff):
    """Return the price of a kWh, in millionths of a token."""
    return tariff.elements[0].price


def offer(tariff):
    """Return the charger's terms for a tariff."""
    return protocol.Terms(
        dialogue=DIALOGUE_ID,
        service=protocol.Service.CHARGE,
        network=NETWORK,
        buyer=car_key.public_key,
        seller=charger_key.public_key,
        place="outlet 1",
        tariff=tariff,
        limits=protocol.Limits(
            power_w_max=POWER_W,
            energy_wh_max=10_000,
            time_s_max=3_600,
            amount_max=10 * price_of(tariff),
        ),
        slice_amount=price_of(tariff),  # The charger pauses if this much is unpaid.
        start_by_us=START_US + 60 * 10**6,
        hold_until_us=START_US + HOLD_S * 10**6,
    )


def car_acts(command):
    """Carry out a command of the car's state machine, and return the commands that follow."""
    match command:
        case protocol.Offered():  # The car may accept, counter or reject `command.terms`.
            return car.accept(now())
        case protocol.Confirmed():
            terms = car.terms
            amount = terms.limits.amount_max
            digest = terms.digest()
            hold = sign(core.hold, target=terms.seller, amount=amount, sequence=0, digest=digest)
            car.prepared(core.id_of_record(hold), terms.hold_until_us)
            submit(hold)
            car.held()
            return car.start(POWER_W, now())
        case protocol.SignVoucher(index=number, amount=amount, digest=digest):
            hold_id = car.memory.hold
            voucher = sign(
                core.settle, hold_id=hold_id, amount=amount, number=number, digest=digest
            )
            return car.voucher_signed(voucher, now())
        case protocol.AskLedger():
            paid = ledger.balance(car.terms.seller)
            settled = protocol.ExternalEvent.SETTLED
            return car.ledger_said(settled, transaction=accepted_ids[-1], amount=paid)
    return []


def charger_acts(command):
    """Carry out a command of the charger's state machine, and return the commands that follow."""
    match command:
        case protocol.Quote():  # `command.counter` is the car's counter-offer, or None.
            return charger.quoted(offer(per_kwh(LIST_PRICE)), now())
        case protocol.Reserve():
            return charger.reserved(now())
        case protocol.LookUpHold(hold=hold_id):
            return charger.hold_seen(ledger.hold(hold_id), now())
        case protocol.Deliver():
            outlet.is_on = True
            return charger.metered(meter(), now())
        case protocol.Pause():
            outlet.is_on = False
        case protocol.EndDelivery():
            outlet.is_on = False
            return charger.metered(meter(), now(), final=True)
        case protocol.Submit(record=voucher):
            payment_id = submit(voucher)
            return charger.submitted(payment_id, ledger.position(payment_id), now())
    return []


def run(side, commands):
    """Carry out commands and deliver messages, until both sides are waiting."""
    queue = deque((side, each) for each in commands)
    while queue:
        side, command = queue.popleft()
        if isinstance(command, protocol.Send):
            message = protocol.unseal(command.frame)  # This checks the signature.
            sender = "car" if side is car else "charger"
            show(sender, message.body.performative, about(message.body))
            side = charger if side is car else car
            commands = side.receive(message, now())
        else:
            commands = car_acts(command) if side is car else charger_acts(command)
        queue.extend((side, each) for each in commands)


def sign(build, **fields):
    """Sign a transaction of the car. Each one names two earlier ones, which forms the Tangle."""
    common = {"network": NETWORK, "issued_at": now().at_us, "valid_for": HOLD_S}
    return build(car_key, parents=accepted_ids[-2:], **common, **fields).tobytes()


def submit(transaction):
    """Apply a transaction to the ledger, and return its id."""
    [record] = core.parse_records(transaction)
    verdict = core.Verdict(ledger.apply(record, at=now().at_us)[0])
    if verdict != core.Verdict.ACCEPTED:
        raise SystemExit(f"The ledger refused the transaction: {verdict.name}")
    has = money(ledger.balance(car_key.public_key))
    earned = money(ledger.balance(charger_key.public_key))
    details = f"{money(record['amount'])} tokens; the car now has {has}, the charger {earned}"
    show("ledger", core.Kind(record["kind"]).name, details)
    accepted_ids.append(core.id_of_record(transaction))
    return accepted_ids[-1]


def about(message):
    """Describe the content of a message."""
    match message:
        case protocol.Cfp(needs=needs):
            return f"requests offers for {needs.energy_wh} Wh"
        case protocol.Propose(terms=terms):
            price = money(price_of(terms.tariff))
            return f"{price} per kWh, at most {money(terms.limits.amount_max)}"
        case protocol.Counter(tariff=tariff):
            return f"{money(price_of(tariff))} per kWh"
        case protocol.Start(demand_w=demand_w):
            return f"{demand_w} W"
        case protocol.Meter(total=total, final=final):
            bill = "final bill" if final else "bill"
            return f"{outlet.energy_wh} Wh, {bill} {money(total)}"
        case protocol.Voucher(record=record):
            return f"{money(core.parse_records(record)['amount'][0])} in total"
    return getattr(message, "reason", "")


def show(sender, kind, details):
    print(f"{outlet.time_s:4} s  {sender:8} {kind:8} {details}".rstrip())


def new_state(role, partner):
    service = protocol.Service.CHARGE
    return protocol.DialogueState(
        role=role,
        dialogue=DIALOGUE_ID,
        partner=partner.public_key,
        service=service,
        network=NETWORK,
    )


car_key = core.KeyPair.generate()
charger_key = core.KeyPair.generate()
funds = {"target": car_key.public_key, "amount": tokens("10")}
ledger = core.Ledger(core.genesis(car_key, network=NETWORK, issued_at=START_US, **funds))
accepted_ids = [ledger.genesis_id, ledger.genesis_id]
outlet = Outlet()
car = protocol.BuyerDialogue(car_key, new_state(protocol.Role.BUYER, charger_key))
charger = protocol.SellerDialogue(charger_key, new_state(protocol.Role.SELLER, car_key))

run(car, car.call(protocol.Needs(energy_wh=WANTED_WH, power_w_max=POWER_W), now()))
while outlet.is_on and outlet.energy_wh < WANTED_WH:
    outlet.time_s += 60
    outlet.energy_wh += POWER_W // 60
    run(charger, charger.metered(meter(), now()))
if not car.ended:
    run(car, car.stop("the battery is full", now()))
print(f"{outlet.energy_wh} Wh cost {money(ledger.balance(charger_key.public_key))} tokens")
