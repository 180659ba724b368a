import type { Rookery } from "@rookery/client";
import { Backend } from "@rookery/client/backend";
import { sync } from "@rookery/client/state";
import { type Modules, name, type Types } from "rookery/game";
import { BACKS, PRICES } from "../shared/backs.ts";
import { fits, suitOf } from "../shared/cards.ts";
import { State } from "../shared/state.ts";

/** How often the bot looks at the table. Set it to the pace of your players. */
const THINK_MS = 2000;

/** A bot that plays the first card that fits, and visits the lobby after each round. `rookery load game` gives it a new guest's client. */
export async function play(game: Rookery<Modules>): Promise<void> {
  const backend = new Backend(game);
  const visitLobby = async () => {
    const boards = ["rating", "wins"].map((board) => backend.leaderboard(name, board).top({ limit: 5 }));
    const [{ gold, owned }] = await Promise.all([game.call(name, "shop"), ...boards]);
    const back = BACKS.find((back) => !owned.includes(back) && PRICES[back] <= gold);
    if (back) await game.call(name, "wear", back);
  };

  const match = await game.quick<Types>(name);
  const synced = await sync(match, State);
  setInterval(async () => {
    const { players, turn, top, suit } = synced.state;
    const me = players.get(match.seat);
    if (!me || match.isOver) return;
    if (turn === match.seat) {
      const card = me.hand?.find((card) => top && fits(card, top, suit));
      await match.send(card ? { type: "play", card, suit: suitOf(card) } : { type: "draw" });
    } else if (!turn && !me.isReady) await Promise.all([match.send({ type: "ready" }), visitLobby()]);
  }, THINK_MS);
}
