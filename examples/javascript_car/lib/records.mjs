// The ledger's records of 256 bytes: the manual's ledger.md.

import { check, isSigned, join, sha256, sign } from "./bytes.mjs";

export const KIND = { TRANSFER: 1, HOLD: 3, SETTLE: 4, RELEASE: 5, RECLAIM: 6 };
export const RECORD_SIZE = 256;
export const US_PER_S = 1_000_000;

/** The base units in a token, or in one unit of the network's currency. */
export const TOKEN = 1_000_000;

const VERSION = 1;
const OFFSET = {
  version: 0,
  kind: 1,
  network: 2,
  validFor: 4,
  parents: 8,
  issuer: 72,
  target: 104,
  amount: 136,
  sequence: 144,
  issuedAt: 152,
  digest: 160,
  signature: 192,
};

export const nowUs = () => Date.now() * 1000;
export const idOf = (record) => sha256([0], record);

/** Return a signed record that is valid at least until `fields.untilUs`. */
export function signRecord(card, fields) {
  const issuedAtUs = nowUs();
  const record = Buffer.alloc(OFFSET.signature);
  record.writeUInt8(VERSION, OFFSET.version);
  record.writeUInt8(fields.kind, OFFSET.kind);
  record.writeUInt16LE(fields.network, OFFSET.network);
  record.writeUInt32LE(Math.ceil((fields.untilUs - issuedAtUs) / US_PER_S), OFFSET.validFor);
  record.set(join(...fields.parents), OFFSET.parents);
  record.set(card.publicKey, OFFSET.issuer);
  record.set(fields.target, OFFSET.target);
  record.writeBigUInt64LE(BigInt(fields.amount), OFFSET.amount);
  record.writeBigUInt64LE(BigInt(fields.sequence), OFFSET.sequence);
  record.writeBigUInt64LE(BigInt(issuedAtUs), OFFSET.issuedAt);
  record.set(fields.digest, OFFSET.digest);
  return join(record, sign(record, card));
}

/** Return a record's fields, after checking its signature. */
export function readRecord(record) {
  check(record.length === RECORD_SIZE && record[OFFSET.version] === VERSION, "a record is damaged");
  const bytes32 = (offset) => record.subarray(offset, offset + 32);
  const uint64 = (offset) => Number(record.readBigUInt64LE(offset));

  const issuer = bytes32(OFFSET.issuer);
  const signed = record.subarray(0, OFFSET.signature);
  check(isSigned(signed, record.subarray(OFFSET.signature), issuer), "a record is forged");
  return {
    id: idOf(record),
    kind: record.readUInt8(OFFSET.kind),
    network: record.readUInt16LE(OFFSET.network),
    untilUs: uint64(OFFSET.issuedAt) + record.readUInt32LE(OFFSET.validFor) * US_PER_S,
    parents: [bytes32(OFFSET.parents), bytes32(OFFSET.parents + 32)],
    issuer,
    target: bytes32(OFFSET.target),
    amount: uint64(OFFSET.amount),
    sequence: uint64(OFFSET.sequence),
    digest: bytes32(OFFSET.digest),
  };
}
