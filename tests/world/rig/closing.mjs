// Finishes a chaos run: waits for the last prizes and webhooks, then collects the data that the judge needs.

import { audit } from "../../launch/audit.mjs";
import { within } from "../../rig/waiting.mjs";
import { isAnnounced, isUnsettled } from "./verdicts.mjs";

const PRIZES_MS = 20_000;
/** How long to wait for the last webhooks. It is enough for the retry of a webhook that a dead node had claimed. */
const WEBHOOKS_MS = 75_000;

export async function closeBooks({ studio, races, record }, database) {
  const isPaid = async () =>
    !races.noted.some(isUnsettled) &&
    (await database.count("ledger where reason = 'race'")) >= races.noted.filter(isAnnounced).length &&
    (await database.count("ledger where reason = 'won'")) >= record.rounds();
  await within(PRIZES_MS, isPaid);
  await within(WEBHOOKS_MS, async () => (await database.count("jobs")) === 0);
  await studio.kill();
  for (const text of studio.nodes.flatMap(({ crashes }) => crashes)) record.faults.push({ check: "crash", text });
  return { record, races: structuredClone(races.noted), books: await audit(database, 0), webhooks: studio.receiver.bodies };
}
