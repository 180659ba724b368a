import { sync } from "@rookery/client/state";
import { name, type Types } from "rookery/game";
import { State } from "../shared/state.ts";
import { COUNTER, type Direction, type Kind, PRICES, placeOf, SIGHT, type Tile } from "../shared/world.ts";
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
  sword: new Path2D("M0,-26l5,7v27h8v5h-10v11h-6v-11h-10v-5h8v-27z"),
  crown: new Path2D("M-17,13l-4,-25l12,10l9,-15l9,15l12,-10l-4,25z"),
  walker: new Path2D("M-18,4a18,18 0 0 1 36,0a18,18 0 0 1 -36,0"),
  ghost: new Path2D("M-18,22v-24a18,18 0 0 1 36,0v24l-9,-8l-9,8l-9,-8zM-10,-8v9h6v-9zM4,-8v9h6v-9z"),
};
const COLOURS = { gem: "#7ff5e6", sword: "#dfe6ee", crown: "#ffd54a" };
const KINDS = Object.keys(PRICES) as Kind[];

const pen = element<HTMLCanvasElement>("field").getContext("2d") as CanvasRenderingContext2D;
const game = await signIn();
// These stay the same objects while the player walks from zone to zone.
const match = await game.enter<Types>(name);
showPauses(match);
const synced = await sync(match, State);

let newsUntilMs = 0;
match.on("data", ({ news }) => {
  showStatus(news);
  newsUntilMs = performance.now() + 2000;
  setTimeout(show, 2050);
  showGold();
});
match.on("over", () => {
  showStatus("You have left the world. Reload to come back.");
  newsUntilMs = Infinity;
});
synced.subscribe(show);
show();
showGold();

async function showGold(): Promise<void> {
  const answer = await game.request("counter.list", { module: name }).catch(() => undefined);
  if (answer) element("gold").textContent = `${answer.counters.gold} gold`;
}

function paint(shape: Path2D, { x, y }: Tile, fillStyle: string, label = ""): void {
  pen.setTransform(1, 0, 0, 1, (SIGHT + x + 0.5) * TILE, (y + 0.5) * TILE);
  Object.assign(pen, { fillStyle, font: "600 18px system-ui", textAlign: "center" });
  pen.fill(shape);
  pen.fillText(label, 0, shape === SHAPES.floor ? -40 : -20);
}

function paintMap(zone: string, left: number): void {
  const { rows, colour } = placeOf(zone);
  for (const [y, row] of rows.entries()) {
    for (const [x, kind] of [...row].entries()) paint(SHAPES.floor, { x: left + x, y }, kind === "#" ? "#0b120f" : colour);
  }
}

function show(): void {
  const { zone, walkers, ground, ghost, beyond } = synced.state;
  const { title, border } = placeOf(zone);
  pen.reset();
  pen.globalAlpha = 0.5;
  if (border) paintMap(border.zone, border.x);
  for (const other of beyond) paint(SHAPES.walker, other, "#ffffff", other.name);
  pen.globalAlpha = 1;
  paintMap(zone, 0);
  if (zone === "town") paint(SHAPES.floor, COUNTER, "#c98b45", "shop");
  for (const lying of ground) paint(SHAPES[lying.thing.kind], lying, COLOURS[lying.thing.kind]);
  for (const [seat, walker] of walkers) paint(SHAPES.walker, walker, colourOf(seat), seat === match.seat ? "you" : walker.name);
  if (ghost) paint(SHAPES.ghost, ghost, "#ffffffcc");
  if (performance.now() > newsUntilMs) showStatus(title);
  const scores = [...walkers].map(([seat, { name, bag, offer }]) => {
    const things = bag.map(({ kind }) => kind).join(", ") || "nothing";
    return { seat, text: `${name}: ${things}${offer ? ` (offers a ${offer.give} for a ${offer.take})` : ""}` };
  });
  showScores(scores);
}

const [give, take] = ["give", "take"].map((id) => {
  const select = element<HTMLSelectElement>(id);
  select.append(...KINDS.map((kind) => new Option(kind)));
  // The arrow keys are for walking.
  select.addEventListener("change", () => select.blur());
  return () => select.value as Kind;
});
element("buy").onclick = () => match.send({ type: "buy" });
element("sell").onclick = () => match.send({ type: "sell", kind: give() });
element("drop").onclick = () => match.send({ type: "drop", kind: give() });
element("trade").onclick = () => match.send({ type: "trade", give: give(), take: take() });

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
