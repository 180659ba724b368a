// Reads the player's controls from keyboard and mouse, or from two touch sticks.

import type { Controls } from "../shared/types.ts";
import { element } from "./page.ts";
import { leftStick, rightStick } from "./touch.ts";

const keys = new Set<string>();
let aim = 0;
let isHeld = false;
/** Whether the mouse was clicked since the last step, so that a quick click between two steps also fires. */
let wasClicked = false;

export function readControls(): Controls {
  const holds = (...codes: string[]): number => Number(codes.some((code) => keys.has(code)));
  const clamp = (value: number): number => Math.min(Math.max(value, -1), 1);
  const pull = Math.hypot(rightStick.x, rightStick.y);
  if (pull > 0) aim = Math.atan2(rightStick.y, rightStick.x);
  const fire = pull > 1 / 3 || isHeld || wasClicked || keys.has("Space");
  wasClicked = false;
  return {
    type: "fly",
    x: clamp(leftStick.x + holds("KeyD", "ArrowRight") - holds("KeyA", "ArrowLeft")),
    y: clamp(leftStick.y + holds("KeyS", "ArrowDown") - holds("KeyW", "ArrowUp")),
    aim,
    fire,
  };
}

function press(event: PointerEvent): void {
  if (event.pointerType !== "touch") isHeld = wasClicked = true;
  move(event);
}

function move({ pointerType, clientX, clientY }: PointerEvent): void {
  // The player's ship is in the middle of the window.
  if (pointerType !== "touch") aim = Math.atan2(clientY - innerHeight / 2, clientX - innerWidth / 2);
}

function release(): void {
  isHeld = false;
}

element("field").addEventListener("pointerdown", press);
addEventListener("pointermove", move);
addEventListener("pointerup", release);
addEventListener("pointercancel", release);
addEventListener("keydown", ({ code }) => keys.add(code));
addEventListener("keyup", ({ code }) => keys.delete(code));
addEventListener("blur", () => keys.clear());
