// Runs the demo page: one player in the arena, through whichever node this tab reached. This file connects the player to the match. The
// connection is in app/visit.js, and the other parts are in app/ too.
//
// The page reports its state in data attributes of <body>, which style.css uses for colours and tests/browser reads.

import { Cluster } from "./app/cluster.js";
import { Controls } from "./app/controls.js";
import { Duel } from "./app/duel.js";
import { Lobby } from "./app/lobby.js";
import { Painter } from "./app/painter.js";
import { Scores } from "./app/scores.js";
import { measured, stand } from "./app/stand.js";
import { Visit } from "./app/visit.js";
import { dash, plumage, readEvent, steer } from "./app/world.js";
import { sync } from "/state.js";

const MODULE = "arena";
const REPORT_EVERY_MS = 200;
const PROBE_EVERY_MS = 2000;
// A seat that was just taken is busy with its first view; after that the first figures need not wait for the rhythm.
const FIRST_PROBE_MS = 300;
// A match that says nothing and applies nothing for so long is waited for, and the player is told; a busy machine is quicker.
const QUIET_MS = 1500;
const HUES = [6, 28, 62, 100, 132, 168, 200, 232];

const find = (id) => document.getElementById(id);
const body = document.body;

const visit = new Visit({
  join: (game) => game.quick(MODULE),
  onOnline: () => cluster.place({ base: visit.game.url, node: visit.game.node }),
  onSeat: seated,
  onRefused: refused,
  playing,
});
const painter = new Painter(find("arena"));
const lobby = new Lobby(find("lobby"), visit.game);
const duel = new Duel(find("duel"), visit.game);
const scores = new Scores(find("scores"), find("scores-count"));
const cluster = new Cluster(
  { card: document.querySelector(".cluster"), picture: find("picture"), route: find("route"), age: find("cluster-age"), second: find("second") },
  () => owned(),
);

// Who ran the match as far as the cluster said: when it is lost nobody does any more, and people want to know who did.
let owner = null;
// The synced state of the match, or of the last one.
let world = null;
let hue = null;
let steered = false;
let reporting = null;
let heardAt = 0;
let isProbing = false;

const controls = new Controls(find("arena"), {
  onSteer: (dx, dy) => {
    visit.match?.latest("steer", steer(dx, dy));
    moved();
  },
  onDash: rush,
});

function isPlaying() {
  return ["playing", "waiting"].includes(body.dataset.state);
}

function rush() {
  // Without a connection it would come when nobody thinks of it any more.
  if (!isPlaying()) return;
  visit.match.send(dash()).catch(() => {});
  moved();
}

/** Called on player input. Hides the hint, and animates an outgoing message in the cluster diagram. */
function moved() {
  if (!isPlaying()) return;
  steered = true;
  find("hint").hidden = true;
  cluster.pulse("out", performance.now());
}

function refused(error) {
  if (error.code === "module.not_found") {
    stand("refused", `${visit.game.node} has no module named ${MODULE} yet.`, {
      title: "No arena here yet",
      text: "This cluster has not published the arena. “rookery demo” does so by itself; the page looks again every few seconds.",
    });
  } else stand("joining", `No seat yet: ${error.message} (${error.code}). Trying again…`);
}

function seated(match) {
  world = null;
  painter.clear();
  match.on("data", (bytes) => happened(readEvent(bytes)));
  // A match that is over before its first view says so by "over".
  sync(match).then(watch, (error) => match.isOver || console.warn(error));
  match.on("waiting", (why) => (why === null ? heard() : waiting(why)));
  match.on("reset", sit);
  match.on("over", over);
  sit();
  setTimeout(probe, FIRST_PROBE_MS);
}

/** Called when the player gets a seat, possibly a new one. Updates the page, and resends the player's colour and direction to the match. */
function sit() {
  const { id, seat } = visit.match;
  Object.assign(body.dataset, { match: id, seat });
  cluster.place({ match: id });
  owned();
  if (hue !== null) visit.match.latest("plumage", plumage(hue));
  controls.repeat();
}

function owned() {
  body.dataset.owner = cluster.owner ?? "";
  if (visit.match && cluster.owner) owner = cluster.owner;
}

function playing() {
  stand("playing", `Playing as ${visit.game.name ?? "a guest"}.`);
  const hint = find("hint");
  hint.hidden = steered;
  hint.textContent = matchMedia("(hover: none)").matches ? "Drag to steer, tap twice to dash" : "WASD or arrow keys to fly, space to dash";
}

/** Called when something arrives from the match. Notes the time, and ends the "waiting" state. */
function heard() {
  heardAt = performance.now();
  if (body.dataset.state === "waiting") playing();
}

function happened(event) {
  heard();
  if (event?.kind === "scored") painter.ring(event.seat, heardAt, false);
  if (event?.kind === "bumped") for (const one of [event.a, event.b]) painter.ring(one, heardAt, true);
}

function watch(synced) {
  world = synced;
  world.subscribe(see);
  see();
}

function see() {
  heard();
  cluster.pulse("in", heardAt);
  // The last change before a rest must be reported too.
  reporting ??= setTimeout(() => {
    reporting = null;
    if (visit.match && world) report(world.state.movers);
  }, REPORT_EVERY_MS);
}

/** Updates the parts of the page that change slowly: the scores, and the attributes that tests read. */
function report(movers) {
  const { players: names, seat } = visit.match;
  const players = [...movers].map(([id, mover]) => ({
    seat: id,
    name: names.get(id)?.name ?? `Seat ${id}`,
    bot: mover.bot,
    me: id === seat,
    score: mover.score,
    colour: painter.colour(mover.hue, mover.bot),
  }));
  scores.show(players);
  body.dataset.players = players.length;
  body.dataset.positions = JSON.stringify(Object.fromEntries([...movers].map(([id, { x, y }]) => [id, [x, y]])));
  body.dataset.hues = JSON.stringify(Object.fromEntries([...movers].map(([id, { hue: one }]) => [id, one])));
  const mine = movers.get(seat);
  if (mine && hue === null) choose(mine.hue);
}

function waiting(why) {
  stand("waiting", `The match pauses: ${visit.silence(why, owner)}.`, {
    title: "One moment",
    text: "Your moves are kept. The match goes on by itself, or the cluster says that it is lost.",
  });
}

/** Handles the end of the match for this player. `result` is the reason, except when the match has ended normally. */
function over(why, result) {
  body.dataset.match = "";
  body.dataset.positions = "{}";
  cluster.place({ match: null });
  owned();
  if (why === "replaced") {
    visit.elsewhere();
    return;
  }
  // Who was connected to the node that ran it has waited already.
  if (why === "lost" && owner === visit.left) {
    visit.seek();
    return;
  }
  const [state, status, title, text] = ending(why, result);
  stand(state, status, { title, text, action: { label: "Play again", run: () => visit.seek() } });
}

function ending(why, result) {
  switch (why) {
    case "lost":
      return ["match-lost", "The match was lost.", "The match is lost",
        `${owner ? `${owner}, which ran it,` : "The node that ran it"} is gone, and an arena lives in the memory of one node only. Your connection is fine, and the next match is one button away.`];
    case "failed":
      return ["match-failed", "The match failed.", "The match failed", `The server stopped it: ${result || "no reason given"}.`];
    case "ended":
      return ["match-ended", "The match has ended.", "The match has ended", "It ran its course. There is always another one."];
    case "refused":
      return ["kicked", "The match does not take you back.", "Out of the match", `It said: ${result.message}.`];
    default:
      return ["kicked", "You were taken out of the match.", "Out of the match", result ? `It said: ${result}.` : "It gave no reason."];
  }
}

/** Measures the round trip to the match with a real input that changes nothing: it resends the current direction. */
async function probe() {
  const { match } = visit;
  if (isProbing || body.dataset.state !== "playing") return;
  isProbing = true;
  const sentAt = performance.now();
  const quiet = setTimeout(() => {
    if (match === visit.match && body.dataset.state === "playing" && heardAt < sentAt) waiting();
  }, QUIET_MS);
  try {
    await match.send(steer(...controls.direction()));
    const took = performance.now() - sentAt;
    // One that took longer went over more than one connection, or waited for the match.
    if (took < QUIET_MS) measured("latency-match", took);
  } catch {
    // The match is over, or the seat is another one.
  }
  clearTimeout(quiet);
  isProbing = false;
}

function choose(wanted) {
  hue = wanted;
  const near = (one) => Math.min(Math.abs(one - wanted), 256 - Math.abs(one - wanted));
  const best = [...HUES].sort((a, b) => near(a) - near(b))[0];
  find("plumage").querySelector(`input[value="${best}"]`).checked = true;
}

function palette() {
  const NAMES = ["rose", "copper", "moss", "leaf", "sea", "sky", "iris", "orchid"];
  HUES.forEach((value, index) => {
    const label = document.createElement("label");
    const input = Object.assign(document.createElement("input"), { type: "radio", name: "plumage", value: String(value) });
    input.setAttribute("aria-label", NAMES[index]);
    const dot = document.createElement("span");
    dot.style.background = painter.colour(value);
    input.onchange = () => {
      hue = value;
      visit.match?.latest("plumage", plumage(value));
      moved();
    };
    label.title = NAMES[index];
    label.append(input, dot);
    find("plumage").append(label);
  });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    for (const input of find("plumage").querySelectorAll("input")) input.nextElementSibling.style.background = painter.colour(Number(input.value));
  });
}

function frame(now) {
  painter.draw(world?.at(now), now, { seat: visit.match?.seat, names: labels(), stick: controls.stick });
  cluster.frame(now);
  requestAnimationFrame(frame);
}

/** Returns the name labels to draw, by seat. Bots get none, because their labels would hide those of people. */
function labels() {
  return new Map([...(visit.match?.players ?? [])].filter(([, one]) => one.role !== "bot").map(([id, one]) => [id, one.name]));
}

palette();
find("dash").onclick = rush;
// What is pressed by hand gives the keys back to the field; who goes through the page by keyboard stays where they are.
document.querySelector(".controls").addEventListener("pointerup", () => setTimeout(() => find("arena").focus({ preventScroll: true })));
setInterval(probe, PROBE_EVERY_MS);
requestAnimationFrame(frame);
visit.arrive();
