// The steps of a toll and of a charge: the manual's protocol.md.
//
// Both return the `terms`, the id of the closing `transaction`, and the frames of the paid bill as
// `meters`.

import { Bill } from "./bill.mjs";
import { check, digestOf, same } from "./bytes.mjs";
import { KIND, TOKEN, readRecord, signRecord } from "./records.mjs";

const CAR_POWER_W = 11_000;

export async function payToll(dialogue, ledger, order) {
  const terms = await agree(dialogue, { service: "toll", needs: { vehicle_class: "car" } }, order);
  const transfer = await ledger.signOpening(KIND.TRANSFER, terms).catch(withdrawing(dialogue));
  await dialogue.send({ performative: "start", transfer });

  const { transaction, credit } = await dialogue.expect("receipt");
  check(!credit?.length, "the gate has not opened, and has refunded the toll: call its staff");
  return { terms, transaction, meters: [] };
}

export async function buyCharge(dialogue, ledger, order) {
  const needs = { energy_wh: order.energyWh, power_w_max: CAR_POWER_W };
  if (order.outlet) needs.place = order.outlet;
  // With `ready_by_us` 0, the car charges at once, and accepts prices that follow the clock.
  const terms = await agree(dialogue, { service: "charge", needs, ready_by_us: 0 }, order);

  const signedHold = await ledger.signOpening(KIND.HOLD, terms).catch(withdrawing(dialogue));
  const hold = readRecord(signedHold);
  await ledger.submit(signedHold).catch(withdrawing(dialogue, hold));
  await dialogue.send({ performative: "start", hold: hold.id, demand_w: CAR_POWER_W });
  return payBills(dialogue, ledger.card, { terms, hold }).catch(withdrawing(dialogue, hold));
}

/** Ask for an offer, accept it if it is what the car has asked for, and return its terms. */
async function agree(dialogue, request, order) {
  await dialogue.send({ performative: "cfp", ...request, returns_offer: true });
  const { terms, ticket } = await dialogue.expect("propose");

  const isAsAsked =
    same(terms.dialogue, dialogue.id) &&
    same(terms.buyer, dialogue.buyer) &&
    same(terms.seller, dialogue.seller) &&
    terms.service === request.service &&
    terms.place === (request.needs.place ?? terms.place);
  check(isAsAsked, "the seller offers something other than the car has asked for");
  const { amount_max } = terms.limits;
  check(amount_max <= order.amountMax, `it may cost ${amount_max / TOKEN}: raise --up-to`);
  const needsDeposit = terms.tariff.elements.some((element) => element.kind === "reservation");
  check(!needsDeposit, "the seller asks for a deposit, which this car cannot pay");

  await dialogue.send({ performative: "accept", terms_digest: digestOf(terms) }, ticket);
  await dialogue.expect("confirm");
  return terms;
}

/** Answer each correct `meter` with a voucher, until the seller has closed the hold. */
async function payBills(dialogue, card, { terms, hold }) {
  let wantsToStop = false;
  process.once("SIGINT", () => {
    console.log("stopping with the next bill, within ten seconds");
    wantsToStop = true;
  });
  console.log(`plug in at outlet ${terms.place}; Ctrl+C stops the charge`);

  const bill = new Bill(terms);
  const meters = [];
  while (true) {
    const message = await dialogue.expect("meter", "receipt");
    if (message.performative === "receipt") {
      const isReleased = !message.amount;
      return { terms, transaction: message.transaction, meters: isReleased ? [] : meters };
    }

    if (bill.extend(message)) meters.push(dialogue.lastFrames.get("meter"));
    await dialogue.send(voucherFor(bill, hold, card));
    if (wantsToStop && !message.final) {
      await dialogue.send({ performative: "stop", reason: "the driver has stopped the charge" });
    }
  }
}

function voucherFor(bill, hold, card) {
  const index = bill.chunks.length - 1;
  const record = signRecord(card, {
    kind: KIND.SETTLE,
    network: hold.network,
    untilUs: hold.untilUs,
    parents: hold.parents,
    target: hold.id,
    amount: bill.total,
    sequence: index,
    digest: digestOf(bill.chunks),
  });
  return { performative: "voucher", index, record, demand_w: CAR_POWER_W };
}

/**
 * Return an error handler that lets the seller free its place, and release an unused hold.
 * A delivery that has begun ends by itself, because its next voucher is missing.
 */
function withdrawing(dialogue, hold) {
  return async (error) => {
    const cancel = { performative: "cancel", reason: "the car cannot go on" };
    await dialogue.send(hold ? { ...cancel, hold: hold.id } : cancel);
    throw error;
  };
}
