// Keyboard and mouse, or two thumbs: each is a stick whose middle is where it came down.

import type { Point } from "../shared/flying.ts";
import type { Controls } from "../shared/types.ts";
import { element } from "./page.ts";

/** Pixels from the middle of a stick to its edge. */
const STICK = 50;

const keys = new Set<string>();
const thumbs = new Map<number, Point>();
let stick: Point = { x: 0, y: 0 };
let aim = 0;
let isHeld = false;
/** A click between two steps fires too. */
let wasClicked = false;

export function readControls(): Controls {
  const holds = (...codes: string[]): number => Number(codes.some((code) => keys.has(code)));
  // Short numbers make short inputs.
  const brief = (value: number, most: number): number => Math.round(Math.min(Math.max(value, -most), most) * 1000) / 1000;
  const fire = isHeld || wasClicked || keys.has("Space");
  wasClicked = false;
  return {
    type: "fly",
    x: brief(stick.x + holds("KeyD", "ArrowRight") - holds("KeyA", "ArrowLeft"), 1),
    y: brief(stick.y + holds("KeyS", "ArrowDown") - holds("KeyW", "ArrowUp"), 1),
    aim: brief(aim, Math.PI),
    fire,
  };
}

const isLeft = ({ x }: Point): boolean => x < innerWidth / 2;

function press(event: PointerEvent): void {
  if (event.pointerType === "touch") thumbs.set(event.pointerId, { x: event.clientX, y: event.clientY });
  else isHeld = wasClicked = true;
  move(event);
}

function move({ pointerId, clientX, clientY }: PointerEvent): void {
  const thumb = thumbs.get(pointerId);
  // The player's ship is in the middle of the window.
  const [x, y] = [clientX - (thumb?.x ?? innerWidth / 2), clientY - (thumb?.y ?? innerHeight / 2)];
  if (thumb && isLeft(thumb)) stick = { x: x / STICK, y: y / STICK };
  else if (x || y) {
    aim = Math.atan2(y, x);
    if (thumb) isHeld = Math.hypot(x, y) > STICK / 3;
  }
}

function release({ pointerId }: PointerEvent): void {
  const thumb = thumbs.get(pointerId);
  thumbs.delete(pointerId);
  if (thumb && isLeft(thumb)) stick = { x: 0, y: 0 };
  else isHeld = false;
}

element("field").addEventListener("pointerdown", press);
addEventListener("pointermove", move);
addEventListener("pointerup", release);
addEventListener("pointercancel", release);
addEventListener("keydown", ({ code }) => keys.add(code));
addEventListener("keyup", ({ code }) => keys.delete(code));
addEventListener("blur", () => keys.clear());
