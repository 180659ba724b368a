// The village demo: a text adventure over nine zones of the cluster. This file connects the player to their current zone; the connection
// is in app/visit.js. The page mirrors what it shows in data attributes of <body>, which tests/browser reads.

import { Cluster } from "./app/cluster.js";
import { Duel } from "./app/duel.js";
import { make } from "./app/elements.js";
import { Lobby } from "./app/lobby.js";
import { stand } from "./app/stand.js";
import { pause, Visit } from "./app/visit.js";
import { Zones } from "./app/zones.js";
import { sync } from "/state.js";

const WORLD = "village";
const LINES_MAX = 200;
const RETRY_MS = 3000;

const find = (id) => document.getElementById(id);
const body = document.body;

const visit = new Visit({
  join: (game) => game.enter(WORLD),
  onOnline: () => cluster.place({ base: visit.game.url, node: visit.game.node }),
  onSeat: seated,
  onRefused: refused,
  playing,
});
const lobby = new Lobby(find("lobby"), visit.game);
const duel = new Duel(find("duel"), visit.game);
const zones = new Zones(find("map"));
const cluster = new Cluster(
  { card: document.querySelector(".cluster"), picture: find("picture"), route: find("route"), age: find("cluster-age"), second: find("second") },
  (view) => {
    zones.show(view, WORLD, shownZone);
    body.dataset.owner = cluster.owner ?? "";
  },
  "zone",
);

// The zone that the page showed last.
let shownZone;

/** Subscribes to the world-wide chat channel, and shows its messages. */
async function listen() {
  try {
    const channel = await visit.game.channel(`world:${WORLD}`);
    channel.on("message", ({ text }) => write("world", text));
    channel.on("left", listen);
  } catch {
    await pause(RETRY_MS);
    listen();
  }
}

function refused(error) {
  if (error.code.startsWith("world.")) {
    stand("refused", "The village is not online yet.", { title: "Not yet", text: `${error.message}${error.details.why ? `: ${error.details.why}` : ""}. The page looks again every second.` });
  } else stand("joining", `Not in yet: ${error.message}. Trying again…`);
}

function seated(match) {
  match.on("data", ({ event, line }) => {
    heard();
    write(event, line);
  });
  // A zone that is gone before its first view says so by "over".
  sync(match).then(watch, (error) => match.isOver || console.warn(error));
  match.on("moved", sit);
  match.on("reset", () => {
    sit();
    write("world", "You blink, and may have missed something.");
  });
  match.on("waiting", (why) => (why === null ? heard() : stand("waiting", `This zone pauses: ${visit.silence(why, cluster.owner)}.`)));
  match.on("over", (why) => {
    if (why === "replaced") {
      visit.elsewhere();
      return;
    }
    write("world", "This part of the village is gone. You find yourself on the road back.");
    visit.seek();
  });
  sit();
}

/** Shows the synced state and each change of it, also after the player moves to another zone. */
function watch(world) {
  world.subscribe(() => {
    heard();
    show(world.state);
  });
  show(world.state);
}

/** Updates the page when the player has got a seat in a zone. */
function sit() {
  const { id, seat } = visit.match;
  Object.assign(body.dataset, { match: id, seat });
  cluster.place({ match: id });
}

function playing() {
  stand("playing", `Walking about as ${visit.game.name ?? "a guest"}.`);
}

/** Called when something arrives from the zone. Ends the "waiting" state. */
function heard() {
  if (body.dataset.state === "waiting") playing();
}

/** Shows the player's room. The synced state contains no other room, and no other player's inventory. */
function show({ zone, rooms, floors, people, actors, cast, catalogue, in_village: inVillage }) {
  const me = people.get(visit.match?.seat);
  const room = rooms.get(me?.room);
  if (!room) return;
  const others = [...people.values()].filter((one) => one !== me).map((one) => one.name);
  const present = [...[...actors.keys()].map((id) => cast.get(id)), ...others];
  const nameOf = (item) => catalogue.get(item)?.name ?? `a plain ${item}`;
  find("title").textContent = room.title;
  find("where").textContent = `zone ${zone}`;
  find("text").textContent = room.text;
  find("present").textContent = present.length ? `Here: ${present.join(", ")}.` : "Nobody else is here.";
  find("exits").replaceChildren(...room.exits.map((exit) => button(exit.go, `go ${exit.go}`, exit.zone ? `to ${exit.to}, in the zone ${exit.zone}` : `to ${exit.to}`, exit.zone ? "road" : "")));
  find("things").replaceChildren(
    ...(floors.get(me.room) ?? []).map((item) => button(`take ${nameOf(item)}`, `get ${item}`, `Take ${nameOf(item)}`, "thing")),
    ...me.carried.map((item) => button(`drop ${nameOf(item)}`, `drop ${item}`, `Put down ${nameOf(item)}`, "thing mine")),
  );
  find("in-village").textContent = `${inVillage} ${inVillage === 1 ? "player" : "players"}`;
  Object.assign(body.dataset, { zone, room: me.room, people: JSON.stringify(others), carried: JSON.stringify(me.carried), inVillage });
  if (zone !== shownZone) zones.move(zone);
  shownZone = zone;
}

function button(label, line, title, kind) {
  const made = make("button", { type: "button", textContent: label, title, className: kind });
  made.dataset.line = line;
  made.onclick = () => act(line);
  return made;
}

function act(line) {
  if (!visit.match) return;
  visit.match.send(line).catch((error) => write("world", `“${line}” did not happen: ${error.message}.`));
  write("mine", `> ${line}`);
  cluster.pulse("out", performance.now());
}

function write(kind, line) {
  if (!line) return;
  const log = find("log");
  const near = log.scrollHeight - log.scrollTop - log.clientHeight < 60;
  log.append(make("li", { className: kind, textContent: line }));
  while (log.children.length > LINES_MAX) log.firstChild.remove();
  if (near) log.scrollTop = log.scrollHeight;
}

function frame(now) {
  cluster.frame(now);
  requestAnimationFrame(frame);
}

find("form").onsubmit = (event) => {
  event.preventDefault();
  const line = find("line").value.trim();
  find("line").value = "";
  if (line) act(line);
};
requestAnimationFrame(frame);
visit.arrive().then(listen);
