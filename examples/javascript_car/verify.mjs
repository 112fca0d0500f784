// Verifies session receipts offline, by a network's policy file or the policy on a card.

import { check } from "./lib/bytes.mjs";
import { readPolicy, readText } from "./lib/card.mjs";
import { describe, verifyReceipt } from "./lib/receipt.mjs";

async function main() {
  const [policyPath, ...paths] = process.argv.slice(2);
  check(paths.length, "usage: node verify.mjs CARD_OR_POLICY RECEIPT...");
  const { policy, currency } = readPolicy(policyPath);

  for (const path of paths) {
    const text = readText(path);
    try {
      console.log(`${path}: valid: ${describe(verifyReceipt(text, policy), currency)}`);
    } catch (error) {
      console.log(`${path}: invalid: ${error.message}`);
      process.exitCode = 1;
    }
  }
}

main().catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
