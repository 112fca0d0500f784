// The arithmetic of prices: the manual's tariff-format.md. Products use BigInt, to stay exact.

import { check } from "./bytes.mjs";

/** For each kind of element: its register, and how many of its units the price is for. */
const METERED = {
  energy: ["energy_wh", 1000],
  time: ["time_s", 3600],
  parking_time: ["idle_s", 3600],
  reservation: ["reserved_s", 3600],
  messages: ["messages", 1000],
  capacity: ["capacity_wh", 1000],
};

const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);
const scaled = (value, times, per) => Number((BigInt(value) * BigInt(times)) / BigInt(per));

/** Return how far each register has moved between two readings. */
export function usageBetween(start, end) {
  const moved = ([register]) => [register, (end[register] ?? 0) - (start[register] ?? 0)];
  return Object.fromEntries(Object.values(METERED).map(moved));
}

/** Return the element whose price follows the clock, if there is one. */
export function scheduledElement(tariff) {
  return tariff.elements.find((element) => element.schedule);
}

/** Return the price of a whole usage, given the cost of the element with a schedule. */
export function priceOf(tariff, usage, scheduledCost) {
  const fees = tariff.elements.filter((element) => element.kind === "flat");
  const metered = tariff.elements.filter((element) => element.kind !== "flat");
  const costs = metered.map((each) => (each.schedule ? scheduledCost : meteredCost(each, usage)));
  const total = sum(costs) + flatCost(fees, usage.time_s + usage.idle_s);
  return Math.min(Math.max(total, tariff.minimum), tariff.maximum ?? Infinity);
}

/** Return the price of a reservation for which no car has come. */
export function depositOf({ tariff, slice_amount }, usage) {
  const elements = tariff.elements.filter((element) => element.kind === "reservation");
  const cost = sum(elements.map((element) => meteredCost(element, usage)));
  return Math.min(cost, slice_amount, tariff.maximum ?? Infinity);
}

function meteredCost({ kind, price, step, from_s = 0, until_s = Infinity, whole_stay }, usage) {
  check(kind in METERED, `the tariff has an unknown element, ${kind}`);
  const [register, unit] = METERED[kind];
  const used = usage[register] + (whole_stay ? usage.idle_s : 0);
  const quantity = Math.max(0, Math.min(used, until_s) - from_s);
  return scaled(price, Math.ceil(quantity / step) * step, unit);
}

/** Return the highest sum of fees that was due at any length of the stay so far. */
function flatCost(fees, stayS) {
  function dueAt(lengthS) {
    const isDue = ({ from_s, until_s = Infinity }) =>
      (!from_s || lengthS > from_s) && lengthS <= until_s;
    return sum(fees.filter(isDue).map((fee) => fee.price));
  }
  const endsS = fees.map((fee) => fee.until_s ?? Infinity).filter((endS) => endS < stayS);
  return Math.max(...[...endsS, stayS].map(dueAt));
}

/** The running cost of an element with a schedule. */
export class ScheduledEnergy {
  #element;
  #fromUs;
  #untilUs;
  #priceTimesWh = 0n;

  constructor(element) {
    this.#element = element;
  }

  get cost() {
    return Number(this.#priceTimesWh / 1000n);
  }

  /** Add the energy of the next chunk, at the lowest price since the last chunk with energy. */
  add(start, end) {
    this.#fromUs ??= start.at_us;
    this.#untilUs ??= start.at_us;
    const energyWh = end.energy_wh - start.energy_wh;
    if (!energyWh) return;

    if (end.at_us > this.#untilUs) this.#fromUs = this.#untilUs;
    this.#untilUs = end.at_us;
    this.#priceTimesWh += BigInt(this.#lowestPrice()) * BigInt(energyWh);
  }

  #lowestPrice() {
    const { starts_us, levels } = this.#element.schedule;
    const first = Math.max(0, starts_us.findLastIndex((atUs) => atUs <= this.#fromUs));
    const last = Math.max(first, starts_us.findLastIndex((atUs) => atUs < this.#untilUs));
    const lowest = Math.min(...levels.slice(first, last + 1));
    return scaled(this.#element.price, lowest, Math.max(...levels));
  }
}
