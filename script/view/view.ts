// The view of `rookery dev`: two players, bots, nodes and the log. It asks node/tools/src/dev/view.rs for the state.

import { copyOf, find, type Page, Player } from "./player.ts";

interface State {
  board: { module: string | null; faults: (string | null)[]; page: number; lines: { text: string; is_error: boolean; count: number }[] };
  has_bot: boolean;
  nodes: { name: string; url: string; is_ready: boolean; owns: number; backs: number }[];
}

const ASK_EVERY_MS = 300;

const players = [new Player("Rook"), new Player("Wren")];
const bots: HTMLIFrameElement[] = [];
let state: State | undefined;

/** Players and bots are spread over the nodes. */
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

function reload(): void {
  const count = bots.length;
  removeBots();
  for (const player of players) player.load();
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

function showLog(lines: State["board"]["lines"]): void {
  const log = find("#log");
  const follows = log.scrollTop + log.clientHeight > log.scrollHeight - 20;
  const rows = lines.map(({ text, is_error, count }) => {
    const textContent = count > 1 ? `${text} (${count} times)` : text;
    return Object.assign(document.createElement("div"), { textContent, className: is_error ? "error" : "" });
  });
  log.replaceChildren(...rows);
  if (follows) log.scrollTop = log.scrollHeight;
}

function show(next: State): void {
  const [before, { board, nodes, has_bot }] = [state?.board, next];
  state = next;
  if (board.page !== before?.page) reload();
  if (JSON.stringify(board.lines) !== JSON.stringify(before?.lines)) showLog(board.lines);
  if (nodes.length > 1) showNodes(nodes);
  for (const player of players) player.showNode(nodes);
  showFault([...new Set(board.faults.filter(Boolean))].join("\n"));
  find("h1").textContent = board.module ?? "rookery dev";
  Object.assign(find("#add-bot"), { disabled: !has_bot, title: "Runs `play` of client/bot.ts" });
  find("#remove-bots").hidden = bots.length === 0;
}

Object.assign(window, { rookeryAdopt: adopt });
find("#add-bot").addEventListener("click", addBot);
find("#remove-bots").addEventListener("click", removeBots);
find("#restart").addEventListener("click", () => fetch("/dev/restart", { method: "POST" }));

for (;;) {
  const asked = fetch("/dev/state").then((answer) => answer.json());
  await asked.then(show, () => showFault("`rookery dev` does not answer. This page continues when it runs again."));
  await new Promise((resolve) => setTimeout(resolve, ASK_EVERY_MS));
}
