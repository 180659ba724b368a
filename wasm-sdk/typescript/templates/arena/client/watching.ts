// Opens the page's match, to play, watch or replay it, or to play a mod. Each way gives an ordinary match object, so the rest of the page
// hardly needs to tell them apart.

import type { Match, Rookery, RookeryError } from "@rookery/client";
import type { Replay, WatchedMatch } from "@rookery/client/watch";
import { name, type Types } from "rookery/game";
import { element, showLink, showStatus } from "./page.ts";

const query = new URLSearchParams(location.search);

/** The mod that the page's address names, as in `?mod=ana.ctf`. */
export const mod = query.get("mod");

/** Shows the message for five seconds, unless another one replaces it. */
function showError({ message }: Error): void {
  const banner = Object.assign(element("link"), { textContent: message, hidden: false });
  setTimeout(() => (banner.hidden ||= banner.textContent === message), 5000);
}

/** Watches or replays the match that the page's address names. Without one, it plays the game or a mod. */
export async function openMatch(game: Rookery): Promise<Match<Types>> {
  const [watched, replayed] = [query.get("watch"), query.get("replay")];
  if (watched) return watch(game, watched);
  if (replayed) return replay(game, replayed);
  if (mod) return playMod(game, mod);
  // After a reload, this leads back to the same match.
  const match = await game.quick<Types>(name);
  showLink(game, match, "watch");
  showLink(game, match, "replay");
  return match;
}

async function watch(game: Rookery, link: string): Promise<Match<Types>> {
  const match = await game.watch<Types>(link);
  function showAudience(): void {
    element("help").textContent = `${match.watchers} watching, ${match.delayMs / 1000} s behind the match`;
  }
  match.on("watchers", showAudience);
  showAudience();
  showLink(game, match, "replay");
  followPilots(match);
  return match;
}

async function replay(game: Rookery, link: string): Promise<Match<Types>> {
  const match = await game.replay<Types>(link);
  const [play, time] = [element("play"), element<HTMLInputElement>("time")];
  play.hidden = time.hidden = false;
  play.onclick = () => (match.isPlaying ? match.pause() : match.play());
  time.oninput = () => match.seek(time.valueAsNumber).catch(showError);
  match.on("error", showError);
  match.on("progress", () => {
    play.textContent = match.isPlaying ? "Pause" : "Play";
    Object.assign(time, { min: match.start, max: match.end, value: match.time });
    element("help").textContent = `Replay: ${Math.floor(match.time / 1000)} of ${Math.floor(match.end / 1000)} s`;
  });
  followPilots(match);
  return match;
}

/**
 * Makes a viewer follow a pilot, and sets up the button that switches to the next. A ship is sent only to the seats near it, so the
 * audience's own view has no ships.
 */
function followPilots(match: WatchedMatch<Types> | Replay<Types>): void {
  const present = (): number[] => match.viewable.map(({ seat }) => seat).filter((seat) => match.players.has(seat));
  let wanted = Number(query.get("seat"));
  /** Views the wanted pilot's seat, or another pilot's while that one is not in the match. */
  function follow(): void {
    const seat = [wanted, match.seat].find((seat) => present().includes(seat)) ?? present()[0];
    if (seat && seat !== match.seat) match.view(seat).catch(showError);
  }
  element("next").hidden = false;
  element("next").onclick = () => {
    wanted = present().find((seat) => seat > match.seat) ?? present()[0];
    follow();
  };
  match.on("players", follow);
  follow();
}

/** Joins a mod's match. It shows no watch and replay links, since the server refuses both for a mod unless the operator allows them. */
async function playMod(game: Rookery, module: string): Promise<Match<Types>> {
  Object.assign(element("mod"), { textContent: `Playing ${module.slice(0, 64)}`, hidden: false });
  element("back").hidden = false;
  addEventListener("error", ({ error, message }) => showStatus(`This mod cannot be played: ${error?.message ?? message}`));
  return game.quick<Types>(module).catch(async (error: RookeryError) => {
    if (error.code !== "forbidden") throw error;
    // The mod's manifest has no quick play.
    const { matches } = await game.matches({ module, joinable: true });
    return game.join<Types>(matches.find(({ locked }) => !locked)?.match ?? (await game.create(module)));
  });
}
