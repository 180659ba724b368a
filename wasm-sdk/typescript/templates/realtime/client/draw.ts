import { ahead, type Car, PAD, PADS, type Point, ROAD, TRACK } from "../shared/driving.ts";
import { element } from "./page.ts";

const pen = element<HTMLCanvasElement>("field").getContext("2d") as CanvasRenderingContext2D;
const road = new Path2D(`M${TRACK.map(({ x, y }) => `${x},${y}`).join("L")}Z`);
const BODY = new Path2D("M-15,-9H8L17,-4V4L8,9H-15Z");

/** The page's display object for one car. With a library such as PixiJS it would be an object on the stage. */
export class Sprite {
  readonly car: Readonly<Car>;
  readonly colour: string;
  readonly name: string;

  constructor(car: Readonly<Car>, colour: string, name: string) {
    [this.car, this.colour, this.name] = [car, colour, name];
  }

  draw(): void {
    pen.save();
    pen.translate(this.car.x, this.car.y);
    Object.assign(pen, { fillStyle: this.colour, font: "600 18px system-ui", textAlign: "center" });
    pen.fillText(this.name, 0, -20);
    pen.rotate(this.car.angle);
    pen.fill(BODY);
    pen.fillStyle = "#1b2026";
    pen.fillRect(0, -6, 6, 12);
    pen.restore();
  }
}

export function draw(sprites: ReadonlyMap<number, Sprite>, own: number): void {
  pen.fillStyle = "#24503a";
  pen.fillRect(0, 0, pen.canvas.width, pen.canvas.height);
  stroke(road, "#dfe5dc", 2 * ROAD + 8);
  stroke(road, "#363c44", 2 * ROAD);
  stroke(road, "#6b737d", 2, [14, 18]);
  stroke(new Path2D(`M${TRACK[0].x},${TRACK[0].y - ROAD}v${2 * ROAD}`), "#fff", 10, [8, 8]);
  for (const pad of PADS) dot(pad, PAD, "#f08a24");
  for (const [seat, sprite] of sprites) {
    if (seat === own) dot(ahead(sprite.car, 3), 4, sprite.colour);
    sprite.draw();
  }
}

function stroke(path: Path2D, strokeStyle: string, lineWidth: number, dashes: number[] = []): void {
  Object.assign(pen, { strokeStyle, lineWidth, lineJoin: "round" });
  pen.setLineDash(dashes);
  pen.stroke(path);
}

function dot({ x, y }: Point, radius: number, colour: string): void {
  pen.fillStyle = colour;
  pen.beginPath();
  pen.arc(x, y, radius, 0, 2 * Math.PI);
  pen.fill();
}
