// Replays the last goal in slow motion, while the match goes on.

import type { Match, Rookery } from "@rookery/client";
import { type SyncedState, sync } from "@rookery/client/state";
import { isInTimeline, type Replay } from "@rookery/client/watch";
import type { Seen } from "rookery";
import type { Types } from "rookery/game";
import { State } from "../shared/state.ts";
import { element } from "./page.ts";

const BEFORE_MS = 3000;
const AFTER_MS = 500;
const SPEED = 0.5;

type Synced = SyncedState<Seen<typeof State>, Types["input"]>;

/** The replay of the last goal, while it runs. The page then draws its state instead of the live one. */
export let goal: { replay: Replay<Types>; synced: Synced } | undefined;

const button = element<HTMLButtonElement>("goal");

export function offerReplays(game: Rookery, match: Match<Types>, live: Synced): void {
  // The recording is a few seconds behind the match, so it may lack the mark of a goal that this page has just seen.
  let seenMs = 0;
  live.watch(
    ({ goals }) => goals.red + goals.blue,
    (count, before = count) => {
      if (count > before) seenMs = live.time;
      if (count > 0) button.hidden = isInTimeline;
    },
  );
  button.onclick = async () => {
    // The space bar is for kicking, and would press a button that has the focus.
    button.blur();
    if (goal) return stop();
    button.disabled = true;
    await start(game, match, seenMs).catch(stop);
    button.disabled = false;
  };
}

async function start(game: Rookery, match: Match<Types>, seenMs: number): Promise<void> {
  const replay = await game.replay<Types>(match, { at: seenMs - BEFORE_MS, paused: true });
  goal = { replay, synced: await sync(replay, State) };
  const goalMs = Math.max(seenMs, replay.marks.at(-1)?.at ?? 0);
  if (replay.isPartial && replay.end < goalMs - BEFORE_MS) throw new Error("the recording does not have this goal");
  await replay.seek(goalMs - BEFORE_MS);
  replay.on("progress", (time) => (time > goalMs + AFTER_MS || (replay.isPartial && time === replay.end)) && stop());
  replay.on("ended", () => stop());
  replay.on("over", () => stop());
  replay.on("error", stop);
  replay.speed = SPEED;
  replay.play();
  button.textContent = "Back to the game";
}

function stop(error?: Error): void {
  goal?.replay.leave();
  goal = undefined;
  button.textContent = error ? `No replay: ${error.message}` : "Replay the last goal";
}
