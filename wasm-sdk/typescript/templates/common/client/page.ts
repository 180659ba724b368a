// The parts of the page around the game: signing in, and the status lines above and below the field.

import { type Match, type MatchTypes, Rookery } from "@rookery/client";
// This import also adds `game.watch` and `game.replay`, and lets the timeline of `rookery dev` show recordings in this page.
import { isInTimeline } from "@rookery/client/watch";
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

const banner = { link: "online", isPaused: false };

function showBanner(change: Partial<typeof banner>): void {
  const { link, isPaused } = Object.assign(banner, change);
  const waiting = isPaused ? "The game is paused. It continues when the server is back." : "Reconnecting…";
  element("link").textContent = link === "offline" ? "Offline. Reload the page." : waiting;
  element("link").hidden = link === "online" && !isPaused;
}

/** Tells the player while the match is paused, as during a restart of the server. */
export function showPauses<T extends MatchTypes>(match: Match<T>): void {
  // `delay` is no pause: a watcher waits for the first picture of a new match.
  match.on("waiting", (why) => showBanner({ isPaused: why !== null && why !== "delay" }));
  match.on("over", () => showBanner({ isPaused: false }));
}

/** Points `<a id="watch">` or `<a id="replay">` to this match. Unlike the match's id, the link does not let anyone take a seat. */
export async function showLink<T extends MatchTypes>(game: Rookery, match: Match<T>, id: "watch" | "replay"): Promise<void> {
  if (isInTimeline) return;
  Object.assign(element(id), { href: `?${id}=${await game.linkTo(match)}&seat=${match.seat}`, hidden: false });
}

/**
 * Creates the client and signs in as this browser's guest. While the server runs on this computer, each open tab is another guest. The
 * client reconnects by itself.
 */
export async function signIn(): Promise<Rookery> {
  addEventListener("error", (event) => showStatus(event.message));
  const game = new Rookery(server);
  game.on("link", (state) => showBanner({ link: state }));
  await game.guest(new URLSearchParams(location.search).get("name") ?? BIRDS[Math.floor(Math.random() * BIRDS.length)]);
  return game;
}
