// A cluster in memory and in virtual time, for tests of the public API. It follows docs/reference/protocol.md where calls can collide: a refresh
// token works once, a player has one seat in a match and one ticket in a queue, and requests other than chat overtake each other.

import { setImmediate } from "node:timers/promises";
import type { Message } from "../src/frames.js";

export const FRAME_MAX = 65_536;
const GRACE_MS = 15_000;
const REPEAT_MS = 30_000;

/** A virtual clock with a seeded random number generator. Its timers run when the test advances time. */
export class Clock {
  now = 0;
  #timers: { at: number; run: () => void }[] = [];
  #seed: number;

  constructor(seed: number) {
    this.#seed = Math.imul(seed, 0x9e3779b1) >>> 0;
  }

  readonly chance = (): number => {
    this.#seed = (Math.imul(this.#seed, 1664525) + 1013904223) >>> 0;
    return this.#seed / 2 ** 32;
  };

  pick<T>(items: readonly T[]): T | undefined {
    return items[Math.floor(this.chance() * items.length)];
  }

  readonly setTimeout = (run: () => void, ms = 0): object => {
    const timer = { at: this.now + ms, run };
    this.#timers.splice(this.#timers.findLastIndex(({ at }) => at <= timer.at) + 1, 0, timer);
    return timer;
  };

  readonly clearTimeout = (timer: unknown): void => {
    this.#timers = this.#timers.filter((other) => other !== timer);
  };

  async pass(ms: number): Promise<void> {
    const until = this.now + ms;
    await setImmediate();
    for (let timer = this.#timers[0]; timer && timer.at <= until; timer = this.#timers[0]) {
      this.#timers.shift();
      this.now = timer.at;
      timer.run();
      await setImmediate();
    }
    this.now = until;
  }
}

interface Family {
  player: string;
  turn: number;
  turnedAt: number;
  isRevoked: boolean;
}

/** The server's end of a socket. */
export interface Connection {
  url: string;
  family?: Family;
  readonly channels: Set<string>;
  send(message: Message): void;
  /** Sends a frame as it is. */
  raw(frame: string): void;
  close(code: number, reason?: string): void;
}

interface Seat {
  seat: number;
  n: number;
  connection: Connection;
}

class Refused {
  readonly message: string;

  constructor(
    readonly code: string,
    readonly details: object = {},
  ) {
    this.message = code;
  }
}

export class Cluster {
  nodes: string[] = [];
  /** The nodes' Unix time minus the virtual clock's time. */
  epoch = 1_800_000_000_000;
  /** The answer to `match.list` and `module.list`. */
  listed: Message = { type: "match.listed", matches: [] };
  /** The state of a host, if it is not healthy. */
  readonly hosts = new Map<string, "dead" | "draining">();
  /** The URLs of all requests and sockets. */
  readonly urls: string[] = [];
  readonly heard: Message[] = [];
  readonly connections = new Set<Connection>();
  readonly families: Family[] = [];
  guests = 0;
  /** The codes with which the next joins are refused. */
  joinRefusals: string[] = [];
  /** How many sign-ins were revoked because a refresh token was reused. */
  reuses = 0;
  /** The seats, keyed by the match, a space and the player. */
  readonly seats = new Map<string, Seat>();
  /** The matchmaking tickets, keyed by the queue, a space and the player. */
  readonly tickets = new Map<string, { ticket: string; properties: unknown }>();
  #era = 0;
  #count = 0;
  #lines = 0;

  constructor(readonly clock: Clock) {}

  /** Access tokens and resume tokens expire, and every connection ends. */
  expire(): void {
    this.#era += 1;
    this.cut();
  }

  cut(): void {
    for (const connection of this.connections) connection.close(1006);
  }

  /** Forms a match for every ticket whose player is connected. */
  formMatches(): void {
    for (const [key, { ticket }] of this.tickets) {
      for (const connection of this.connections) {
        if (key.split(" ")[1] !== connection.family?.player) continue;
        this.tickets.delete(key);
        connection.send({ type: "queue.matched", ticket, match: `formed-${ticket}`, team: 0, players: [] });
      }
    }
  }

  lag(): number {
    return 1 + this.clock.chance() ** 3 * 40;
  }

  readonly fetch = async (url: string, { body, headers }: { body?: string; headers: Record<string, string> }): Promise<object> => {
    const wait = () => new Promise<void>((resolve) => this.clock.setTimeout(resolve, this.lag()));
    this.urls.push(url);
    await wait();
    if (this.hosts.get(new URL(url).host) === "dead") throw new TypeError("fetch failed");
    if (body === undefined) return { ok: false, status: 405 };
    const answer = this.#account(url.split("/").at(-1) ?? "", JSON.parse(body), headers.authorization?.slice(7));
    await wait();
    const said = typeof answer === "string" ? new Refused(answer) : answer;
    const isRefused = said instanceof Refused;
    const json = async () => said;
    return { ok: !isRefused, status: isRefused ? 400 : 200, json };
  };

  /** Handles an account call. Returns the tokens, or the error code of a refusal. */
  #account(call: string, { name, password, refresh_token, ...rest }: Record<string, string>, bearer?: string): object | string {
    if (call === "guest") return this.#signIn(`guest-${++this.guests}`);
    if (call === "login" || call === "register") return password === "wrong" ? "unauthenticated" : this.#signIn(name as string);
    if (call === "provider") {
      return { ...this.#signIn(`${rest.provider}-${rest.code}`), name: "Of the provider", created: true, provider_token: "theirs" };
    }
    if (call === "link" || call === "unlink" || call === "credentials") {
      if (!this.#verify(bearer)) return "unauthenticated";
      if (rest.token === "forged") return new Refused("unauthenticated", { provider: rest.provider });
      return rest.token === "taken" ? "account.conflict" : { credentials: [{ call, ...rest }], provider_token: rest.code };
    }
    if (call === "claim") {
      const family = this.#verify(bearer);
      if (!family) return "unauthenticated";
      return name === "taken" ? "name.taken" : this.#signIn(family.player);
    }
    const [index, turn] = (refresh_token ?? "").split(":").map(Number);
    const family = this.families[index as number];
    if (!family || (family.isRevoked && call !== "logout")) return "unauthenticated";
    if (call === "logout") {
      this.revoke(family);
      return {};
    }
    if (turn === family.turn) Object.assign(family, { turn: family.turn + 1, turnedAt: this.clock.now });
    else if (turn !== family.turn - 1 || this.clock.now > family.turnedAt + REPEAT_MS) {
      this.reuses += 1;
      this.revoke(family);
      return "unauthenticated";
    }
    return this.#tokens(family);
  }

  /** Revokes a sign-in. Its sessions are closed two seconds later, as on other nodes. */
  revoke(family: Family): void {
    family.isRevoked = true;
    this.clock.setTimeout(() => {
      for (const connection of this.connections) if (connection.family === family) connection.close(1008, "signed_out");
    }, 2000);
  }

  #signIn(player: string): object {
    const family = { player, turn: 0, turnedAt: 0, isRevoked: false };
    this.families.push(family);
    return this.#tokens(family);
  }

  #tokens(family: Family): object {
    const index = this.families.indexOf(family);
    return { player: family.player, access_token: `${index}:${this.#era}`, refresh_token: `${index}:${family.turn}`, expires_in: 3600 };
  }

  #verify(token = ""): Family | undefined {
    const [index, era] = token.split(":").map(Number);
    const family = this.families[index as number];
    return era === this.#era && !family?.isRevoked ? family : undefined;
  }

  /** Handles the end of a connection. Its seats are kept for the grace period. */
  closed(connection: Connection): void {
    this.connections.delete(connection);
    this.clock.setTimeout(() => this.#unseat(connection), GRACE_MS);
  }

  #unseat(connection: Connection): void {
    for (const [key, seat] of this.seats) if (seat.connection === connection) this.seats.delete(key);
  }

  hear(connection: Connection, frame: string): void {
    if (Buffer.byteLength(frame) > FRAME_MAX) return connection.close(1009, "too_large");
    const asked: Message = JSON.parse(frame);
    this.heard.push(asked);
    const handle = () => {
      if (!this.connections.has(connection) && asked.type !== "queue.leave") return;
      for (const [index, said] of this.#answer(connection, asked).entries())
        connection.send(index ? said : { ...said, id: asked.id ?? null });
    };
    if (/^(queue\.|match\.(join|quick|leave))/.test(asked.type)) this.clock.setTimeout(handle, this.lag());
    else handle();
  }

  /** Handles a request. Returns the answer, and the pushes that follow it. */
  #answer(connection: Connection, asked: Message): Message[] {
    const refuse = (code: string, details = {}) => [{ type: "error", code, message: code, details }];
    const player = connection.family?.player;
    const match = asked.type === "match.quick" ? asked.module : asked.match;
    const seat = this.seats.get(`${match} ${player}`);
    switch (asked.type) {
      case "session.open":
        if (this.hosts.get(new URL(connection.url).host)) return refuse("draining", { nodes: this.nodes });
        return this.#open(connection, asked) ?? refuse("unauthenticated");
      case "session.close":
        this.#unseat(connection);
        this.connections.delete(connection);
        return [];
      case "match.join":
      case "match.quick": {
        const refusal = this.joinRefusals.shift();
        if (refusal) return refuse(refusal);
        const taken = { ...(seat ?? { seat: ++this.#count, n: 0 }), connection };
        this.seats.set(`${match} ${player}`, taken);
        const joined = { match, module: "x", seat: taken.seat, seq: 1, n: taken.n, at: 0, players: [], codec: "json", tick_hz: 0 };
        return [
          { type: "match.joined", ...joined, ...(seat ? { rejoined: true } : {}) },
          { type: "match.data", match, seq: 1, at: 0, key: "name", data: match },
          ...(seat ? [] : [{ type: "match.data", match, seq: 2, at: 0, data: "welcome" }]),
        ];
      }
      case "match.leave":
        if (seat?.connection !== connection) return refuse("match.not_joined");
        this.seats.delete(`${match} ${player}`);
        return [{ type: "match.left", match }];
      case "match.send":
        if (seat?.connection !== connection) return refuse("match.not_joined");
        if (asked.n > seat.n + 1) return [...refuse("unavailable", { n: seat.n + 1 }), { type: "match.resend", match, n: seat.n + 1 }];
        if (asked.n !== seat.n + 1) return [{ type: "match.applied", match }];
        seat.n += 1;
        return [
          { type: "match.applied", match },
          { type: "match.data", match, seq: 2 + seat.n, at: 0, data: asked.data },
        ];
      case "queue.join": {
        const waiting = this.tickets.get(`${asked.queue} ${player}`);
        if (waiting) return refuse("queue.already_waiting", { ticket: waiting.ticket });
        const ticket = `t${++this.#count}`;
        this.tickets.set(`${asked.queue} ${player}`, { ticket, properties: asked.properties });
        return [{ type: "queue.joined", ticket }];
      }
      case "queue.leave":
      case "queue.status": {
        const [key] = [...this.tickets].find(([, { ticket }]) => ticket === asked.ticket) ?? [];
        if (!key) return refuse("queue.unknown");
        if (asked.type === "queue.status") return [{ type: "queue.state", ticket: asked.ticket, state: "waiting" }];
        this.tickets.delete(key);
        return [{ type: "queue.left", ticket: asked.ticket }];
      }
      case "channel.join":
        connection.channels.add(asked.channel);
        return [{ type: "channel.joined", channel: asked.channel, last: this.#lines, members: [] }];
      case "channel.leave":
        connection.channels.delete(asked.channel);
        return [{ type: "channel.left", channel: asked.channel }];
      case "channel.send": {
        const line = { channel: asked.channel, message: ++this.#lines, from: player, text: asked.text, at: 0 };
        return [
          { type: "channel.sent", ...line },
          ...(connection.channels.has(asked.channel) ? [{ type: "channel.message", ...line }] : []),
        ];
      }
      case "match.list":
      case "module.list":
        return [this.listed];
      default:
        return [{ type: "session.pong", now: this.unixMs }];
    }
  }

  get unixMs(): number {
    return Math.floor(this.epoch + this.clock.now);
  }

  #open(connection: Connection, { token, resume }: Message): Message[] | undefined {
    const family = this.#verify(token);
    if (!family) return undefined;
    connection.family = family;
    for (const channel of Object.keys(resume?.channels ?? {})) connection.channels.add(channel);
    const [matches, gone]: [object[], object[]] = [[], []];
    for (const [match, seq] of Object.entries(resume?.matches ?? {})) {
      const seat = this.seats.get(`${match} ${family.player}`);
      if (seat) matches.push({ match, seat: Object.assign(seat, { connection }).seat, seq, n: seat.n, codec: "json" });
      else gone.push({ match, why: "join_again" });
    }
    const opened = { session: "s", player: family.player, node: new URL(connection.url).host, nodes: this.nodes, resume_token: "r" };
    const limits = { grace_ms: GRACE_MS, heartbeat_ms: 15_000, frame_max: FRAME_MAX, now: this.unixMs };
    return [{ type: "session.opened", ...opened, resumed: !!resume, matches, gone, ...limits }];
  }
}

/** Returns a WebSocket class whose sockets lead to the cluster. Frames keep their order in each direction. */
export function socketsTo(cluster: Cluster) {
  const { clock } = cluster;
  const inOrder = () => {
    let at = 0;
    return (run: () => void) => {
      at = Math.max(at, clock.now + cluster.lag()) + 0.001;
      clock.setTimeout(run, at - clock.now);
    };
  };
  return class {
    binaryType = "";
    onopen = () => {};
    onerror = () => {};
    onmessage = (_: { data: string }) => {};
    onclose = (_: { code: number; reason: string }) => {};
    readonly #up = inOrder();
    readonly #connection: Connection;

    constructor(url: string) {
      const down = inOrder();
      const connection: Connection = {
        url,
        channels: new Set(),
        send: (message) => connection.raw(JSON.stringify(message)),
        raw: (data) => down(() => this.onmessage({ data })),
        close: (code, reason = "") => {
          cluster.closed(connection);
          down(() => this.onclose({ code, reason }));
        },
      };
      this.#connection = connection;
      cluster.urls.push(url);
      if (cluster.hosts.get(new URL(url).host) === "dead") connection.close(1006);
      else {
        cluster.connections.add(connection);
        down(() => this.onopen());
      }
    }

    send(frame: string): void {
      this.#up(() => cluster.connections.has(this.#connection) && cluster.hear(this.#connection, frame));
    }

    close(): void {
      this.#up(() => cluster.closed(this.#connection));
    }
  };
}
