// A client of the ledger's node: the manual's node-protocol.md.

import { setTimeout as sleep } from "node:timers/promises";
import { decode, encode } from "@msgpack/msgpack";
import { check, digestOf } from "./bytes.mjs";
import { writeProof } from "./proof.mjs";
import { RECORD_SIZE, idOf, signRecord } from "./records.mjs";
import { connect, receive } from "./sockets.mjs";

/** With half a second for each attempt, the node has half a minute. */
const ATTEMPTS_MAX = 60;
const POLL_INTERVAL_MS = 500;
const VERDICT = { ACCEPTED: 0, ALREADY_ACCEPTED: 1 };

export class Ledger {
  #socket;
  #lastRequest = 0;

  constructor(card) {
    this.card = card;
    this.#socket = connect(card, card.node, Buffer.from(card.node_key, "hex"));
  }

  /** Return the signed HOLD or TRANSFER with which the buyer pays for some terms. */
  async signOpening(kind, terms) {
    const account = await this.#ask({ type: "ask_account", public_key: this.card.publicKey });
    check(account.balance >= terms.limits.amount_max, "the card has too little money: buy less");
    const [tips] = (await this.#ask({ type: "ask_tips", knows_privacy: true })).frames;
    // A private ledger sends only the ids of the two records.
    const halves = [tips.subarray(0, tips.length / 2), tips.subarray(tips.length / 2)];
    return signRecord(this.card, {
      kind,
      network: terms.network,
      untilUs: terms.hold_until_us,
      parents: halves.map((tip) => (tip.length === RECORD_SIZE ? idOf(tip) : tip)),
      target: terms.seller,
      amount: terms.limits.amount_max,
      sequence: account.next_sequence,
      digest: digestOf(terms),
    });
  }

  async submit(record) {
    const reply = await this.#ask({ type: "submit", payloads: [] }, [record, ""]);
    const verdict = reply.frames[0][0];
    const isAccepted = verdict === VERDICT.ACCEPTED || verdict === VERDICT.ALREADY_ACCEPTED;
    check(isAccepted, `the ledger gave the verdict ${verdict}: see the manual's verdicts`);
  }

  /** Wait until a record is final, and return its ledger receipt. */
  async proofOf(id) {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const { position, path_length, frames } = await this.#ask({ type: "ask_receipt", id });
      if (position >= 0 && path_length >= 0) {
        const [record, hold, rest] = frames;
        const hashAt = (_, step) => rest.subarray(32 * step, 32 * (step + 1));
        const path = Array.from({ length: path_length }, hashAt);
        return writeProof({ record, hold, position, path, note: rest.subarray(32 * path_length) });
      }
      await sleep(POLL_INTERVAL_MS);
    }
    throw new Error("the payment is not final yet: ask the seller for its receipt");
  }

  /** Repeat a request until it is answered, and return the reply's header with its `frames`. */
  async #ask(header, frames = []) {
    const request = ++this.#lastRequest;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      await this.#socket.send([encode({ ...header, request }), ...frames]);
      const reply = await this.#replyTo(request);
      if (reply) return reply;
    }
    throw new Error(`the node at ${this.card.node} does not answer: check that it runs`);
  }

  /** Return a request's reply, or null if none comes. Late replies to others are skipped. */
  async #replyTo(request) {
    while (true) {
      const message = await receive(this.#socket);
      if (!message) return null;
      const reply = decode(message[0]);
      if (reply.request !== request) continue;
      check(reply.type !== "refused", `the node refused a request: ${reply.text}`);
      return { ...reply, frames: message.slice(1) };
    }
  }
}
