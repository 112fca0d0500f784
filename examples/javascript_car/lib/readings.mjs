// The readings of a packed receipt: "Packed readings" in the manual's receipt-format.md.

import { inflateRawSync } from "node:zlib";
import { decode } from "@msgpack/msgpack";
import { CHUNKS_MAX } from "./bill.mjs";
import { check } from "./bytes.mjs";

const COLUMNS = 11;
const PLANES_MAX = 8;
const OMITTED = -1;

const int64 = (number) => BigInt.asIntN(64, number);

/** Return the reading at the start of a bill, and the one at the end of each chunk. */
export function unpackReadings(packed) {
  const [count, columns] = decode(packed, { useBigInt64: true });
  check(count >= 1 && count <= CHUNKS_MAX && columns.length === COLUMNS, "the bill is damaged");

  const steps = [];
  const values = [];
  for (const [first, base, slope, isDrifting, planes] of columns) {
    const stored = readPlanes(planes, count);
    const errors = isDrifting ? runningSums(stored) : stored;
    // Unlike a division by 1,024, the shift also rounds negative numbers down.
    const predicted = (chunk) => int64((steps[base]?.[chunk] ?? 0n) * BigInt(slope)) >> 10n;
    steps.push(errors.map((error, chunk) => int64(error + predicted(chunk))));
    values.push(runningSums([BigInt(first), ...steps.at(-1)]));
  }
  return values[0].map((_, row) => readingOf(values.map((column) => Number(column[row]))));
}

/** Return the signed numbers whose bytes are in the planes, the lowest first. */
function readPlanes(planes, count) {
  check(planes.length <= PLANES_MAX, "a column of the bill has too many planes");
  const numbers = Array(count).fill(0n);
  for (const [place, plane] of planes.entries()) {
    const bytes = inflateRawSync(plane, { maxOutputLength: count });
    check(bytes.length === count, "a column of the bill has a wrong length");
    const shift = BigInt(8 * place);
    for (const [chunk, byte] of bytes.entries()) numbers[chunk] |= BigInt(byte) << shift;
  }
  return numbers.map((zigzag) => (zigzag % 2n ? -(zigzag + 1n) / 2n : zigzag / 2n));
}

function runningSums(numbers) {
  let sum = 0n;
  return numbers.map((number) => (sum = int64(sum + number)));
}

/** Return a row as a reading, with its keys in the order that the bill's digest needs. */
function readingOf([stayS, idle_s, reserved_s, energy_wh, at_us, ...optional]) {
  const [power_w, lasts_s, messages, capacity_wh, credited_wh] = optional;
  const reading = { at_us, energy_wh, time_s: stayS - idle_s, idle_s, reserved_s };
  if (messages !== OMITTED) reading.messages = messages;
  if (capacity_wh !== OMITTED) reading.capacity_wh = capacity_wh;
  if (power_w !== OMITTED) reading.grant = { power_w, lasts_s };
  if (reading.grant && credited_wh !== OMITTED) reading.grant.credited_wh = credited_wh;
  return reading;
}
