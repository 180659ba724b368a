// The players that fill.sql creates, as the bots and the audit need them.

import { createHash } from "node:crypto";

/**
 * The step between the stored players that are handed out. It is a prime above any number of players here, so its multiples visit each
 * player once.
 */
const STRIDE = 15_485_863;

export const goldOf = (number) => 10 + (number % 5) * 20;

export function storedPlayer(number) {
  const id = `01j0${String(number).padStart(10, "0")}${createHash("md5").update(String(number)).digest("hex").slice(0, 12)}`;
  return { id, device: `device-of-player-${number}`, gold: goldOf(number) };
}

/** Yields each stored player at most once, so that no active player is erased. */
export function* storedPlayers(count, random) {
  let number = random.below(count);
  for (let left = count; left > 0; left--) {
    yield storedPlayer(number);
    number = (number + STRIDE) % count;
  }
}
