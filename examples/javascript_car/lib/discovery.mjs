// Finding a seller by its advert on the MQTT broker: the manual's discovery.md.

import { setTimeout as sleep } from "node:timers/promises";
import mqtt from "mqtt";
import { check, isSigned } from "./bytes.mjs";
import { US_PER_S, nowUs } from "./records.mjs";

const ROLES = ["charger", "toll"];
const SEARCH_TIMEOUT_MS = 10_000;
const CLOCK_SKEW_US = 60 * US_PER_S;
const VALIDITY_MAX_US = 3600 * US_PER_S;

/** Return the advert of the charger or toll gate with this name. */
export async function findAdvert(card, name) {
  const broker = await mqtt.connectAsync(card.broker, {}, false).catch((error) => {
    throw new Error(`cannot reach the card's broker (${error.message}): start the site`);
  });
  try {
    const found = new Promise((resolve) => {
      broker.on("message", (_topic, payload) => {
        const advert = readAdvert(payload);
        if (advert?.network === card.network && advert.agent === name) resolve(advert);
      });
    });
    const topics = ROLES.map((role) => `tangleway/1/${card.network}/${role}/${name}/advert`);
    await broker.subscribeAsync(topics);

    const advert = await Promise.race([found, sleep(SEARCH_TIMEOUT_MS, null, { ref: false })]);
    check(advert, `no charger or toll gate is called ${name}: check its name, and that it runs`);
    return advert;
  } finally {
    await broker.endAsync();
  }
}

/** Return a genuine and current advert, or else null: anybody may publish anything. */
function readAdvert(payload) {
  try {
    const { advert: text, key, signature } = JSON.parse(payload);
    const advert = JSON.parse(text);
    const isValid =
      isSigned(text, Buffer.from(signature, "hex"), Buffer.from(key, "hex")) &&
      advert.version === 1 &&
      advert.public_key === key &&
      advert.expires_at_us > nowUs() - CLOCK_SKEW_US &&
      advert.expires_at_us - advert.issued_at_us <= VALIDITY_MAX_US;
    return isValid ? advert : null;
  } catch {
    return null;
  }
}
