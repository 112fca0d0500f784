// Verifying terms, bill and payment: "Verify a session receipt" in the manual's receipt-format.md.

import { isDeepStrictEqual } from "node:util";
import { Bill } from "./bill.mjs";
import { check, digestOf, same } from "./bytes.mjs";
import { readFrame } from "./frames.mjs";
import { verifyProof } from "./proof.mjs";
import { unpackReadings } from "./readings.mjs";
import { SCHEDULED, readReceipt } from "./receipt_file.mjs";
import { KIND, TOKEN } from "./records.mjs";
import { depositOf, scheduledElement, usageBetween } from "./tariff.mjs";

const PAID_AT_ONCE = ["toll", "item"];
const CLOSE_A_HOLD = [KIND.SETTLE, KIND.RELEASE, KIND.RECLAIM];

/** Return the `terms`, the paid `chunks`, their `amount` and the promised `refund`, or throw. */
export function verifyReceipt(text, policy) {
  const receipt = readReceipt(text);
  const { record, hold } = verifyProof(receipt.ledger, policy);
  const terms = agreedTerms(receipt);
  checkPayment(terms, record, hold);
  if (record.kind !== KIND.SETTLE) {
    check(!receipt.meters.length, "there is a bill that nobody has settled");
    if (receipt.acknowledgement?.length) checkAcknowledgement(receipt, terms, record);
    return { terms, chunks: [], amount: record.amount, refund: 0 };
  }

  const billOf = receipt.acknowledgement?.length ? acknowledgedBill : meteredBill;
  const chunks = billOf(receipt, terms, record).slice(0, record.sequence + 1);
  const total = chunks.reduce((sum, chunk) => sum + chunk.cost, 0);
  check(same(record.digest, digestOf(chunks)), "the buyer has signed another bill");
  check(record.amount === total, "the payment is not the total of the bill");
  const { earned = total } = readFrame(receipt.meters.at(-1)).body;
  return { terms, chunks, amount: total, refund: Math.max(0, total - earned) };
}

/** Return the result of `verifyReceipt` as a line for people, with the real cost first. */
export function describe({ terms, chunks, amount, refund }, currency = "tokens") {
  const money = (units) => `${(units / TOKEN).toFixed(6).replace(/0{1,4}$/, "")} ${currency}`;
  const energyWh = chunks.length && chunks.at(-1).end.energy_wh - chunks[0].start.energy_wh;
  const bought = terms.service === "charge" ? `${energyWh} Wh` : terms.service;
  const line = `paid ${money(amount - refund)} for ${bought} at ${JSON.stringify(terms.place)}`;
  return refund ? `${line}; the seller returns an advance of ${money(refund)}` : line;
}

/** Return the terms that seller and buyer have both signed. */
function agreedTerms(receipt) {
  const { performative, terms } = readFrame(receipt.propose).body;
  check(performative === "propose", "the offer is missing");
  messageFrom("seller", receipt.propose, terms);

  const accept = messageFrom("buyer", receipt.accept, terms);
  check(accept.performative === "accept", "the acceptance is missing");
  check(same(accept.terms_digest, digestOf(terms)), "the buyer has accepted other terms");
  const hasSchedule = Boolean(scheduledElement(terms.tariff));
  check(hasSchedule === (receipt.format === SCHEDULED), "the format does not fit the tariff");
  return terms;
}

/** Check that the ledger's records belong to these terms. */
function checkPayment(terms, record, hold) {
  const { amount_max } = terms.limits;
  if (PAID_AT_ONCE.includes(terms.service)) {
    check(record.kind === KIND.TRANSFER && !hold, "the record is not a transfer");
    check(record.amount === amount_max, "the payment is not the agreed price");
  } else {
    check(CLOSE_A_HOLD.includes(record.kind) && hold?.kind === KIND.HOLD, "no hold was closed");
    const mayBeDeposit = terms.tariff.elements.some((element) => element.kind === "reservation");
    check(hold.amount >= amount_max || mayBeDeposit, "the hold is smaller than agreed");
  }

  const opening = hold ?? record;
  const closer = record.kind === KIND.RELEASE ? terms.seller : terms.buyer;
  check(record.network === terms.network, "the payment is on another network");
  check(same(opening.digest, digestOf(terms)), "the payment is for other terms");
  check(same(opening.issuer, terms.buyer), "the payer is not the buyer");
  check(same(opening.target, terms.seller), "the payee is not the seller");
  check(same(record.issuer, closer), "the wrong side has closed the hold");
}

/** Return the chunks in the seller's messages: those of a delivery, or a deposit. */
function meteredBill(receipt, terms, settle) {
  const messages = receipt.meters.map((frame) => messageFrom("seller", frame, terms));
  if (messages.length === 1 && messages[0].performative === "confirm") {
    const { deposit } = messages[0];
    const price = depositOf(terms, usageBetween(deposit.start, deposit.end));
    check(deposit.cost === price, "the deposit has a wrong cost");
    return [deposit];
  }

  const bill = new Bill(terms);
  for (const message of messages) {
    const isNeeded = message.performative === "meter" && bill.chunks.length <= settle.sequence;
    check(isNeeded && bill.extend(message), "a message adds no paid chunk to the bill");
  }
  return bill.chunks;
}

function checkAcknowledgement(receipt, terms, payment) {
  const { performative, transaction } = messageFrom("seller", receipt.acknowledgement, terms);
  const isAcknowledged = performative === "receipt" && same(transaction, payment.id);
  check(isAcknowledged, "the seller has not acknowledged this payment");
}

/** Return the chunks of packed readings, whose payment the seller has acknowledged. */
function acknowledgedBill(receipt, terms, settle) {
  checkAcknowledgement(receipt, terms, settle);

  const bill = new Bill(terms);
  const readings = unpackReadings(receipt.readings);
  for (let row = 1; row < readings.length; row++) bill.add(readings[row - 1], readings[row]);

  check(receipt.meters.length <= 2, "there are too many messages");
  const signed = new Set();
  for (const frame of receipt.meters) {
    const { index, chunks } = messageFrom("seller", frame, terms);
    for (const [offset, chunk] of bill.chunks.slice(index, index + chunks.length).entries()) {
      check(isDeepStrictEqual(chunk, chunks[offset]), "the seller has signed another bill");
      signed.add(index + offset);
    }
  }
  check(signed.has(0) && signed.has(settle.sequence), "an end of the bill is not signed");
  return bill.chunks;
}

/** Return a frame's body, after checking that this side has sent it in the terms' dialogue. */
function messageFrom(side, frame, terms) {
  const { sender, dialogue, body } = readFrame(frame);
  check(same(sender, terms[side]), `a message is not from the ${side}`);
  check(same(dialogue, terms.dialogue), "a message is from another dialogue");
  return body;
}
