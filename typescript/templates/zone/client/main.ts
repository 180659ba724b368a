import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { State } from "../shared/state.ts";
import { type Direction, PLACES, type Tile } from "../shared/world.ts";
import { colourOf, element, showPauses, showScores, showStatus, signIn } from "./page.ts";
import { leftStick, rightStick } from "./touch.ts";

const TILE = 64;
const KEYS: Record<string, Direction | undefined> = {
  ...{ ArrowUp: "north", ArrowRight: "east", ArrowDown: "south", ArrowLeft: "west" },
  ...{ KeyW: "north", KeyD: "east", KeyS: "south", KeyA: "west" },
};
const SHAPES = {
  floor: new Path2D("M-31,-31h62v62h-62z"),
  gem: new Path2D("M-14,-5l7,-8h14l7,8l-14,19z"),
  walker: new Path2D("M-18,4a18,18 0 0 1 36,0a18,18 0 0 1 -36,0"),
  ghost: new Path2D("M-18,22v-24a18,18 0 0 1 36,0v24l-9,-8l-9,8l-9,-8zM-10,-8v9h6v-9zM4,-8v9h6v-9z"),
};

const pen = element<HTMLCanvasElement>("field").getContext("2d") as CanvasRenderingContext2D;
const game = await signIn();
// These stay the same objects while the player walks from zone to zone.
const match = await game.enter<Types>(name);
showPauses(match);
const synced = await sync(match, State);

function paint(shape: Path2D, { x, y }: Tile, fillStyle: string, label = ""): void {
  pen.setTransform(1, 0, 0, 1, (x + 0.5) * TILE, (y + 0.5) * TILE);
  Object.assign(pen, { fillStyle, font: "600 18px system-ui", textAlign: "center" });
  pen.fill(shape);
  pen.fillText(label, 0, -20);
}

let newsUntilMs = 0;
match.on("data", ({ news }) => {
  showStatus(news);
  newsUntilMs = performance.now() + 2000;
});
match.on("over", () => showStatus("You have left the world. Reload to come back."));
synced.subscribe(show);
show();

function show(): void {
  const { zone, walkers, gems, ghost } = synced.state;
  const { rows, colour, danger } = PLACES[zone];
  pen.reset();
  for (const [y, row] of rows.entries()) {
    for (const [x, kind] of [...row].entries()) paint(SHAPES.floor, { x, y }, kind === "#" ? "#0b120f" : colour);
  }
  for (const gem of gems) paint(SHAPES.gem, gem, "#7ff5e6");
  for (const [seat, walker] of walkers) paint(SHAPES.walker, walker, colourOf(seat), seat === match.seat ? "you" : walker.name);
  paint(SHAPES.ghost, ghost, "#ffffffcc");
  if (performance.now() > newsUntilMs) showStatus(`The ${zone}: a gem counts ${danger}`);
  showScores([...walkers].map(([seat, { name, gems }]) => ({ seat, text: `${name}: ${gems}` })));
}

let held = "";
function hold(code: string): void {
  held = code;
  match.latest("walk", { type: "walk", heading: KEYS[code] });
}
addEventListener("keydown", ({ code, repeat }) => KEYS[code] && !repeat && hold(code));
addEventListener("keyup", ({ code }) => code === held && hold(""));
addEventListener("blur", () => held && hold(""));
for (const stick of [leftStick, rightStick]) {
  stick.addEventListener("change", () => {
    const { x, y } = stick;
    const arrow = Math.abs(x) > Math.abs(y) ? (x > 0 ? "ArrowRight" : "ArrowLeft") : y > 0 ? "ArrowDown" : "ArrowUp";
    const code = Math.hypot(x, y) > 1 / 3 ? arrow : "";
    if (code !== held) hold(code);
  });
}
// The next zone does not know which key is down.
match.on("moved", () => hold(held));
