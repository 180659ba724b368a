// client/main.ts
import { Rookery } from "@rookery/client";
import { sync } from "@rookery/client/state";
import { name, server, type Types } from "rookery/game";
import { State } from "../shared/state.ts";
import { draw } from "./draw.ts";
import { readKeys } from "./keys.ts";

const game = new Rookery(server);
await game.guest(new URLSearchParams(location.search).get("name") ?? "Guest");
const match = await game.quick<Types>(name);
const synced = await sync(match, State);

setInterval(() => synced.send(readKeys()), 50);

requestAnimationFrame(function frame(): void {
  draw(synced.state, match.seat);
  requestAnimationFrame(frame);
});
