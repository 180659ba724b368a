import { sync } from "@rookery/client/state";
import { type Controls, drive, lapsOf } from "../shared/driving.ts";
import { State } from "../shared/state.ts";
import { draw } from "./draw.ts";
import { findMatch, showScores, showStatus, signIn } from "./page.ts";

const game = await signIn();
const match = await findMatch(game);
const synced = await sync(match, State);
// The player's own car answers at once: each input moves it here, as it will in the match.
const me = synced.predict("racers", match.seat, drive);

let news = "";
match.on("data", ({ winner }) => {
  news = `${winner} wins! `;
});
match.on("over", () => showStatus("The match is over. Reload to race again."));

function showRace(): void {
  const { laps, countdown, racers } = synced.state;
  const own = racers.get(match.seat);
  if (own) showStatus(countdown ? `${news}Start in ${countdown}` : `Lap ${lapsOf(own) + 1} of ${laps}`);
  const order = [...racers].sort(([, one], [, other]) => other.passed - one.passed);
  showScores(order.map(([seat, { name, wins }], place) => ({ seat, text: `${place + 1}. ${name}${wins ? ` ★${wins}` : ""}` })));
}
synced.subscribe(showRace);
showRace();

const pressed = new Set<string>();
const holds = (...codes: string[]): number => Number(codes.some((code) => pressed.has(code)));
addEventListener("keydown", (event) => pressed.add(event.code));
addEventListener("keyup", (event) => pressed.delete(event.code));
addEventListener("blur", () => pressed.clear());

function readControls(): Controls | undefined {
  if (synced.state.countdown) return undefined;
  return { turn: holds("ArrowRight", "KeyD") - holds("ArrowLeft", "KeyA"), gas: holds("ArrowUp", "KeyW") > 0 };
}

requestAnimationFrame(function frame(nowMs: number): void {
  me.advance(nowMs, readControls);
  // The own car as predicted, and the others a moment ago, between two ticks.
  draw(synced.at(nowMs).racers, match.seat);
  requestAnimationFrame(frame);
});
