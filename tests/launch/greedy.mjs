// One player with many sessions, who calls a slow function, reads large pages and writes. It is a process of its own with a low priority,
// so that its work is not counted as the honest players' waiting. It reports its counts twice a second.

import { getPriority, setPriority } from "node:os";
import { sleep } from "../rig/waiting.mjs";
import { connect } from "./client.mjs";

const AFTER_REFUSAL_MS = 2000;

const { urls, device, sessions, lanes, restMs, nice } = JSON.parse(process.argv[2]);
const counts = { answered: 0, refused: 0, sessions: 0 };
const games = [];
const value = "x".repeat(8000);
const ponder = (game) => game.call("cards", "ponder");
const ASKS = [
  ponder,
  (game) => game.request("group.list", { limit: 100 }),
  ponder,
  (game, lane) => game.storage.put("hoard", `heap-${lane}`, value),
  ponder,
  (game) => game.request("leaderboard.around", { module: "cards", board: "rating", limit: 100 }),
  ponder,
  (game) => game.storage.list("hoard", { limit: 100 }),
];

async function signIn() {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ device }) };
  for (let attempt = 0; ; attempt++) {
    const answer = await fetch(`${urls[attempt % urls.length]}/v1/auth/guest`, { ...request, signal: AbortSignal.timeout(5000) })
      .then((response) => response.json())
      .catch(() => ({}));
    if (answer.access_token) return answer.access_token;
    await sleep(200);
  }
}

async function keepAsking(game, lane) {
  for (;;) {
    try {
      await ASKS[lane % ASKS.length](game, lane);
      counts.answered += 1;
      if (restMs > 0) await sleep(restMs);
    } catch {
      counts.refused += 1;
      await sleep(AFTER_REFUSAL_MS * (0.5 + Math.random()));
    }
  }
}

async function keepSession(url, token) {
  const game = connect(url);
  games.push(game);
  await game.token(() => token);
  // A client whose session is refused tries again by itself.
  await new Promise((resolve) => game.on("link", (state) => state === "online" && resolve()));
  for (let lane = 0; lane < lanes; lane++) keepAsking(game, lane);
}

setPriority(Math.min(19, getPriority() + nice));
process.on("disconnect", () => process.exit());
setInterval(() => {
  counts.sessions = Math.max(counts.sessions, games.filter(({ link }) => link === "online").length);
  process.send(counts);
}, 500);
const token = await signIn();
for (let session = 0; session < sessions; session++) {
  keepSession(urls[session % urls.length], token);
  await sleep(10);
}
