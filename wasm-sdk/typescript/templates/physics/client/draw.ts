import type { Seen } from "rookery";
import { GOAL, GROUND, PITCH, REACH, RUNNER_RADIUS } from "../shared/running.ts";
import { BAR_WIDTH, type Runner, type State, type Thing } from "../shared/state.ts";
import { element } from "./page.ts";

const COLOURS = { red: "#ff6b6b", blue: "#5cb8ff" };
const pen = element<HTMLCanvasElement>("field").getContext("2d") as CanvasRenderingContext2D;
/** Pixels per metre. */
const SCALE = pen.canvas.width / (2 * GROUND.x);

export function draw({ runners, things, cheer }: Seen<typeof State>, own: number): void {
  place(0, 0);
  box(GROUND.x, GROUND.y, "#1d4030");
  box(PITCH.x, PITCH.y, "#2b6144", cheer ? COLOURS[cheer.team] : "#dfe5dc");
  box(0, PITCH.y, "#0000", "#dfe5dc55");
  disc(2.2, "#0000", "#dfe5dc55");
  for (const [team, side] of [["red", -1] as const, ["blue", 1] as const]) {
    place(side * (PITCH.x + GOAL.depth / 2), 0);
    box(GOAL.depth / 2, GOAL.halfWidth, `${COLOURS[team]}44`, COLOURS[team]);
  }
  for (const thing of things.values()) drawThing(thing);
  for (const [seat, runner] of runners) drawRunner(runner, seat === own);
}

function drawThing({ kind, size, x, y, angle }: Seen<typeof Thing>): void {
  place(x, y, angle);
  if (kind === "ball") {
    disc(size, "#fff", "#14201c");
    box(0.35 * size, 0.35 * size, "#14201c");
  } else if (kind === "bar") {
    box(size, BAR_WIDTH / 2, "#dfe5dc", "#14201c");
    disc(BAR_WIDTH / 3, "#14201c");
  } else {
    box(size, size, "#c8924b", "#6b4720");
    box(0.6 * size, 0.6 * size, "#b07a38", "#6b4720");
  }
}

function drawRunner({ name, team, x, y, isKicking }: Seen<typeof Runner>, isOwn: boolean): void {
  place(x, y);
  if (isKicking) disc(RUNNER_RADIUS + REACH, "#ffffff44");
  disc(RUNNER_RADIUS, COLOURS[team], isOwn ? "#fff" : "#14201c");
  pen.scale(1 / SCALE, 1 / SCALE);
  Object.assign(pen, { fillStyle: "#fff", font: "600 22px system-ui", textAlign: "center" });
  pen.fillText(isOwn ? "you" : name, 0, -SCALE);
}

/** Sets the canvas transform, so that what follows is drawn in metres around this point. */
function place(x: number, y: number, angle = 0): void {
  pen.setTransform(SCALE, 0, 0, SCALE, pen.canvas.width / 2 + x * SCALE, pen.canvas.height / 2 + y * SCALE);
  pen.rotate(angle);
  pen.beginPath();
}

function box(halfWidth: number, halfHeight: number, fill: string, edge?: string): void {
  pen.rect(-halfWidth, -halfHeight, 2 * halfWidth, 2 * halfHeight);
  paint(fill, edge);
}

function disc(radius: number, fill: string, edge?: string): void {
  pen.arc(0, 0, radius, 0, 2 * Math.PI);
  paint(fill, edge);
}

function paint(fillStyle: string, strokeStyle = "#0000"): void {
  Object.assign(pen, { fillStyle, strokeStyle, lineWidth: 0.08 });
  pen.fill();
  pen.stroke();
  pen.beginPath();
}
