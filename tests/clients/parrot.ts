// The match that the shared client test cases play. It echoes a slice of the player's text, even if the slice splits a character.

import type { Context, Seat } from "rookery";

export default class Parrot {
  static manifest = { name: "parrot", maxPlayers: 1 } as const;

  message(ctx: Context, seat: Seat, { text, from, to }: { text: string; from?: number; to?: number }): void {
    ctx.send(seat, text.slice(from, to));
  }
}
