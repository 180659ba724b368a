// client/main.ts
import { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { server } from "rookery/game";
import { move } from "../shared/rules.ts";
import { State } from "../shared/state.ts";
import { draw } from "./draw.ts";
import { readKeys } from "./keys.ts";
import { findMatch, show } from "./lobby.ts";
import { showRewards } from "./rewards.ts";

const game = new Rookery(server);
game.on("link", (link, why) => {
  if (link === "online") show("link", `Connected to ${game.node}`);
  else if (link === "offline") show("link", why?.message ?? "Offline");
  else show("link", "Connecting…");
});
await game.guest(new URLSearchParams(location.search).get("name") ?? "Guest");
await showRewards(game);
const match = await findMatch(game);
match.on("over", () => showRewards(game));
const synced = await sync(match, State);

const me = synced.predict("dots", match.seat, move);

requestAnimationFrame(function frame(now: number): void {
  me.advance(now, readKeys);
  draw(synced.at(now), match.seat);
  requestAnimationFrame(frame);
});
