// The files of a card and of a policy: the manual's formats/files.md.

import { readFileSync } from "node:fs";
import { parse } from "smol-toml";
import { check, sodium } from "./bytes.mjs";

/** Return a card's addresses, its policy, and its account's `publicKey` and `privateKey`. */
export function readCard(path) {
  const { key, policy, ...addresses } = readToml(path);
  check(/^[0-9a-f]{64}$/.test(key), `${path} is not a card: make one with tangleway ledger card`);
  const keys = sodium.crypto_sign_seed_keypair(Buffer.from(key, "hex"));
  return { ...addresses, ...keys, policy: parse(policy) };
}

/** Return the `policy` in a policy file or on a card. Only a card names the `currency`. */
export function readPolicy(path) {
  const table = readToml(path);
  check(table.log || table.policy, `${path} is neither a policy nor a card`);
  return { policy: table.log ? table : parse(table.policy), currency: table.currency };
}

/** Return the text of a file in UTF-8, without the byte order mark that some editors add. */
export function readText(path) {
  return new TextDecoder().decode(readFileSync(path));
}

function readToml(path) {
  const text = readText(path);
  try {
    return parse(text);
  } catch (error) {
    // The parser's own message quotes the file, and so perhaps the secret key.
    throw new Error(`${path} is not valid TOML: check line ${error.line}`);
  }
}
