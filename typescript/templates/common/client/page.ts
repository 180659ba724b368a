// What is around the game: signing in, and the lines above and below the field.

import { Rookery } from "@rookery/client";
import { server } from "rookery/game";

const COLOURS = ["#ffcf4d", "#5cc8ff", "#ff7d8a", "#8ee887", "#d49bff", "#ffa45c", "#6ff0dd", "#f2f2f2"];
const BIRDS = ["Rook", "Wren", "Finch", "Heron", "Swift", "Jay", "Kite", "Lark", "Raven", "Tern", "Owl", "Crane"];

export function element<E extends Element = HTMLElement>(id: string): E {
  const found = document.querySelector<E>(`#${id}`);
  if (!found) throw new Error(`index.html has no #${id}`);
  return found;
}

export function colourOf(seat: number): string {
  return COLOURS[(seat - 1) % COLOURS.length];
}

export function showStatus(text: string): void {
  if (element("status").textContent !== text) element("status").textContent = text;
}

export function showScores(scores: { seat: number; text: string }[]): void {
  const spans = scores.map(({ seat, text }) => {
    const span = document.createElement("span");
    span.textContent = text;
    span.style.color = colourOf(seat);
    return span;
  });
  element("scores").replaceChildren(...spans);
}

/** Each tab is a guest of its own, and stays that guest when it is reloaded. The client reconnects by itself. */
export async function signIn(): Promise<Rookery> {
  addEventListener("error", (event) => showStatus(event.message));
  const game = new Rookery(server, { keep: "tab" });
  game.on("link", (state) => {
    element("link").hidden = state === "online";
  });
  await game.guest(new URLSearchParams(location.search).get("name") ?? BIRDS[Math.floor(Math.random() * BIRDS.length)]);
  return game;
}
