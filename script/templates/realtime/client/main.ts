import { lapsOf } from "../shared/driving.ts";
import { draw } from "./draw.ts";
import { findMatch, showScores, showStatus, signIn } from "./page.ts";
import { Prediction } from "./prediction.ts";

const game = await signIn();
const match = await findMatch(game);
const prediction = new Prediction(match);

let news = "";
match.on("data", ({ winner }) => {
  news = `${winner} wins! `;
});
match.on("over", () => showStatus("The match is over. Reload to race again."));
match.state.on("change", (_key, race) => {
  if (!race || !prediction.car) return;
  showStatus(race.countdown ? `${news}Start in ${race.countdown}` : `Lap ${lapsOf(prediction.car) + 1} of ${race.laps}`);
  const order = race.racers.toSorted((one, other) => other.passed - one.passed);
  showScores(order.map(({ seat, name, wins }, place) => ({ seat, text: `${place + 1}. ${name}${wins ? ` ★${wins}` : ""}` })));
});

const pressed = new Set<string>();
const holds = (...codes: string[]): number => Number(codes.some((code) => pressed.has(code)));
addEventListener("keydown", (event) => pressed.add(event.code));
addEventListener("keyup", (event) => pressed.delete(event.code));
addEventListener("blur", () => pressed.clear());

let drawnMs = 0;
requestAnimationFrame(function frame(nowMs: number): void {
  prediction.advance(() => ({ turn: holds("ArrowRight", "KeyD") - holds("ArrowLeft", "KeyA"), gas: holds("ArrowUp", "KeyW") > 0 }));
  const racers = match.state.get("race")?.racers.map((racer) => (racer.seat === match.seat ? { ...racer, ...prediction.car } : racer));
  draw(racers ?? [], match.seat, nowMs - drawnMs);
  drawnMs = nowMs;
  requestAnimationFrame(frame);
});
