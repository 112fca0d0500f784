// Encrypted ZeroMQ connections to the node and to sellers.

import { Dealer } from "zeromq";
import { sodium } from "./bytes.mjs";

/** A message without an answer is repeated after this time. */
const REPEAT_MS = 500;

/** How long the last message may take to leave when the program ends. */
const LINGER_MS = 200;

const Z85 = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#";

/** Connect to a server that must prove the Ed25519 key `serverKey`. */
export function connect(card, endpoint, serverKey) {
  const socket = new Dealer({
    curveServerKey: toZ85(sodium.crypto_sign_ed25519_pk_to_curve25519(serverKey)),
    curvePublicKey: toZ85(sodium.crypto_sign_ed25519_pk_to_curve25519(card.publicKey)),
    curveSecretKey: toZ85(sodium.crypto_sign_ed25519_sk_to_curve25519(card.privateKey)),
    receiveTimeout: REPEAT_MS,
    linger: LINGER_MS,
  });
  socket.connect(endpoint.split(",")[0]); // Further addresses are those of standby nodes.
  return socket;
}

/** Return the frames of the next message, or null if it is time to repeat. */
export async function receive(socket) {
  try {
    return await socket.receive();
  } catch (error) {
    if (error.code === "EAGAIN") return null;
    throw error;
  }
}

/** Return a key as ZeroMQ's text: five digits of base 85 for each four bytes. */
function toZ85(key) {
  let text = "";
  for (let offset = 0; offset < key.length; offset += 4) {
    const word = Buffer.from(key).readUInt32BE(offset);
    for (let power = 4; power >= 0; power--) text += Z85[Math.floor(word / 85 ** power) % 85];
  }
  return text;
}
