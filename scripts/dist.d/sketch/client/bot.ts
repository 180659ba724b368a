import type { Rookery } from "@rookery/client";
import { name } from "rookery/game";

const TYPES = ["stroke", "stroke", "preview", "cursor", "measure", "measure"];

/** Plays the drawing game as a bot: sends bursts of numbered and unnumbered inputs, and chats. */
export async function play(game: Rookery): Promise<void> {
  const match = await game.quick(name);
  const chat = await game.channel(`match:${match.id}`);
  setInterval(() => {
    do {
      const points = Array.from({ length: 2 + 60 * Math.random() ** 3 }, () => Math.floor(1000 * Math.random()));
      const input = { type: TYPES[Math.floor(Math.random() * TYPES.length)], points };
      if (Math.random() < 0.5) match.latest(input.type, input);
      else void match.send(input);
    } while (Math.random() < 0.3);
  }, 50);
  setInterval(() => chat.say("Is it a rook?"), 1500);
}
