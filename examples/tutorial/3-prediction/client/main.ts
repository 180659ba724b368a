// client/main.ts
import { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, server, type Types } from "rookery/game";
import { move } from "../shared/rules.ts";
import { State } from "../shared/state.ts";
import { draw } from "./draw.ts";
import { readKeys } from "./keys.ts";

const game = new Rookery(server);
await game.guest(new URLSearchParams(location.search).get("name") ?? "Guest");
const match = await game.quick<Types>(name);
const synced = await sync(match, State);

const me = synced.predict("dots", match.seat, move);

requestAnimationFrame(function frame(now: number): void {
  me.advance(now, readKeys);
  draw(synced.at(now), match.seat);
  requestAnimationFrame(frame);
});
