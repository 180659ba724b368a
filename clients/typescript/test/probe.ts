// The TypeScript client's probe: the program that runs it in the test cases that all clients share. tests/clients/README.md describes its
// commands and reports.

import { createInterface } from "node:readline";
import { Backend } from "../src/backend.js";
import { type Match, Rookery, RookeryError } from "../src/index.js";

type Order = Record<"do" | "name" | "password" | "current" | "code", string> & { data: unknown };

const report = (line: object) => console.log(JSON.stringify(line));
let game: Rookery | undefined;
let match: Match | undefined;

function restart(): Rookery {
  const before = game;
  const next = new Rookery(String(process.argv[2]), { keep: "browser", learnNodes: false });
  game = next;
  before?.close();
  next.on("link", (link, why) => game === next && report({ link, player: next.player, why: why?.code }));
  return next;
}

async function obey({ do: order, name, password, current, code, data }: Order): Promise<unknown> {
  const account = () => new Backend(game ?? restart()).account;
  switch (order) {
    case "ready":
      return;
    case "guest":
      return restart().guest();
    case "register":
    case "login":
      return restart()[order](name, password);
    case "resume":
      return restart().resume();
    case "claim":
      return game?.claim(name, password);
    case "loginAgain":
      return game?.login(name, password);
    case "logout":
      return game?.logout();
    case "link":
      return account().link("portal", { token: "theirs" });
    case "credentials":
      return account().credentials();
    case "changePassword":
      return account().changePassword(current, password);
    case "removePassword":
      return account().removePassword(current);
    case "resetPassword":
      return account().resetPassword(code, password);
    case "join":
      match = await game?.quick("parrot");
      return void match?.on("data", (data) => report({ data: typeof data === "string" ? data : null }));
    case "send":
      return void match?.send(data).catch(() => {});
    default:
      throw new Error(`no order ${order}`);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  await obey(JSON.parse(line)).then(
    (ok) => report({ ok: ok ?? null }),
    (error) => report({ error: error instanceof RookeryError ? error.code : String(error) }),
  );
}
