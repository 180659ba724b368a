import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { drive, lapsOf } from "../shared/driving.ts";
import { State } from "../shared/state.ts";
import type { Controls } from "../shared/types.ts";
import { draw, Sprite } from "./draw.ts";
import { colourOf, showPauses, showScores, showStatus, signIn } from "./page.ts";
import { leftStick, rightStick } from "./touch.ts";

const game = await signIn();
// After a reload, this leads back to the same match.
const match = await game.quick<Types>(name);
showPauses(match);
const synced = await sync(match, State);
// The player's own car answers at once: each input moves it here, as it will in the match.
const me = synced.predict("racers", match.seat, drive);

// `onShown` follows what is drawn, so a sprite comes and goes in the same frame as its car.
const sprites = new Map<number, Sprite>();
synced.onShown("racers", {
  add: (racer, seat) => sprites.set(seat, new Sprite(racer, colourOf(seat), seat === match.seat ? "you" : racer.name)),
  remove: (_racer, seat) => sprites.delete(seat),
});

let news = "";
match.on("data", ({ winner }) => {
  news = `${winner} wins! `;
});
match.on("over", () => showStatus("The match is over. Reload to race again."));

function showRace(): void {
  const { laps, countdown, racers } = synced.state;
  const own = racers.get(match.seat);
  // A watcher, or the timeline's view as the audience, has no car.
  const progress = own ? `Lap ${lapsOf(own) + 1} of ${laps}` : "You are watching";
  showStatus(countdown ? `${news}Start in ${countdown}` : progress);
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
  const turn = leftStick.x || holds("ArrowRight", "KeyD") - holds("ArrowLeft", "KeyA");
  return { type: "drive", turn, gas: rightStick.isHeld || holds("ArrowUp", "KeyW") > 0 };
}

requestAnimationFrame(function frame(nowMs: number): void {
  me.advance(nowMs, readControls);
  // This moves the cars that the sprites hold: the own one as predicted, and the others as they were a moment ago, between two ticks.
  synced.at(nowMs);
  draw(sprites, match.seat);
  requestAnimationFrame(frame);
});
