import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { run } from "../shared/running.ts";
import { State } from "../shared/state.ts";
import type { Controls } from "../shared/types.ts";
import { draw } from "./draw.ts";
import { element, showLink, showPauses, showStatus, signIn } from "./page.ts";
import { goal, offerReplays } from "./replay.ts";
import { leftStick, rightStick } from "./touch.ts";

const game = await signIn();
const link = new URLSearchParams(location.search).get("watch");
// After a reload, `quick` leads back to the same match. A watcher gets a match like any other, but predicts and sends nothing.
const match = link ? await game.watch<Types>(link) : await game.quick<Types>(name);
if (link) element("help").textContent = "You are watching.";
showLink(game, match, "watch");
showPauses(match);
const synced = await sync(match, State);
offerReplays(game, match, synced);
// The own player answers at once: each input moves them here, as it will in the match. A collision is corrected and faded out.
const me = synced.predict("runners", match.seat, run);

match.on("over", () => showStatus("The match is over. Reload to play again."));

function showGoals(): void {
  const { goals, cheer } = synced.state;
  const news = cheer ? ` — ${cheer.team} ${cheer.hasWon ? "wins" : "scores"}!` : "";
  showStatus(`Red ${goals.red} : ${goals.blue} Blue${news}`);
}
synced.subscribe(showGoals);
showGoals();

const pressed = new Set<string>();
const holds = (...codes: string[]): number => Number(codes.some((code) => pressed.has(code)));
addEventListener("keydown", (event) => pressed.add(event.code));
addEventListener("keyup", (event) => pressed.delete(event.code));
addEventListener("blur", () => pressed.clear());

function readControls(): Controls {
  const x = leftStick.x || holds("ArrowRight", "KeyD") - holds("ArrowLeft", "KeyA");
  const y = leftStick.y || holds("ArrowDown", "KeyS") - holds("ArrowUp", "KeyW");
  return { type: "run", x, y, kick: rightStick.isHeld || pressed.has("Space") };
}

requestAnimationFrame(function frame(nowMs: number): void {
  me.advance(nowMs, readControls);
  // The own player is drawn as predicted, and all else as it was a moment ago, between two ticks.
  draw((goal?.synced ?? synced).at(nowMs), match.seat);
  requestAnimationFrame(frame);
});
