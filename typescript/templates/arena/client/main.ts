import { sync } from "@rookery/client/state";
import { fires, fly, STEP_HZ, targetsOf, trace } from "../shared/flying.ts";
import { type SeenShip, State } from "../shared/state.ts";
import type { Controls } from "../shared/types.ts";
import { readControls } from "./controls.ts";
import { draw, ORB } from "./draw.ts";
import { beam, forgetTrail, sparks } from "./effects.ts";
import { colourOf, findMatch, showScores, showStatus, signIn } from "./page.ts";

const PLACES_SHOWN = 6;
const NEWS_MS = 3000;

const game = await signIn();
const match = await findMatch(game);
const synced = await sync(match, State);
// The player's own ship answers at once: each input moves it here, as it will in the match.
const me = synced.predict("ships", match.seat, fly, { hz: STEP_HZ });
/** The scene on the screen: the own ship as predicted, and the others a moment ago, between two ticks. */
let scene = synced.at();

/** The player's own beam is drawn at once too. The match will decide what it has hit. */
function steer(ship: SeenShip): Controls {
  const controls = readControls();
  if (fires(ship, controls)) {
    const gun = { x: ship.x, y: ship.y, angle: controls.aim };
    beam(gun, trace(gun, targetsOf(match.seat, scene.ships)).length, colourOf(match.seat));
  }
  return controls;
}

synced.on("shots", {
  add(shot) {
    if (shot.by !== match.seat) beam(shot, shot.length, colourOf(shot.by));
    const target = scene.ships.get(shot.hit);
    if (target) sparks(target, 8, colourOf(shot.hit));
  },
});
synced.on("ships", {
  change(ship, seat, before) {
    const shown = scene.ships.get(seat) ?? ship;
    if (ship.hp === 0 && before.hp > 0) sparks(shown, 50, colourOf(seat));
    if (ship.hp > before.hp) sparks(shown, 5, ORB);
  },
  remove: (_ship, seat) => forgetTrail(seat),
});

let news = { text: "", untilMs: 0 };
match.on("data", (data) => {
  news = { text: data.news, untilMs: performance.now() + NEWS_MS };
});

function showText(): void {
  const pilots = [...synced.state.pilots].sort(([, one], [, other]) => other.score - one.score);
  const lines = pilots.map(([seat, { name, score }], place) => ({ seat, text: `${place + 1}. ${name}: ${score}` }));
  showScores(lines.filter(({ seat }, place) => place < PLACES_SHOWN || seat === match.seat));
  if (match.isOver) showStatus("The match is over. Reload to fly again.");
  else if (performance.now() < news.untilMs) showStatus(news.text);
  else showStatus(me.row?.isShielded ? "Your shield holds until you fire" : "");
}
setInterval(showText, 250);

requestAnimationFrame(function frame(nowMs: number): void {
  me.advance(nowMs, steer);
  scene = synced.at(nowMs);
  draw(scene, match.seat, nowMs);
  requestAnimationFrame(frame);
});
