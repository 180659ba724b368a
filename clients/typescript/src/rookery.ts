// The client: signs the player in, keeps one session, and gives the application its matches and channels.

import { type Account, Accounts, isForNow, type Keep } from "./account.js";
import { Channel } from "./channel.js";
import { Driver, type SocketClass } from "./driver.js";
import { errorOf, RookeryError } from "./errors.js";
import { Events } from "./events.js";
import type { Encoding, Message } from "./frames.js";
import { Match, type MatchTypes } from "./match.js";
import { Party, type PartyState } from "./party.js";
import { Places } from "./places.js";
import { Presence } from "./presence.js";
import type { Answers, AnswerTo, ChatLine, PlayerPresence, Requests, WorldState } from "./protocol.js";
import { reason } from "./refusal.js";
import type { Requester } from "./requester.js";
import type { Joined } from "./seat.js";
import { type Effect, type LinkState, Session } from "./session.js";
import { PlayerStorage } from "./storage.js";
import { type Matched, Tickets } from "./tickets.js";

export interface Options {
  /** The encoding of frames. `msgpack` is smaller for modules of codec `binary`. Default: `json`. */
  encoding?: Encoding;
  /** Where the account is kept. Default: `memory`. */
  keep?: Keep;
  /** A WebSocket class for environments without one, such as that of the package `ws` for Node before 22. */
  WebSocket?: SocketClass;
  fetch?: typeof globalThis.fetch;
}

export interface GameEvents {
  /** The connection's state changed. `retrying`: the client is reconnecting. `offline`: it has stopped, for the reason `why`. */
  link: (state: LinkState, why?: RookeryError) => void;
  /** A match was formed for this player without a pending `queue` call, for example because the party's leader queued: join it. */
  matched: (matched: Matched) => void;
  party: (party: PartyState) => void;
  presence: (player: PlayerPresence) => void;
  /** A direct message from another player, in a channel that was not joined with `channel`. */
  message: (line: ChatLine & { channel: string }) => void;
  /** The server reported an error that belongs to no pending promise. */
  error: (error: RookeryError) => void;
}

interface JoinOptions {
  signal?: AbortSignal;
}

// What tells that the connection may have changed, or that somebody looks at the page again.
const HINTS = ["online", "offline", "pageshow"];

export class Rookery extends Events<GameEvents> implements Requester {
  readonly party = new Party(this);
  readonly presence = new Presence(this);
  readonly storage = new PlayerStorage(this);
  link: LinkState = "offline";
  readonly #options: Options;
  readonly #places: Places;
  readonly #accounts: Accounts;
  readonly #tickets = new Tickets((matched) => this.emit("matched", matched));
  #account: Account | null = null;
  #token: (() => string | Promise<string>) | null = null;
  #driver: Driver | null = null;
  #matches = new Map<number, Match>();
  #channels = new Map<string, Channel>();
  readonly #hint = () => {
    if (globalThis.document?.visibilityState !== "hidden") this.#driver?.feed({ type: "hint" });
  };

  /** Creates a client for the URL of any node, or of a load balancer. */
  constructor(url: string, options: Options = {}) {
    super();
    this.#options = options;
    this.#places = new Places(url);
    this.#accounts = new Accounts(this.#places, options.keep ?? "memory", options.fetch ?? ((...request) => globalThis.fetch(...request)));
  }

  /** The player's id, once they are signed in. */
  get player(): string {
    return this.#driver?.session.opened?.player ?? this.#account?.player ?? "";
  }

  /** The player's name, also when the account was restored from storage. */
  get name(): string | undefined {
    return this.#account?.name;
  }

  /** The name of the node that the client is connected to. */
  get node(): string {
    return this.#driver?.session.opened?.node ?? "";
  }

  /** The URL of the node that the client is connected or connecting to. */
  get url(): string {
    return this.#places.current;
  }

  // Signing in. Each of these begins a new session, and what is asked before it is open waits for it.

  /** Signs in as the stored guest, or as a new one. The same `device`, which must be kept secret, always gets the same guest. */
  async guest(name?: string, { device, signal }: { device?: string; signal?: AbortSignal } = {}): Promise<void> {
    const who = { ...(name === undefined ? {} : { name }), ...(device === undefined ? {} : { device }) };
    if (this.#accounts.kept?.guest && (await this.resume())) return;
    this.#signIn(await this.#accounts.guest(who, signal));
  }

  /** Signs in with the stored account. Returns false if there is none, or if another window is using it. */
  async resume(): Promise<boolean> {
    const { kept } = this.#accounts;
    if (!kept || !(await this.#accounts.claim(kept))) return false;
    this.#signIn(kept);
    return true;
  }

  /** Registers an account with a name and a password, and signs in. */
  async register(name: string, password: string, signal?: AbortSignal): Promise<void> {
    this.#signIn(await this.#accounts.named("register", name, password, signal));
  }

  /** Gives the current guest a name and a password. The player keeps their id and all their data. */
  async claim(name: string, password: string, signal?: AbortSignal): Promise<void> {
    if (!this.#account?.refresh_token) throw errorOf(reason("offline", "sign in first"));
    // Without `guest` the account is renewed or refused, but never replaced by a new guest.
    const { guest: _, ...account } = this.#account;
    const promote = (account: Account) => this.#accounts.promote(account, name, password, signal);
    const named = await promote(account).catch(async (error: unknown) => {
      if (!(error instanceof RookeryError && error.code === "unauthenticated")) throw error;
      return promote(await this.#accounts.renew(account));
    });
    this.#renewed(named);
  }

  async login(name: string, password: string, signal?: AbortSignal): Promise<void> {
    this.#signIn(await this.#accounts.named("login", name, password, signal));
  }

  /** Signs in with an external access token. `token` is called again whenever the server rejects the current one. */
  async token(token: () => string | Promise<string>): Promise<void> {
    const access_token = await token();
    this.#signIn({ player: "", access_token });
    this.#token = token;
  }

  /** Ends the session, revokes the account's tokens and forgets them. */
  async logout(): Promise<void> {
    const account = this.#account;
    this.close();
    this.#accounts.kept = null;
    this.#account = null;
    if (account) await this.#accounts.revoke(account);
  }

  /** Reconnects after `offline`, for example when another window took the session over. */
  connect(): void {
    if (!this.#driver) throw errorOf(reason("offline", "sign in first"));
    this.#listen(true);
    this.#driver.feed({ type: "start" });
  }

  /** Ends the session. Seats are given up at once. */
  close(): void {
    this.#end();
    this.#accounts.release();
  }

  #end(): void {
    this.#listen(false);
    this.#driver?.feed({ type: "stop" });
    this.#matches.clear();
    this.#channels.clear();
  }

  // Matches.

  /** Joins the module's fullest match that has room, or creates one. `ctx` is passed to the match logic's `join`. */
  quick<T extends MatchTypes>(
    module: string,
    ctx?: unknown,
    { signal, ...options }: JoinOptions & Pick<Requests["match.quick"], "label" | "params"> = {},
  ): Promise<Match<T>> {
    return this.#join<T>({ type: "match.quick", module, ctx, ...options }, signal);
  }

  /** Joins a match by its id or name. */
  join<T extends MatchTypes>(
    match: string,
    ctx?: unknown,
    { signal, ...options }: JoinOptions & Pick<Requests["match.join"], "role"> = {},
  ): Promise<Match<T>> {
    return this.#join<T>({ type: "match.join", match, ctx, ...options }, signal);
  }

  /** Enters a world: the given zone, the zone in which the player still has a seat, or else the world's entry. */
  enter<T extends MatchTypes>(
    world: string,
    ctx?: unknown,
    { signal, ...options }: JoinOptions & { zone?: string } = {},
  ): Promise<Match<T>> {
    return this.#join<T>({ type: "world.enter", world, ctx, ...options }, signal);
  }

  /** Waits in a queue until a match is formed, and joins it. Aborting the signal cancels the ticket. */
  async queue<T extends MatchTypes>(
    queue: string,
    properties: Record<string, unknown> = {},
    { signal, ctx, ...options }: JoinOptions & { ctx?: unknown } & Pick<Requests["queue.join"], "query" | "party"> = {},
  ): Promise<Match<T>> {
    const { ticket } = await this.request("queue.join", { queue, properties, ...options }, signal);
    for (;;) {
      try {
        const { match } = await this.#tickets.wait(ticket, signal);
        return await this.join<T>(match, ctx, signal ? { signal } : {});
      } catch (error) {
        if (signal?.aborted) this.request("queue.leave", { ticket }).catch(() => {});
        // A match that was formed and lost before the player came puts the ticket back into the queue.
        const isBack = error instanceof RookeryError && error.code.startsWith("match.") && (await this.#isWaiting(ticket));
        if (!isBack) throw error;
      }
    }
  }

  /** Creates a match and returns its id. It seats nobody: join it next. */
  async create(module: string, options: Omit<Requests["match.create"], "module"> = {}, signal?: AbortSignal): Promise<string> {
    return (await this.request("match.create", { module, ...options }, signal)).match;
  }

  /** Lists public matches. */
  matches(which: Requests["match.list"] = {}, signal?: AbortSignal): Promise<Answers["match.listed"]> {
    return this.request("match.list", which, signal);
  }

  async worlds(signal?: AbortSignal): Promise<WorldState[]> {
    return (await this.request("world.list", {}, signal)).worlds;
  }

  /** Joins a chat channel, such as `room:lobby`. With `since`, stored messages above that number are delivered first. */
  channel(channel: string, { since, signal }: { since?: number; signal?: AbortSignal } = {}): Promise<Channel> {
    const message = { type: "channel.join", channel, ...(since === undefined ? {} : { since }) };
    return this.#ask(message, (answer) => this.#channel(answer as Message & Answers["channel.joined"]), signal);
  }

  /** Measures the round-trip time to the node, in milliseconds. */
  async ping(signal?: AbortSignal): Promise<number> {
    const sentAt = performance.now();
    await this.request("session.ping", {}, signal);
    return performance.now() - sentAt;
  }

  request<R extends keyof Requests>(type: R, fields: Requests[R], signal?: AbortSignal): Promise<Answers[AnswerTo[R]]> {
    return this.#ask({ ...fields, type }, (answer) => answer as unknown as Answers[AnswerTo[R]], signal);
  }

  async #ask<A>(message: Message, read: (answer: Message, seat?: number) => A, signal?: AbortSignal): Promise<A> {
    if (!this.#driver) throw errorOf(reason("offline", "sign in first"));
    return this.#driver.ask(
      (call) => ({ type: "request", call, message }),
      (answer) => read(answer.message as Message, answer.seat),
      signal,
    );
  }

  #join<T extends MatchTypes>(message: Message, signal?: AbortSignal): Promise<Match<T>> {
    return this.#ask(message, (joined, seat) => this.#match(seat as number, joined as Message & Joined) as unknown as Match<T>, signal);
  }

  #match(seat: number, joined: Joined): Match {
    const match = this.#matches.get(seat) ?? new Match(this.#driver as Driver, seat, joined);
    this.#matches.set(seat, match);
    return match;
  }

  #channel(joined: Answers["channel.joined"]): Channel {
    const channel = new Channel(this, joined);
    this.#channels.set(channel.name, channel);
    return channel;
  }

  async #isWaiting(ticket: string): Promise<boolean> {
    const { state } = await this.request("queue.status", { ticket }).catch(() => ({ state: "expired" }));
    return state !== "expired";
  }

  #signIn(account: Account): void {
    if (this.#driver) this.#end();
    void this.#accounts.claim(account);
    this.#token = null;
    this.#account = account;
    if (account.refresh_token) this.#accounts.kept = account;
    const WebSocket = this.#options.WebSocket ?? (globalThis.WebSocket as SocketClass | undefined);
    if (!WebSocket) throw new TypeError("there is no WebSocket here: give one in the options");
    const driver = new Driver(new Session(this.#places, Math.random() * 2 ** 32), {
      WebSocket,
      encoding: this.#options.encoding ?? "json",
      hear: (effect) => driver === this.#driver && this.#hear(effect),
      renew: () => this.#renew(driver),
    });
    this.#driver = driver;
    driver.feed({ type: "token", token: account.access_token });
    this.connect();
  }

  async #renew(driver: Driver): Promise<void> {
    try {
      const account = this.#account as Account;
      const renewed = this.#token ? { ...account, access_token: await this.#token() } : await this.#accounts.renew(account);
      if (driver === this.#driver) this.#renewed(renewed);
    } catch (error) {
      if (!(error instanceof RookeryError) || isForNow(error)) return driver.feed({ type: "token", token: null });
      if (driver === this.#driver) this.#accounts.kept = null;
      driver.feed({ type: "signed_out", refusal: error });
    }
  }

  #renewed(account: Account): void {
    this.#account = account;
    if (account.refresh_token) this.#accounts.kept = account;
    this.#driver?.feed({ type: "token", token: account.access_token });
  }

  #hear(effect: Effect & { do: "link" | "match" | "push" }): void {
    if (effect.do === "match") {
      this.#matches.get(effect.seat)?.hear(effect.event);
      if (effect.event.is === "over") this.#matches.delete(effect.seat);
    } else if (effect.do === "link") {
      this.link = effect.state;
      if (effect.why?.details.reason === "signed_out") this.#accounts.kept = null;
      if (effect.why) this.emit("link", effect.state, errorOf(effect.why));
      else this.emit("link", effect.state);
    } else this.#hearPush(effect.message);
  }

  #hearPush(push: Message): void {
    const channel = this.#channels.get(push.channel ?? push.details?.channel);
    if (channel) channel.hear(push);
    else if (push.type === "channel.message") this.emit("message", push);
    else if (push.type.startsWith("queue.")) this.#tickets.hear(push);
    else if (push.type === "party.state") this.emit("party", push);
    else if (push.type === "presence.changed") this.emit("presence", push);
    else if (push.type === "error") this.emit("error", errorOf(push as Message & RookeryError));
  }

  #listen(isOn: boolean): void {
    const change = isOn ? "addEventListener" : "removeEventListener";
    for (const hint of HINTS) globalThis[change]?.(hint, this.#hint);
    globalThis.document?.[change]("visibilitychange", this.#hint);
  }
}
