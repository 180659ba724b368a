// Draws a scene around the player's ship, with nothing but the canvas.

import { CELL, CHARGES_MAX, type Point, RADIUS, RELOAD_STEPS, SIZE } from "../shared/flying.ts";
import { FULL_HP, type Scene, type SeenShip, SIGHT } from "../shared/state.ts";
import { drawEffects, drawTrail } from "./effects.ts";
import { colourOf, element } from "./page.ts";

export const ORB = "#6ff0dd";
const HULL = new Path2D("M24,0L-14,17L-7,0L-14,-17Z");
const GEM = new Path2D("M0,-8L6,0L0,8L-6,0Z");
const MAP = 140;
const STARS = Array.from({ length: 500 }, () => ({ x: SIZE * Math.random(), y: SIZE * Math.random(), far: 0.5 + 0.4 * Math.random() }));

const canvas = element<HTMLCanvasElement>("field");
const pen = canvas.getContext("2d", { alpha: false }) as CanvasRenderingContext2D;

export function draw(scene: Scene, own: number, nowMs: number): void {
  const eye = scene.ships.get(own);
  if (!eye) return;
  const [width, height] = [Math.round(innerWidth * devicePixelRatio), Math.round(innerHeight * devicePixelRatio)];
  if (canvas.width !== width || canvas.height !== height) Object.assign(canvas, { width, height });
  pen.resetTransform();
  Object.assign(pen, { fillStyle: "#070a18", lineCap: "round", lineJoin: "round", textAlign: "center", font: "600 17px system-ui" });
  pen.fillRect(0, 0, width, height);

  // The window's corners are just within sight, so that nothing appears out of nowhere.
  const zoom = Math.hypot(width, height) / (1.8 * SIGHT);
  pen.setTransform(zoom, 0, 0, zoom, width / 2 - eye.x * zoom, height / 2 - eye.y * zoom);
  drawStars(eye);
  drawGrid();
  const flying = [...scene.ships].filter(([, ship]) => ship.hp > 0);
  pen.globalCompositeOperation = "lighter";
  for (const [cell, orb] of scene.orbs) {
    glow(orb, 24 + 5 * Math.sin(nowMs / 300 + cell), ORB);
    paint(GEM, orb, 0, ORB);
  }
  for (const [seat, ship] of flying) {
    drawTrail(pen, seat, ship, colourOf(seat));
    glow(ship, 55 + (25 * ship.reload) / RELOAD_STEPS, colourOf(seat));
  }
  drawEffects(pen);
  pen.globalCompositeOperation = "source-over";
  for (const [seat, ship] of flying) drawShip(ship, colourOf(seat), scene.pilots.get(seat)?.name ?? "");

  const side = Math.min(MAP, innerWidth / 4) * devicePixelRatio;
  pen.setTransform(side / SIZE, 0, 0, side / SIZE, width - side - 12 * devicePixelRatio, height - side - 12 * devicePixelRatio);
  drawMap(scene, eye);
}

/** Draws the stars with parallax: a distant star partly moves along with the camera, and so seems to pass slowly. */
function drawStars(eye: Point): void {
  pen.fillStyle = "#8d98c9";
  for (const { x, y, far } of STARS) pen.fillRect(x + far * (eye.x - SIZE / 2), y + far * (eye.y - SIZE / 2), 4 - 3 * far, 4 - 3 * far);
}

function drawGrid(): void {
  for (let line = 0; line <= SIZE; line += CELL / 2) {
    pen.fillStyle = line % CELL ? "#10162f" : "#1a2350";
    pen.fillRect(line - 1, 0, 2, SIZE);
    pen.fillRect(0, line - 1, SIZE, 2);
  }
  Object.assign(pen, { strokeStyle: "#5468ff", lineWidth: 5 });
  pen.strokeRect(0, 0, SIZE, SIZE);
}

function drawShip(ship: SeenShip, colour: string, name: string): void {
  const { x, y, hp, charges } = ship;
  paint(HULL, ship, ship.angle, "#0b1026", colour);
  if (ship.isShielded) circle(ship, RADIUS + 12, 2, "#ffffff90");
  pen.fillStyle = colour;
  pen.fillText(name, x, y - 50, 200);
  pen.fillRect(x - 22, y - 42, (44 * hp) / FULL_HP, 4);
  pen.fillStyle = "#ffffff28";
  pen.fillRect(x - 22, y - 42, 44, 4);
  // Only the player's own ship has this field.
  if (charges === undefined) return;
  for (let slot = 0; slot < CHARGES_MAX; slot++) {
    paint(GEM, { x: x + 15 * (slot - (CHARGES_MAX - 1) / 2), y: y + 48 }, 0, slot < charges ? ORB : "#ffffff28");
  }
}

/** Draws the minimap. It shows all that this client knows, which is nothing beyond its sight. */
function drawMap({ ships, orbs }: Scene, eye: Point): void {
  pen.save();
  Object.assign(pen, { fillStyle: "#0b1026", strokeStyle: "#27305c", lineWidth: 40 });
  pen.beginPath();
  pen.roundRect(0, 0, SIZE, SIZE, 150);
  pen.fill();
  pen.stroke();
  pen.clip();
  circle(eye, SIGHT, 20, "#5468ff");
  pen.fillStyle = `${ORB}80`;
  for (const { x, y } of orbs.values()) pen.fillRect(x - 15, y - 15, 30, 30);
  for (const [seat, ship] of ships) if (ship.hp > 0) circle(ship, 25, 50, ship === eye ? "#fff" : colourOf(seat));
  pen.restore();
}

function paint(shape: Path2D, { x, y }: Point, angle: number, fillStyle: string, strokeStyle?: string): void {
  pen.save();
  pen.translate(x, y);
  pen.rotate(angle);
  pen.fillStyle = fillStyle;
  pen.fill(shape);
  if (strokeStyle) Object.assign(pen, { strokeStyle, lineWidth: 3.5 }).stroke(shape);
  pen.restore();
}

function circle({ x, y }: Point, radius: number, lineWidth: number, strokeStyle: string): void {
  Object.assign(pen, { lineWidth, strokeStyle });
  pen.beginPath();
  pen.arc(x, y, radius, 0, 2 * Math.PI);
  pen.stroke();
}

/** The glow image of each colour. It is drawn once and then copied, which is much cheaper than `shadowBlur`. */
const halos = new Map<string, OffscreenCanvas>();

function glow({ x, y }: Point, radius: number, colour: string): void {
  const halo = halos.get(colour) ?? makeHalo(colour);
  halos.set(colour, halo);
  pen.drawImage(halo, x - radius, y - radius, 2 * radius, 2 * radius);
}

function makeHalo(colour: string): OffscreenCanvas {
  const halo = new OffscreenCanvas(64, 64);
  const brush = halo.getContext("2d") as OffscreenCanvasRenderingContext2D;
  const light = brush.createRadialGradient(32, 32, 0, 32, 32, 32);
  light.addColorStop(0, `${colour}90`);
  light.addColorStop(0.45, `${colour}28`);
  light.addColorStop(1, `${colour}00`);
  brush.fillStyle = light;
  brush.fillRect(0, 0, 64, 64);
  return halo;
}
