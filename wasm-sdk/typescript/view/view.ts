// The browser view of `rookery dev`, which shows two players, bots, nodes, modules, the log and the playground. Its page is
// node/assets/dev/index.html. It asks node/tools/src/dev/view.rs for the state.

import { type Figures, type Module, showFigures } from "./figures.ts";
import { copyOf, find, type Page, Player } from "./player.ts";
import { startPlayground } from "./playground.js";
import { SyncedCard } from "./synced.ts";

interface State {
  board: {
    modules: (Module | null)[];
    faults: (string | null)[];
    page: number;
    lines: { text: string; is_error: boolean; count: number }[];
  };
  has_bot: boolean;
  sleeps: boolean;
  /** A value that changes whenever the cross-origin isolation headers that the view shares with the page change. The view then reloads. */
  isolation: string;
  /** The page's path. */
  start: string;
  nodes: { name: string; url: string; is_ready: boolean; owns: number; backs: number }[];
}

const ASK_EVERY_MS = 300;
const FIGURES_EVERY_MS = 1000;
const SYNCED_EVERY_MS = 500;

const players = [new Player("Rook"), new Player("Wren")];
const bots: HTMLIFrameElement[] = [];
let state: State | undefined;

/** Returns the URL of the node for the player or bot with this number, so that they are spread over the ready nodes. */
function serverOf(number: number): string | undefined {
  const ready = state?.nodes.filter((node) => node.is_ready) ?? [];
  return ready[number % ready.length]?.url;
}

function adopt(page: Page): void {
  const number = players.findIndex((player) => player.frame.contentWindow === page);
  players[number]?.adopt(page, serverOf(number));
}

function addBot(): void {
  const frame = document.createElement("iframe");
  Object.assign(frame.dataset, { server: serverOf(players.length + bots.length), name: `Bot ${bots.length + 1}` });
  frame.src = "/dev/bot.html";
  bots.push(find("#bots").appendChild(frame));
}

function removeBots(): void {
  for (const frame of bots.splice(0)) {
    frame.dispatchEvent(new Event("dismiss"));
    // It needs a moment to give up its seat.
    setTimeout(() => frame.remove(), 300);
  }
}

function reload(start: string): void {
  const count = bots.length;
  removeBots();
  for (const player of players) player.load(start);
  // After the players: nobody is sent to a match whose players are all away.
  for (let bot = 0; bot < count; bot++) setTimeout(addBot, 1000);
}

function showFault(text: string): void {
  if (find("#fault").textContent !== text) Object.assign(find("#fault"), { textContent: text, hidden: !text });
}

function showNodes(nodes: State["nodes"]): void {
  for (const [index, { name, is_ready, owns, backs }] of nodes.entries()) {
    const row = find("#nodes").children[index] ?? find("#nodes").appendChild(copyOf("#node"));
    const roles = [owns && `owner of ${owns}`, backs && `backup of ${backs}`].filter(Boolean).join(", ");
    find("span", row).textContent = `${name}: ${is_ready ? roles || "up" : "down"}`;
    const onclick = (): Promise<Response> => fetch(`/dev/nodes/${index}/kill`, { method: "POST" });
    Object.assign(find("button", row), { disabled: !is_ready, onclick });
  }
}

/**
 * Whether the log should stay scrolled to its end. It is remembered from the last scroll, because the log's height changes with the list
 * of errors beside it.
 */
let isFollowing = true;

function showLog(lines: State["board"]["lines"]): void {
  const log = find("#log");
  const rows = lines.map(({ text, is_error, count }) => {
    const textContent = count > 1 ? `${text} (${count} times)` : text;
    return Object.assign(document.createElement("div"), { textContent, className: is_error ? "error" : "" });
  });
  log.replaceChildren(...rows);
  if (isFollowing) log.scrollTop = log.scrollHeight;
  log.onscroll = () => {
    isFollowing = log.scrollTop + log.clientHeight > log.scrollHeight - 20;
  };
}

function show(next: State): void {
  const [before, { board, nodes, has_bot, sleeps, start }] = [state?.board, next];
  // A frame is isolated only if this document was loaded with the same headers.
  if (state && state.isolation !== next.isolation) {
    location.reload();
    return;
  }
  if (!state) startPlayground(nodes[0].url);
  state = next;
  // There is no page until the first module is live.
  if (board.page !== (before?.page ?? 0)) reload(start);
  if (JSON.stringify(board.lines) !== JSON.stringify(before?.lines)) showLog(board.lines);
  if (nodes.length > 1) showNodes(nodes);
  for (const player of players) {
    player.showNode(nodes);
    player.showTraffic();
    player.showState();
  }
  showFault([...new Set(board.faults.filter(Boolean))].join("\n"));
  find<HTMLAnchorElement>("#another").href = start;
  find("#add-bot").hidden = !has_bot;
  find("#sleep").hidden = !sleeps;
  find("#remove-bots").hidden = bots.length === 0;
}

document.body.classList.add("project");
Object.assign(window, { rookeryAdopt: adopt });
find("#add-bot").addEventListener("click", addBot);
find("#remove-bots").addEventListener("click", removeBots);
find("#restart").addEventListener("click", () => fetch("/dev/restart", { method: "POST" }));
find("#sleep").addEventListener("change", ({ target }) => {
  const choice = target as HTMLSelectElement;
  fetch(`/dev/sleep/${choice.value}`, { method: "POST" });
  choice.value = "";
});

async function keepAsking<T>(path: string, everyMs: number, use: (answer: T) => void): Promise<void> {
  for (;;) {
    const asked = fetch(path).then((answer) => answer.json());
    await asked.then(use, () => showFault("`rookery dev` does not answer. This page continues when it runs again."));
    await new Promise((resolve) => setTimeout(resolve, everyMs));
  }
}

async function keepShowingSynced(card: SyncedCard): Promise<void> {
  for (;;) {
    const seats = players.flatMap(({ published }) => [...published.seats]);
    // After a match is over, the link still leads to it.
    const [latest] = seats.at(-1) ?? [];
    if (latest) Object.assign(find("#timeline"), { href: `/dev/console#/matches/${latest}/timeline`, hidden: false });
    const shown = card.show(new Map(seats.map(([match, { module }]) => [match, module])));
    await Promise.all([shown, ...players.map(({ published }) => published.fetchSynced())]);
    await new Promise((resolve) => setTimeout(resolve, SYNCED_EVERY_MS));
  }
}

void keepShowingSynced(new SyncedCard(find("#synced")));
void keepAsking("/dev/state", ASK_EVERY_MS, show);
void keepAsking("/dev/figures", FIGURES_EVERY_MS, (figures: Record<string, Figures>) =>
  showFigures(state?.board.modules.filter((module) => module !== null) ?? [], figures),
);
