// Pays a toll or buys a charge, and saves the receipt once it has verified it.

import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { check, hex } from "./lib/bytes.mjs";
import { readCard } from "./lib/card.mjs";
import { Dialogue } from "./lib/dialogue.mjs";
import { findAdvert } from "./lib/discovery.mjs";
import { Ledger } from "./lib/ledger.mjs";
import { buyCharge, payToll } from "./lib/purchases.mjs";
import { describe, verifyReceipt } from "./lib/receipt.mjs";
import { writeReceipt } from "./lib/receipt_file.mjs";
import { TOKEN } from "./lib/records.mjs";

const USAGE = "usage: node buy.mjs CARD SELLER [--wh ENERGY] [--outlet NAME] [--up-to AMOUNT]";

function readOrder() {
  const { positionals, values } = parseArgs({
    allowPositionals: true,
    options: {
      wh: { type: "string", default: "1000" },
      outlet: { type: "string" },
      "up-to": { type: "string", default: "5" },
    },
  });
  const [cardPath, seller] = positionals;
  const energyWh = Number(values.wh);
  const amountMax = Math.round(Number(values["up-to"]) * TOKEN);
  check(positionals.length === 2, USAGE);
  check(Number.isSafeInteger(energyWh) && energyWh > 0, "--wh must be a whole number above 0");
  check(amountMax > 0, "--up-to must be a number above 0");
  return { cardPath, seller, energyWh, amountMax, outlet: values.outlet };
}

async function main() {
  const order = readOrder();
  const card = readCard(order.cardPath);
  const advert = await findAdvert(card, order.seller);
  const ledger = new Ledger(card);
  const dialogue = new Dialogue(card, advert);

  const buy = advert.role === "toll" ? payToll : buyCharge;
  const { terms, transaction, meters } = await buy(dialogue, ledger, order);

  const receipt = writeReceipt(terms, {
    ledger: await ledger.proofOf(transaction),
    propose: dialogue.lastFrames.get("propose"),
    accept: dialogue.lastFrames.get("accept"),
    meters,
  });
  console.log(describe(verifyReceipt(receipt, card.policy), card.currency));

  const path = `receipt-${hex(transaction).slice(0, 12)}.json`;
  writeFileSync(path, receipt);
  console.log(`saved ${path}`);
}

main().catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
