// One dialogue with a seller: "Repetitions and deadlines" in the manual's protocol.md.

import { randomBytes } from "node:crypto";
import { check, join, same } from "./bytes.mjs";
import { readFrame, signFrame, splitTicket } from "./frames.mjs";
import { US_PER_S, nowUs } from "./records.mjs";
import { connect, receive } from "./sockets.mjs";

const ANSWER_TIMEOUT_US = 30 * US_PER_S;
const ENDINGS = ["refuse", "cancel", "failure"];

export class Dialogue {
  id = randomBytes(16);

  /** The latest frame of each performative, from either side. */
  lastFrames = new Map();

  #card;
  #socket;
  #nextNumber = 0;
  #sellersNumber = -1;

  /** All that was sent since the seller's latest message, to be repeated. */
  #unanswered = [];
  #awaitsAnswer = false;

  constructor(card, advert) {
    this.buyer = card.publicKey;
    this.seller = Buffer.from(advert.public_key, "hex");
    this.#card = card;
    this.#socket = connect(card, advert.endpoint, this.seller);
  }

  async send(body, ticket = "") {
    const frame = signFrame(this.#card, {
      dialogue: this.id,
      number: this.#nextNumber++,
      reply_by_us: nowUs() + ANSWER_TIMEOUT_US,
      body,
    });
    this.lastFrames.set(body.performative, frame);
    this.#unanswered.push(join(ticket, frame));
    this.#awaitsAnswer = body.performative !== "voucher";
    await this.#socket.send(this.#unanswered.at(-1));
  }

  /** Return the seller's next message with one of these performatives, and its `ticket`. */
  async expect(...performatives) {
    const deadlineUs = nowUs() + ANSWER_TIMEOUT_US;
    while (nowUs() < deadlineUs) {
      const message = await this.#receiveNew();
      if (!message) continue;
      if (performatives.includes(message.performative)) return message;
      check(!ENDINGS.includes(message.performative), `the seller says: ${message.reason}`);
    }
    throw new Error(`the seller has sent no ${performatives.join(" or ")}: try again later`);
  }

  /** Return a new message, or null. Repeat what the seller seems to have missed. */
  async #receiveNew() {
    const received = await receive(this.#socket);
    if (!received) {
      if (this.#awaitsAnswer) await this.#repeat();
      return null;
    }

    const { ticket, frame } = splitTicket(received[0]);
    const { sender, dialogue, number, body } = readFrame(frame);
    if (!same(sender, this.seller) || !same(dialogue, this.id)) return null;
    if (number <= this.#sellersNumber) {
      const lacksVoucher = number === this.#sellersNumber && body.performative === "meter";
      if (lacksVoucher && !this.#awaitsAnswer) await this.#repeat();
      return null;
    }

    this.#sellersNumber = number;
    this.#unanswered = [];
    this.lastFrames.set(body.performative, frame);
    return { ...body, ticket };
  }

  async #repeat() {
    for (const bytes of this.#unanswered) await this.#socket.send(bytes);
  }
}
