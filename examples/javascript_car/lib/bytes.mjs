// Bytes, hashes and signatures, as all formats use them.

import { createHash } from "node:crypto";
import { encode } from "@msgpack/msgpack";
import sodium from "libsodium-wrappers-sumo";

await sodium.ready;
export { sodium };

export const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
export const same = (one, other) => Buffer.compare(one, other) === 0;
export const hex = (bytes) => Buffer.from(bytes).toString("hex");
export const toBase64 = (bytes) => Buffer.from(bytes).toString("base64");
export const sha256 = (...parts) => createHash("sha256").update(join(...parts)).digest();

export function check(condition, problem) {
  if (!condition) throw new Error(problem);
}

/** Decode Base 64 strictly: Node.js alone would skip wrong characters. */
export function fromBase64(text) {
  const bytes = Buffer.from(text, "base64");
  check(toBase64(bytes) === text, "a value is not in Base 64");
  return bytes;
}

/** Return the digest of terms or a bill, whose keys must be in the order of the wire. */
export function digestOf(termsOrBill) {
  return sha256(encode(termsOrBill));
}

export function sign(bytes, card) {
  return sodium.crypto_sign_detached(bytes, card.privateKey);
}

export function isSigned(bytes, signature, publicKey) {
  return sodium.crypto_sign_verify_detached(signature, bytes, publicKey);
}
