// A bill that only takes correct chunks: "Bills and vouchers" in the manual's protocol.md.

import { isDeepStrictEqual } from "node:util";
import { check } from "./bytes.mjs";
import { ScheduledEnergy, priceOf, scheduledElement, usageBetween } from "./tariff.mjs";

export const CHUNKS_MAX = 10_000;

export class Bill {
  chunks = [];
  total = 0;
  #terms;
  #scheduled;

  constructor(terms) {
    const element = scheduledElement(terms.tariff);
    this.#terms = terms;
    this.#scheduled = element && new ScheduledEnergy(element);
  }

  /** Add the chunks of a `meter` message, and return whether any of them is new. */
  extend({ index, chunks }) {
    const known = this.chunks.length;
    check(index >= 0 && index <= known, "a chunk of the bill is missing");
    for (const [offset, chunk] of chunks.entries()) {
      const expected = this.chunks[index + offset] ?? this.add(chunk.start, chunk.end);
      check(isDeepStrictEqual(chunk, expected), "a chunk has changed, or has a wrong cost");
    }
    return this.chunks.length > known;
  }

  /** Add the chunk between two readings at the agreed tariff, and return it. */
  add(start, end) {
    const { tariff, limits } = this.#terms;
    const first = this.chunks[0]?.start ?? start;
    check(this.chunks.length < CHUNKS_MAX, "the bill is too long");
    check(isDeepStrictEqual(start, this.chunks.at(-1)?.end ?? start), "the bill has a gap");
    checkPossible(start, end, limits.power_w_max);
    checkPossible(first, end, limits.power_w_max);

    this.#scheduled?.add(start, end);
    const price = priceOf(tariff, usageBetween(first, end), this.#scheduled?.cost);
    const chunk = { start, end, cost: Math.min(price, limits.amount_max) - this.total };
    this.chunks.push(chunk);
    this.total += chunk.cost;
    return chunk;
  }
}

function checkPossible(start, end, ratedW) {
  const usage = usageBetween(start, end);
  check(Object.values(usage).every((moved) => moved >= 0), "a register of the bill falls");
  const possibleWh = Math.ceil((ratedW * (usage.time_s + usage.idle_s + 1)) / 3600) + 1;
  check(usage.energy_wh <= possibleWh, "the bill has more energy than the outlet can deliver");
}
