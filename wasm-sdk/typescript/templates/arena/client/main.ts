import { sync } from "@rookery/client/state";
import { act, targetsOf, trace } from "../shared/flying.ts";
import { State } from "../shared/state.ts";
import { readControls } from "./controls.ts";
import { draw, ORB } from "./draw.ts";
import { beam, sparks, trails } from "./effects.ts";
import { offerMods } from "./mods.ts";
import { colourOf, showPauses, showScores, showStatus, signIn } from "./page.ts";
import { mod, openMatch } from "./watching.ts";

const PLACES_SHOWN = 6;
const NEWS_MS = 3000;

const game = await signIn();
offerMods(game);
const match = await openMatch(game);
showPauses(match);
const synced = await sync(match, State);
// The player's own ship and shots answer at once: each input acts here, as it will in the match.
const me = synced.predictRows(["ships", "shots.by"], act);
/** The scene on the screen: the player's ship as predicted, and the others as they were a moment ago, interpolated between two ticks. */
let scene = synced.at();

// `onShown` follows what is drawn, so an effect appears when and where its cause does.
synced.onShown("shots", {
  // A predicted shot has no length yet. The match will decide what it has hit.
  add: (shot) => beam(shot, shot.length || trace(shot, targetsOf(shot.by, scene.ships)).length, colourOf(shot.by)),
});
synced.onShown("ships", {
  change(ship, seat, before) {
    if (ship.hp < before.hp) sparks(ship, ship.hp > 0 ? 8 : 50, colourOf(seat));
    if (ship.hp > before.hp) sparks(ship, 5, ORB);
  },
  remove: (_ship, seat) => trails.delete(seat),
});

let news = { text: "", untilMs: 0 };
match.on("data", (data) => {
  // A mod may send anything.
  if (typeof data?.news === "string") news = { text: data.news, untilMs: performance.now() + NEWS_MS };
});

function showText(): void {
  const pilots = [...synced.state.pilots].sort(([, one], [, other]) => other.score - one.score);
  const lines = pilots.map(([seat, { name, score }], place) => ({ seat, text: `${place + 1}. ${name}: ${score}` }));
  showScores(lines.filter(({ seat }, place) => place < PLACES_SHOWN || seat === match.seat));
  if (match.isOver && mod) showStatus("This mod's match has ended. Reload to fly again, or go back to the game.");
  else if (match.isOver) showStatus("The match is over. Reload to fly again.");
  else if (performance.now() < news.untilMs) showStatus(news.text);
  else if (!scene.ships.has(match.seat)) showStatus("This view follows no pilot");
  else showStatus(scene.ships.get(match.seat)?.isShielded ? "Your shield holds until you fire" : "");
}
setInterval(showText, 250);

requestAnimationFrame(function frame(nowMs: number): void {
  me.advance(nowMs, readControls);
  scene = synced.at(nowMs);
  draw(scene, match.seat, nowMs);
  requestAnimationFrame(frame);
});
