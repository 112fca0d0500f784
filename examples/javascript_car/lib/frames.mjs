// The signed frames between buyer and seller: "Frames" in the manual's protocol.md.

import { decode, encode } from "@msgpack/msgpack";
import { check, isSigned, join, same, sign } from "./bytes.mjs";

const VERSION = 1;
const SIGNATURE_SIZE = 64;
const TICKET_MARK = Buffer.from("tangleway ticket");

export function signFrame(card, { dialogue, number, reply_by_us, body }) {
  const sender = card.publicKey;
  const envelope = encode({ version: VERSION, dialogue, number, sender, reply_by_us, body });
  return join(sign(envelope, card), envelope);
}

/** Return a frame's envelope, after checking that its `sender` has signed it. */
export function readFrame(frame) {
  const signature = frame.subarray(0, SIGNATURE_SIZE);
  const signed = frame.subarray(SIGNATURE_SIZE);
  const envelope = decode(signed);
  check(envelope.version === VERSION, "a message has an unknown version");
  check(isSigned(signed, signature, envelope.sender), "a message is forged");
  return envelope;
}

/** Separate a frame from the ticket before it, which is empty if there is none. */
export function splitTicket(bytes) {
  const hasTicket = same(bytes.subarray(0, TICKET_MARK.length), TICKET_MARK);
  const start = hasTicket ? TICKET_MARK.length + 2 + bytes.readUInt16BE(TICKET_MARK.length) : 0;
  return { ticket: bytes.subarray(0, start), frame: bytes.subarray(start) };
}
