// The proof that a record is on the ledger: "Ledger receipts" in the manual's receipt-format.md.

import { check, fromBase64, isSigned, join, same, sha256, toBase64 } from "./bytes.mjs";
import { RECORD_SIZE, readRecord } from "./records.mjs";

const FORMAT = "c2sp.org/tlog-proof@v1";
const SEAL_SIZE = 32;

/** The first part after the record: its number, 1, and its length, 256. */
const HOLD_HEADER = Buffer.from([1, 1, 0]);

const sealOf = (extra, rest) => sha256("tangleway receipt seal 1\n", extra, rest);

export function writeProof({ record, hold, position, path, note }) {
  const extra = hold.length ? join(record, HOLD_HEADER, hold) : record;
  const rest = [`index ${position}`, ...path.map(toBase64), "", note].join("\n");
  return `${FORMAT}\nextra ${toBase64(join(extra, sealOf(extra, rest)))}\n${rest}`;
}

/** Return the `record` that a proof shows to be final, and the `hold` that it closes, if any. */
export function verifyProof(proof, policy) {
  const [format, extraLine, ...rest] = proof.split("\n");
  check(format === FORMAT && extraLine?.startsWith("extra "), "the ledger receipt is damaged");
  const sealed = fromBase64(extraLine.slice("extra ".length));
  const extra = sealed.subarray(0, -SEAL_SIZE);
  const seal = sealed.subarray(-SEAL_SIZE);
  check(same(seal, sealOf(extra, rest.join("\n"))), "the ledger receipt was changed");

  const emptyLine = rest.indexOf("");
  const position = Number(rest[0].match(/^index (\d+)$/)?.[1]);
  const path = rest.slice(1, emptyLine).map(fromBase64);
  const { size, root } = verifyCheckpoint(rest.slice(emptyLine + 1).join("\n"), policy);
  const record = readRecord(extra.subarray(0, RECORD_SIZE));
  check(same(root, rootOf(record.id, path, { position, size })), "the ledger lacks the payment");

  const parts = extra.subarray(RECORD_SIZE);
  if (!same(parts.subarray(0, HOLD_HEADER.length), HOLD_HEADER)) return { record };
  const hold = readRecord(parts.subarray(HOLD_HEADER.length, HOLD_HEADER.length + RECORD_SIZE));
  check(same(record.target, hold.id), "the payment is from another hold");
  return { record, hold };
}

/** Return the size and root of a tree that the log and a quorum of validators have signed. */
function verifyCheckpoint(note, { log, validators = [], quorum = 0 }) {
  const end = note.lastIndexOf("\n\n") + 1;
  const text = note.slice(0, end);
  const lines = note.slice(end).trim().split("\n");
  const [origin, size, root] = text.split("\n");

  const logKey = readKey(log);
  const signature = signatureBy(logKey, lines);
  check(origin === logKey.name && signature, "the receipt is from another ledger");
  check(isSigned(text, signature, logKey.publicKey), "the checkpoint is forged");

  const cosigners = validators.map(readKey).filter((key) => hasCosigned(key, text, lines));
  check(cosigners.length >= quorum, "too few validators have signed");
  return { size: Number(size), root: fromBase64(root) };
}

function hasCosigned(key, text, lines) {
  const cosignature = signatureBy(key, lines);
  if (!cosignature) return false;
  const signed = `cosignature/v1\ntime ${cosignature.readBigUInt64BE()}\n${text}`;
  check(isSigned(signed, cosignature.subarray(8), key.publicKey), "a cosignature is forged");
  return true;
}

/** Read a verifier key, `name+id+key`. */
function readKey(text) {
  const [, name, id, typeAndKey] = text.match(/^([^+]+)\+([0-9a-f]{8})\+(.+)$/);
  return { name, id: Buffer.from(id, "hex"), publicKey: fromBase64(typeAndKey).subarray(1) };
}

/** Return what follows the key's id in its line of a note, if it has one. */
function signatureBy({ name, id }, lines) {
  return lines
    .filter((line) => line.startsWith(`— ${name} `))
    .map((line) => fromBase64(line.split(" ")[2]))
    .find((bytes) => same(bytes.subarray(0, id.length), id))
    ?.subarray(id.length);
}

/** Return the root to which a leaf's path leads (RFC 6962, section 2.1.1). */
function rootOf(leaf, path, { position, size }) {
  check(position < size && (size === 1) === (path.length === 0), "the path has a wrong length");
  if (size === 1) return leaf;

  let leftSize = 1;
  while (2 * leftSize < size) leftSize *= 2;
  const sibling = path.at(-1);
  const below = path.slice(0, -1);
  if (position < leftSize) {
    return sha256([1], rootOf(leaf, below, { position, size: leftSize }), sibling);
  }
  const right = { position: position - leftSize, size: size - leftSize };
  return sha256([1], sibling, rootOf(leaf, below, right));
}
