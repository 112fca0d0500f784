// The three file formats of session receipts: the manual's receipt-format.md.

import { deflateSync, gzipSync, inflateSync } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import { check, fromBase64, toBase64 } from "./bytes.mjs";
import { scheduledElement } from "./tariff.mjs";

const PLAIN = "tangleway.session-receipt/1";
const PACKED = "tangleway.session-receipt/2";
export const SCHEDULED = "tangleway.session-receipt/3";

const PLAIN_KEYS = ["format", "ledger", "propose", "accept", "meters", "signed_meter"];
const PACKED_KEYS = ["format", "ledger", "evidence", "checksum"];
const EVIDENCE_SIZE_MAX = 16 * 1024 * 1024;
const JSON_STRING = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

const WORDS = `
version dialogue number sender reply_by_us body performative propose terms service charge park
network buyer seller place tariff elements kind energy price step time flat minimum maximum
limits power_w_max energy_wh_max time_s_max amount_max slice_amount start_by_us hold_until_us
accept terms_digest meter index chunks start at_us energy_wh time_s idle_s reserved_s end
cost total final receipt transaction position amount
`;
const dictionary = encode(WORDS.trim().split(/\s+/));

/** Return the text of a receipt with all `meters`. It is packed only if its tariff requires it. */
export function writeReceipt(terms, { ledger, propose, accept, meters }) {
  if (!scheduledElement(terms.tariff)) {
    const agreement = { propose: toBase64(propose), accept: toBase64(accept) };
    return jsonLine({ format: PLAIN, ledger, ...agreement, meters: meters.map(toBase64) });
  }
  const empty = Buffer.alloc(0);
  const evidence = deflateSync(encode([propose, accept, meters, empty, empty, []]), { dictionary });
  const checksum = crc32(evidence);
  return jsonLine({ format: SCHEDULED, ledger, evidence: toBase64(evidence), checksum });
}

/** Return the parts of a receipt in any format, without verifying them. */
export function readReceipt(text) {
  const file = parseJson(text);
  const { format, ledger } = file;
  check([PLAIN, PACKED, SCHEDULED].includes(format), "the file has an unknown format");
  const keys = format === PLAIN ? PLAIN_KEYS : PACKED_KEYS;
  check(Object.keys(file).every((key) => keys.includes(key)), "the file has an unknown key");

  if (format !== PLAIN) return { format, ledger, ...unpack(file) };
  const [propose, accept, ...meters] = [file.propose, file.accept, ...file.meters].map(fromBase64);
  return { format, ledger, propose, accept, meters };
}

function unpack(file) {
  const evidence = fromBase64(file.evidence);
  check(crc32(evidence) === file.checksum, "the evidence does not match its checksum");
  const options = { dictionary, maxOutputLength: EVIDENCE_SIZE_MAX, info: true };
  const { buffer, engine } = inflateSync(evidence, options);
  check(engine.bytesWritten === evidence.length, "something follows the evidence");
  const [propose, accept, meters, acknowledgement, readings] = decode(buffer);
  return { propose, accept, meters, acknowledgement, readings };
}

/** Parse JSON, and refuse a repeated key, of which `JSON.parse` would keep the last. */
function parseJson(text) {
  const countKeys = (json) => json.replace(JSON_STRING, "").split(":").length - 1;
  const value = JSON.parse(text);
  check(countKeys(text) === countKeys(JSON.stringify(value)), "the file has a key twice");
  return value;
}

function jsonLine(value) {
  return `${JSON.stringify(value)}\n`;
}

/** Return the CRC-32 from the end of a gzip file: `zlib.crc32` needs Node.js 20.15. */
function crc32(bytes) {
  return gzipSync(bytes).subarray(-8).readUInt32LE();
}
