// client/draw.ts
import type { Seen } from "rookery";
import { HEIGHT, WIDTH } from "../shared/rules.ts";
import type { State } from "../shared/state.ts";

const pen = document.querySelector("canvas")?.getContext("2d") as CanvasRenderingContext2D;

export function draw({ dots, gems }: Seen<typeof State>, ownSeat: number): void {
  pen.clearRect(0, 0, WIDTH, HEIGHT);
  for (const gem of gems.values()) {
    write("◆", gem.x, gem.y, 26, "#5ce1e6");
  }
  for (const [seat, dot] of dots) {
    const color = seat === ownSeat ? "#ffffff" : "#ff7d8a";
    write("●", dot.x, dot.y, 36, color);
    write(`${dot.name} ${dot.score}`, dot.x, dot.y - 24, 14, color);
  }
}

function write(text: string, x: number, y: number, size: number, color: string): void {
  pen.font = `${size}px system-ui`;
  pen.textAlign = "center";
  pen.textBaseline = "middle";
  pen.fillStyle = color;
  pen.fillText(text, x, y);
}
