// client/rewards.ts
import type { Rookery } from "@rookery/client";
import { Backend } from "@rookery/client/backend";
import { show } from "./lobby.ts";

export async function showRewards(game: Rookery): Promise<void> {
  const backend = new Backend(game);
  const { coins = 0 } = await backend.counters("gems");
  show("coins", `Your coins: ${coins}`);

  const { entries } = await backend.leaderboard("gems", "wins").top({ limit: 5 });
  const lines = entries.map(({ rank, name, score }) => `${rank}. ${name}: ${score}`);
  show("board", ["Most wins", ...lines].join("\n"));
}
