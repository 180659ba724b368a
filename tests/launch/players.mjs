// The players of fill.sql, as the bots and the audit know them.

import { createHash } from "node:crypto";

/** Above any number of players here, and prime: multiples of it visit each player once. */
const STRIDE = 15_485_863;

export const goldOf = (number) => 10 + (number % 5) * 20;

export function storedPlayer(number) {
  const id = `01j0${String(number).padStart(10, "0")}${createHash("md5").update(String(number)).digest("hex").slice(0, 12)}`;
  return { id, device: `device-of-player-${number}`, gold: goldOf(number) };
}

/** Hands out each stored player at most once, so that nobody is erased who plays. */
export function* storedPlayers(count, random) {
  let number = random.below(count);
  for (let left = count; left > 0; left--) {
    yield storedPlayer(number);
    number = (number + STRIDE) % count;
  }
}
