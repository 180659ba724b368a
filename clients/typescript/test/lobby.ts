// A test fixture with two real nodes, a game that reports its joins, and pages that can go offline and be reloaded.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before } from "node:test";
import { WebSocket } from "ws";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { type Match, Rookery } from "../src/index.js";
import { BINARY, type Node, publish, type Settings, startNode, temporaryFolder } from "./node.js";

export const REAL = { skip: BINARY ? false : "ROOKERY_BIN does not name a binary" };

const script = (manifest: object) => `
import { Refusal } from "rookery";
export const gates = {
  async join(ctx, { data }) {
    if (data === "slow") await ctx.http("slow");
    if (data === "stranger") throw new Refusal("members only");
  },
  async ticket(ctx, { properties }) {
    if (properties.slow) await ctx.http("slow");
  },
};
export default class {
  static manifest = ${JSON.stringify({ durability: "replicated", maxSpectators: 1, ...manifest })};
  joins = [];
  async start(ctx, { params: { reads = 0, waits, sleeps, secret, refuses, fails, label = {} } = {} }) {
    try { ctx.setLabel(label); } catch (error) { throw new Refusal(error.message); }
    for (let read = 0; read < reads; read++) await ctx.storage("rooms").get("one");
    if (waits) await ctx.http("slow");
    if (sleeps) await new Promise((resolve) => setTimeout(resolve, sleeps));
    if (refuses) throw new Refusal(refuses);
    if (fails) throw new Error(fails);
    this.secret = secret;
  }
  join(ctx, { seat, name, team, previousSeat }, data) {
    if (data === "rude" || (this.secret && data !== this.secret)) throw new Refusal("not you");
    this.joins.push({ seat, name, team, previousSeat, match: ctx.matchId });
    ctx.publish("joins", this.joins);
  }
  message(ctx, seat, { close, go }) {
    if (go) ctx.mail.transfer(1, seat, go, null);
    if (close) {
      ctx.setJoinable(false);
      ctx.setLabel({ phase: "playing" });
    }
  }
  answer(ctx, request, { error }) {
    ctx.publish("transfer", error);
  }
}`;

export const eventually = waiter({ withinMs: 30_000, everyMs: 50 });

type Join = { seat: number; name: string; team?: number; previousSeat?: number; match: string };

/** Waits until the match has reported this seat's join, and returns all calls of its `join` so far. */
export async function joinsOf(match: Match): Promise<Join[]> {
  const joins = () => match.state.get("joins") as Join[] | undefined;
  await eventually("the join", () => joins()?.some(({ seat }) => seat === match.seat));
  return joins() ?? [];
}

export interface Page extends Rookery {
  setOnline(isOnline: boolean): void;
  /** Simulates a reload: returns a new client of the same player, connected to `node`. The old client stays offline. */
  reload(node?: number): Promise<Page>;
}

/** Starts the nodes before the tests of a suite, and publishes the game once for each of `manifests`. */
export function lobby(manifests: object[], settings: () => Settings) {
  const { folder, remove } = temporaryFolder();
  const [nodes, pages] = [[] as Node[], [] as Page[]];
  before(async () => {
    for (const name of ["one", "two"]) nodes.push(await startNode(folder, name, nodes[0], settings()));
    for (const node of nodes) for (const other of nodes) await node.knows(other);
    for (const manifest of manifests) {
      writeFileSync(join(folder, "match.js"), script(manifest));
      publish(nodes[0] as Node, join(folder, "match.js"));
    }
  });
  after(() => {
    for (const page of pages) page.close();
    for (const node of nodes) node.kill();
    remove();
  });

  async function page(name: string, node = 0, device: string = crypto.randomUUID()): Promise<Page> {
    const sockets: WebSocket[] = [];
    let isOnline = true;
    class Line extends WebSocket {
      constructor(url: string, protocols?: string | string[]) {
        super(url, protocols);
        sockets.push(this.on("error", () => {}));
        if (!isOnline) this.terminate();
      }
    }
    const game: Page = Object.assign(new Rookery(nodes[node]?.url ?? "", { WebSocket: Line }), {
      setOnline(is: boolean) {
        isOnline = is;
        for (const socket of sockets.splice(0)) socket.terminate();
      },
      reload(on = 1 - node) {
        game.setOnline(false);
        return page(name, on, device);
      },
    });
    pages.push(game);
    await game.guest(name, { device });
    return game;
  }
  const metrics = (node: number) => (nodes[node] as Node).metrics();
  return { nodes, page, folder, metrics };
}
