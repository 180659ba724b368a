// The client: signs the player in, keeps one session, and gives the application its matches and channels.

import { type Account, Accounts, type Check, type Holder, type Proof, type ProviderSignIn } from "./account.js";
import { AccountStore, type Keep } from "./account_store.js";
import { type Channel, Channels } from "./channel.js";
import { Driver, type SocketClass, type SocketLike } from "./driver.js";
import { errorOf, hasCode, RookeryError } from "./errors.js";
import { Events } from "./events.js";
import { isInTimeline, tellTimeline } from "./framed.js";
import { copyMessage, type Encoding, type Message, readPayload } from "./frames.js";
import type { AnyModules, CallArguments, CallResult } from "./functions.js";
import { keepWritable } from "./handles.js";
import { Match, type MatchTypes } from "./match.js";
import { type MatchFilter, watchMatches } from "./match_list.js";
import { nearest } from "./nearest.js";
import { Party, type PartyState } from "./party.js";
import { Places } from "./places.js";
import type { Ask, MatchName, Transport, Viewer, WithViewer } from "./port.js";
import { Presence } from "./presence.js";
import type { Answers, AnswerTo, ChatLine, ListedMatch, PlayerPresence, Requests, WorldState } from "./protocol.js";
import { type Reason, reason } from "./refusal.js";
import type { Requester } from "./requester.js";
import { withRetries } from "./retries.js";
import type { Joined } from "./seat.js";
import { ServerClock } from "./server_clock.js";
import { type Effect, type LinkState, Session } from "./session.js";
import { SignIns } from "./sign_ins.js";
import { IGNORE, onAbort, until } from "./signals.js";
import { PlayerStorage } from "./storage.js";
import { type Matched, Tickets } from "./tickets.js";
import type { WatchedMatch, WatchOptions } from "./watch/live.js";
import type { Replay, ReplayOptions } from "./watch/replay.js";

export interface Options {
  /** The encoding of frames. `msgpack` is smaller for modules of codec `binary`. Default: `json`. */
  encoding?: Encoding;
  /**
   * Where sign-ins are stored. By default a page keeps them in the browser, and any other program in memory. With a server on the same
   * machine, each client that is open in the browser is by default another player.
   */
  keep?: Keep;
  /**
   * Whether the client may connect to other nodes whose addresses the server announces. With `false` it connects only to the URL that it
   * was given, which suits a page that can reach only its proxy. Default: `true`.
   */
  learnNodes?: boolean;
  /**
   * Whether a session with synced state uses datagrams, if the browser has WebTransport and the node offers them. Default: the value of
   * `learnNodes`, because datagrams go to an address that the server announces.
   */
  datagrams?: boolean;
  /** A WebSocket class to use instead of the global one, such as that of the `ws` package. */
  WebSocket?: SocketClass;
  fetch?: typeof globalThis.fetch;
}

export interface GameEvents {
  /** The connection's state changed. `retrying`: the client is reconnecting. `offline`: it has stopped, for the reason `why`. */
  link: (state: LinkState, why?: RookeryError) => void;
  /** The session has switched between WebSocket and datagrams. No frames are lost, and the game need not react. */
  transport: (transport: Transport) => void;
  /** A match was formed for this player without a pending `queue` call, for example because the party's leader queued: join it. */
  matched: (matched: Matched) => void;
  /** The final outcome of a match result announced as `unconfirmed`. `written` means that its commits, such as prizes, are stored. */
  settled: (settled: { match: string; commits: "written" | "refused" | "lost" }) => void;
  party: (party: PartyState) => void;
  presence: (player: PlayerPresence) => void;
  /** A direct message from another player, in a channel that was not joined with `channel`. */
  message: (line: ChatLine & { channel: string }) => void;
  /** A raw server push that has no event of its own. `/backend` turns these into its notification and relation events. */
  push: (message: Message) => void;
  /** An error that belongs to no pending promise, such as `account_replaced`. Without a handler it is written to the console. */
  error: (error: RookeryError) => void;
}

interface JoinOptions {
  signal?: AbortSignal;
}

/** One sign-in with its session. */
interface SignedIn extends Holder {
  readonly driver: Driver;
  /** The account, with its tokens, that last opened the session. Before the first open, it is the account that will be used. */
  opener: Account;
  readonly token: TokenSource | undefined;
  /** Whether a guest whose account no longer exists may be replaced by a new guest. True only until the session is open. */
  mayReplace: boolean;
}

type TokenSource = () => string | Promise<string>;

// What tells that the connection may have changed, or that somebody looks at the page again.
const HINTS = ["online", "offline", "pageshow"];
// A player whose socket does not come back can still change their password.
const REOPEN_MS = 10_000;

/**
 * The Rookery client: signs a player in, keeps their session, and joins matches and channels. The type parameter `Modules` types the
 * `call` method: `new Rookery<{ shop: typeof functions }>(url)`.
 */
export class Rookery<Modules = AnyModules> extends Events<GameEvents> implements Requester {
  readonly party = new Party(this);
  readonly presence = new Presence(this);
  readonly storage = new PlayerStorage(this);
  link: LinkState = "offline";
  /** The transport that currently carries the session's frames. */
  transport: Transport = "websocket";
  readonly #options: Options;
  readonly #places: Places;
  readonly #accounts: Accounts;
  readonly #signIns = new SignIns();
  readonly #clock = new ServerClock();
  readonly #tickets = new Tickets(this, (push) => this.emit(push.type === "queue.matched" ? "matched" : "push", push));
  readonly #channels = new Channels(this, (message, read) => this.#ask(message, read));
  /** The `Match` objects that the application holds, by the session's key for their seat. */
  readonly #matches = new Map<number, Set<Match>>();
  #signedIn: SignedIn | null = null;
  #viewer: Viewer | undefined;
  #entering: Promise<unknown> | undefined;
  readonly #transportChanged = (transport: Transport) => {
    this.transport = transport;
    this.emit("transport", transport);
  };
  readonly #hint = () => {
    if (globalThis.document?.visibilityState !== "hidden") this.#signedIn?.driver.feed({ type: "hint" });
  };

  /**
   * Creates a client for the URL of any node, or of a load balancer. A path in it is kept: `https://host/game`. Given several URLs of one
   * cluster, the client picks the nearest before its first sign-in.
   */
  constructor(url: string | readonly string[], options: Options = {}) {
    super();
    keepWritable(this);
    this.#options = options;
    this.#places = new Places(url, options.learnNodes);
    const fetch = options.fetch ?? ((...request) => globalThis.fetch(...request));
    const failed = () =>
      this.#report(reason("not_stored", "the browser's storage is blocked or full: the guest lasts only for this visit"));
    const store = new AccountStore(this.#places.current, isInTimeline ? "memory" : options.keep, failed);
    this.#accounts = new Accounts(this.#places, store, fetch, (...change) => this.#replaced(...change));
  }

  /** The player's id, once they are signed in. */
  get player(): string {
    return this.#signedIn?.driver.session.opened?.player ?? this.#signedIn?.account.player ?? "";
  }

  /** The player's name, also when the account was restored from storage. */
  get name(): string | undefined {
    return this.#signedIn?.account.name;
  }

  /** The name of the node that the client is connected to. */
  get node(): string {
    return this.#signedIn?.driver.session.opened?.node ?? "";
  }

  /** The URL of the node that the client is connected or connecting to. */
  get url(): string {
    return this.#places.current;
  }

  // Signing in. Requests wait for a sign-in that is under way. Of sign-ins that overlap, `close` and `logout`, the last call wins: earlier
  // ones reject with `aborted`, unless they ask for the same.

  /**
   * Signs in as the stored guest, or as a new one. A player with a password or a provider is no guest: `resume` brings them back. The same
   * `device`, which must be kept secret, always gets the same guest.
   */
  async guest(name?: string, { device, signal }: { device?: string; signal?: AbortSignal } = {}): Promise<void> {
    const who = { name, device } as NonNullable<Account["guest"]>;
    await this.#signInKept(`guest ${device}`, (isWanted) => this.#accounts.guest(who, isWanted), signal);
  }

  /**
   * Signs in with the stored account that has a password or a provider, or else as the stored guest. With `guest: true` only the guest
   * counts. Returns false if there is none, or if another window is using it.
   */
  resume({ guest = false }: { guest?: boolean } = {}): Promise<boolean> {
    return this.#signInKept(`resume ${guest}`, () => this.#accounts.resume(guest));
  }

  /** Registers an account with a name and a password, and signs in. */
  async register(name: string, password: string, signal?: AbortSignal): Promise<void> {
    await this.#signInNamed("register", { name, password }, signal);
  }

  /** Gives the current guest a name and a password. The player keeps their id and all their data. */
  claim(name: string, password: string, signal?: AbortSignal): Promise<void> {
    const promote = async (signedIn: SignedIn) => {
      if (signedIn.token) throw notSignedIn();
      await this.#accounts.promote(signedIn, name, password);
      signedIn.driver.feed({ type: "token", token: signedIn.account.access_token });
    };
    return this.#callAsPlayer(promote, signal);
  }

  /** Changes the player's name, and returns it as others see it. A player with a password signs in with the new name from then on. */
  rename(name: string, signal?: AbortSignal): Promise<string> {
    const change = async (signedIn: SignedIn) => {
      const renamed = await this.request("player.rename", { name }, signal);
      await this.#accounts.renamed(signedIn, renamed.name);
      return renamed.name;
    };
    return this.#whenSignedIn(change, signal);
  }

  async login(name: string, password: string, signal?: AbortSignal): Promise<void> {
    await this.#signInNamed("login", { name, password }, signal);
  }

  /** Signs in with one of the server's providers, such as `steam`. To keep what a guest has, use `account.link` of `/backend` instead. */
  signIn(provider: string, proof: Proof, signal?: AbortSignal): Promise<ProviderSignIn> {
    return this.#signInNamed("provider", { ...proof, provider }, signal);
  }

  /** For `/backend`: posts to `/v1/auth/CALL` as the player who is signed in. Only `reset` needs no player. */
  accountCall<T>(call: string, body: object, signal?: AbortSignal, check: Check = Boolean): Promise<T> {
    if (call === "reset") {
      const post = () => this.#accounts.post<T>(call, body, check);
      const isWanted = () => !signal?.aborted;
      return until(withRetries(post, isWanted), signal);
    }
    const ask = async (signedIn: SignedIn) => {
      if (signedIn.token) signedIn.account.access_token = await signedIn.token();
      const prepare = call === "password" ? () => this.#unite(signedIn) : undefined;
      const answer = await this.#accounts.authorized<T>(signedIn, call, body, check, prepare);
      if (call === "link" && "provider" in body) await this.#accounts.linked(signedIn);
      return answer;
    };
    return this.#callAsPlayer(ask, signal);
  }

  /** Signs in with an external access token. `token` is called again whenever the server rejects the current one. */
  token(token: TokenSource): Promise<void> {
    return this.#signIn(token, async (isWanted) => {
      const access_token = await token();
      if (isWanted()) this.#begin({ player: "", access_token }, token);
    });
  }

  /** Ends the session, revokes the player's tokens and forgets them. A guest cannot come back. */
  logout(): Promise<void> {
    const signedIn = this.#signedIn;
    const revoked = this.#accounts.logout(signedIn?.account);
    this.#signedIn = null;
    this.#signIns.forget();
    this.close();
    this.#end(signedIn);
    return revoked;
  }

  /** Reconnects after `offline`, for example when another window took the session over. */
  connect(): void {
    const signedIn = this.#signedIn;
    if (!signedIn) throw notSignedIn();
    if (this.link === "offline") signedIn.mayReplace = true;
    void this.#accounts.claim(signedIn.account);
    this.#listen(true);
    signedIn.driver.feed({ type: "start" });
  }

  /** Ends the session. Seats and tickets are given up at once, except seats in matches that sleep and have a `graceMs` above five minutes. */
  close(): void {
    this.#signIns.cancel();
    this.#accounts.release();
    this.#end(this.#signedIn);
  }

  #end(signedIn: SignedIn | null): void {
    if (!signedIn) return;
    this.#listen(false);
    const { driver } = signedIn;
    // A ticket belongs to the player, so it would outlive the session.
    for (const ticket of this.#tickets.stop(errorOf(reason("offline", "the session is closed")))) {
      driver.feed({ type: "request", call: 0, message: { type: "queue.leave", ticket } });
    }
    driver.feed({ type: "stop" });
    this.#channels.end();
  }

  // Matches.

  /** Returns the matches where the player has a seat or reservation, and their matchmaking tickets, even across reloads and devices. */
  current(signal?: AbortSignal): Promise<Answers["player.places"]> {
    return this.request("player.current", {}, signal);
  }

  /**
   * Joins the module's fullest match that has room, or creates one. `ctx` is passed to the match logic's `join`. After a reload, and on
   * another device, it returns the match in which the player still has a seat, unless `resume` is `false`.
   */
  quick<T extends MatchTypes>(
    module: string,
    ctx?: unknown,
    { signal, ...options }: JoinOptions & Pick<Requests["match.quick"], "label" | "params" | "resume"> = {},
  ): Promise<Match<T>> {
    return this.#join<T>({ type: "match.quick", module, ctx, resume: true, ...options }, signal);
  }

  /** Joins a match by its id, its name or its room code. */
  join<T extends MatchTypes>(
    match: string,
    ctx?: unknown,
    { signal, ...options }: JoinOptions & Pick<Requests["match.join"], "role" | "password"> = {},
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

  /**
   * Waits in a queue until a match is formed, and joins it. Aborting the signal cancels the ticket. After a reload, and on another device, it
   * returns the match that the player has from this queue, unless `resume` is `false`.
   */
  async queue<T extends MatchTypes>(
    queue: string,
    properties: Record<string, unknown> = {},
    { signal, ctx, ...options }: JoinOptions & { ctx?: unknown } & Pick<Requests["queue.join"], "query" | "party" | "rtt" | "resume"> = {},
  ): Promise<Match<T>> {
    const { ctx: copy, ...fields } = copyMessage({ type: "queue.join", queue, properties, resume: true, ...options, ctx });
    const join = (match: string) => this.join<T>(match, copy, signal ? { signal } : {});
    if (isInTimeline) return join(queue);
    const wait = (change?: object) => this.#whenSignedIn(() => this.#tickets.wait({ ...fields, queue, ...change }, join, signal), signal);
    return wait().catch((error) => {
      if (!hasCode(error, "queue.already_waiting") || !error.details.match) throw error;
      // That match may have ended, or have no seat for the player any more.
      return join(error.details.match).catch((why) => (/^match\./.test(why?.code) ? wait({ resume: false }) : Promise.reject(why)));
    });
  }

  /** Creates a match and returns its id. It seats nobody: join it next. */
  async create(module: string, options: Omit<Requests["match.create"], "module"> = {}, signal?: AbortSignal): Promise<string> {
    return (await this.request("match.create", { module, ...options }, signal)).match;
  }

  /** Creates a private match with a short room code that the server generates. It seats nobody: everybody joins with `game.join(code)`. */
  async createRoom(
    module: string,
    { signal, ...options }: JoinOptions & Pick<Requests["match.create"], "params" | "password"> = {},
  ): Promise<{ match: string; code: string }> {
    const { match, code } = await this.request("match.create", { module, ...options, private: true, code: true }, signal);
    return { match, code: code as string };
  }

  /** Joins a running match's audience, if the module's gate `watch` allows it. Needs `import "@rookery/client/watch"`. */
  watch<T extends MatchTypes>(match: MatchName, options?: WatchOptions): Promise<WatchedMatch<T>> {
    return this.#needViewer().watch(match, options);
  }

  /** Plays a match's recording, if the module's gate `replay` allows it. Needs `import "@rookery/client/watch"`. */
  replay<T extends MatchTypes>(match: MatchName, options?: ReplayOptions): Promise<Replay<T>> {
    return this.#needViewer().replay(match, options);
  }

  /** Returns a match's link, by which it can be watched and replayed, but not joined. Needs `import "@rookery/client/watch"`. */
  linkTo(match: MatchName, signal?: AbortSignal): Promise<string> {
    return this.#needViewer().linkTo(match, signal);
  }

  /** Lists public matches. */
  matches(which: Requests["match.list"] = {}, signal?: AbortSignal): Promise<Answers["match.listed"]> {
    return this.request("match.list", which, signal);
  }

  /**
   * Lists a page of the matches in which the player has a seat, newest first, without waking sleeping matches. A page may be short or
   * empty and still have a `cursor`.
   */
  mine(query: Requests["match.mine"] = {}, signal?: AbortSignal): Promise<Answers["match.mine_listed"]> {
    return this.request("match.mine", query, signal);
  }

  /**
   * Calls `show` with the public matches that fit the filter, and again whenever they have changed. It goes on through reconnects, sign-ins and
   * errors, until the returned function is called.
   */
  watchMatches(filter: MatchFilter, show: (matches: ListedMatch[]) => void): () => void {
    return watchMatches(this, filter, show, (error) => this.#report(error));
  }

  /** Lists a page of mods, most players first. Their titles and descriptions are untrusted: show them as text, never as markup. */
  mods(query: Requests["module.list"] = {}, signal?: AbortSignal): Promise<Answers["module.listed"]> {
    return this.request("module.list", query, signal);
  }

  async worlds(signal?: AbortSignal): Promise<WorldState[]> {
    return (await this.request("world.list", {}, signal)).worlds;
  }

  /** Joins a chat channel, such as `room:lobby`. With `since`, stored messages above that number are delivered first. */
  channel(channel: string, { since, signal }: { since?: number; signal?: AbortSignal } = {}): Promise<Channel> {
    return this.#channels.join(channel, since, signal);
  }

  /**
   * Calls one of a module's functions, and resolves to its result. The call is retried after a lost connection, but applied only once.
   * Rejects with `CallRefused` when the function refuses.
   */
  call<M extends keyof Modules & string, F extends keyof Modules[M] & string>(
    module: M,
    name: F,
    ...[data, { key, signal } = {}]: CallArguments<Modules[M][F]>
  ): Promise<CallResult<Modules[M][F]>> {
    // Pages without TLS and React Native have no `randomUUID`.
    const drawn = globalThis.crypto?.randomUUID?.() ?? `${Date.now()}${Math.random()}`;
    const message = { type: "function.call", module, function: name, data, key: key ?? drawn, fresh: key == null };
    return this.#ask(message, (answer) => readPayload("json", answer.data) as CallResult<Modules[M][F]>, signal);
  }

  /** For `/backend`: opens a socket without a session to a node that the server has named, if this client may connect there. */
  dial(node: string): SocketLike | undefined {
    const [url] = this.#places.reachable([node]);
    return url ? this.#signedIn?.driver.dial(url, "json") : undefined;
  }

  /**
   * The server's time in Unix milliseconds, as `Date.now()` gives it in match logic. It does not depend on the device's clock, except before
   * the first session is open.
   */
  now(): number {
    this.#signedIn?.driver.noticeSleep();
    const { offset } = this.#clock;
    return offset === undefined ? Date.now() : Math.floor(performance.now() + offset);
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

  async #ask<A>(message: Message, read: (answer: Message, seat: number, driver: Driver) => A, signal?: AbortSignal): Promise<A> {
    if (isInTimeline) return this.#needViewer().inTimeline(message, signal) as Promise<A>;
    const copy = copyMessage(message);
    const ask = ({ driver }: SignedIn) =>
      driver.ask(
        (call) => ({ type: "request", call, message: copy }),
        ({ answer, seat }) => read(answer as Message, seat as number, driver),
        signal,
      );
    return this.#whenSignedIn(ask, signal);
  }

  #needViewer(): Viewer {
    const ask: Ask = (...request) => this.#ask(...request);
    this.#viewer ??= (globalThis as WithViewer).rookeryViewer?.(this, ask, errorOf, (why) => this.#report(why));
    if (this.#viewer) return this.#viewer;
    const message = 'add this to the page: import "@rookery/client/watch"';
    if (isInTimeline) tellTimeline("failed", { message });
    throw new TypeError(message);
  }

  /** Runs `work` at once, or when the sign-in that is under way has ended. */
  #whenSignedIn<T>(work: (signedIn: SignedIn) => Promise<T>, signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      const done = onAbort(signal, reject);
      this.#signIns.after(() => {
        done();
        if (!this.#signedIn) reject(notSignedIn());
        else if (!signal?.aborted) resolve(work(this.#signedIn));
      });
    });
  }

  /** Makes an account call as the signed-in player. Its retries stop on `close` and on the next sign-in. */
  #callAsPlayer<T>(call: (signedIn: SignedIn) => Promise<T>, signal?: AbortSignal): Promise<T> {
    return this.#whenSignedIn((signedIn) => {
      const { epoch } = this.#signIns;
      const isWanted = () => epoch === this.#signIns.epoch && !signal?.aborted;
      const answer = withRetries(() => call(signedIn), isWanted);
      return until(answer, signal);
    }, signal);
  }

  /**
   * Makes the pending account call, the stored account and the open session all use the same sign-in, reopening the session if needed.
   * This is necessary because a password change revokes every sign-in except the caller's.
   */
  async #unite(signedIn: SignedIn): Promise<void> {
    const [{ driver }, inTime] = [signedIn, new AbortController()];
    signedIn.account = this.#accounts.store.of(signedIn.account.player) ?? signedIn.account;
    const timer = setTimeout(() => inTime.abort(), REOPEN_MS);
    try {
      while (driver.openedWith !== signedIn.account.access_token) {
        if (driver.openedWith) driver.reopen(signedIn.account.access_token);
        await driver.ask((call) => ({ type: "request", call, message: { type: "session.ping" } }), IGNORE, inTime.signal);
      }
    } catch {
      // The session is closed, or has no connection.
    }
    clearTimeout(timer);
  }

  #join<T extends MatchTypes>(message: Message, signal?: AbortSignal): Promise<Match<T>> {
    const read = (joined: Message, seat: number, driver: Driver) => {
      const matches = this.#matches.get(seat) ?? new Set();
      this.#matches.set(seat, matches);
      return new Match<T>(driver, seat, joined as Message & Joined, matches);
    };
    return this.#ask(message, read, signal);
  }

  #signIn<T>(what: unknown, signIn: (isWanted: () => boolean) => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (isInTimeline) {
      // Every sign-in succeeds. It waits a turn, since the page's later imports may include `/watch`.
      return Promise.resolve().then(() => {
        this.#needViewer();
        this.link = "online";
        this.emit("link", this.link);
        return true as T;
      });
    }
    const places = this.#places;
    const WebSocket = this.#options.WebSocket ?? (globalThis.WebSocket as SocketClass);
    const enter = (url?: string) => {
      if (url) places.enterAt(url);
      else this.#entering = undefined;
    };
    if (places.entrances.length > 1) this.#entering ??= nearest(places.entrances, WebSocket).then(enter);
    // A sign-in that was given up during the search must not store an account.
    const later = (isWanted: () => boolean) => (isWanted() ? signIn(isWanted) : (undefined as T));
    return this.#signIns.run(what, (isWanted) => this.#entering?.then(() => later(isWanted)) ?? signIn(isWanted), signal);
  }

  #signInKept(what: string, find: (isWanted: () => boolean) => Promise<Account | null>, signal?: AbortSignal): Promise<boolean> {
    const signIn = async (isWanted: () => boolean) => {
      const account = await withRetries(() => find(isWanted), isWanted);
      // The player who plays already keeps their session and their seats.
      if (account && isWanted() && (this.link === "offline" || account.player !== this.#signedIn?.account.player)) this.#begin(account);
      if (this.link === "offline" && !this.#signIns.isBusy) this.#accounts.release();
      return !!account;
    };
    return this.#signIn(what, signIn, signal);
  }

  #signInNamed(call: string, body: Proof & Record<string, unknown>, signal?: AbortSignal): Promise<ProviderSignIn> {
    const signIn = async (isWanted: () => boolean) => {
      // The provider's token is not stored with the account.
      const { created, provider_token, ...account } = await withRetries(() => this.#accounts.named(call, body), isWanted);
      if (isWanted()) {
        this.#accounts.store.put(account);
        const signedIn = this.#signedIn;
        // The player who plays already keeps their session and their seats.
        if (this.link !== "offline" && signedIn?.account.player === account.player) {
          signedIn.account = account;
          signedIn.driver.reopen(account.access_token);
        } else this.#begin(account);
      } else await this.#accounts.revoke(account).catch(IGNORE);
      return { created, providerToken: provider_token };
    };
    return this.#signIn(JSON.stringify([call, body]), signIn, signal);
  }

  #begin(account: Account, token?: TokenSource): void {
    const WebSocket = this.#options.WebSocket ?? (globalThis.WebSocket as SocketClass | undefined);
    if (!WebSocket) throw new TypeError("there is no WebSocket here: give one in the options");
    const before = this.#signedIn;
    const driver = new Driver(new Session(this.#places, Math.random() * 2 ** 32, this.#clock), {
      WebSocket,
      encoding: this.#options.encoding ?? "json",
      hear: (effect) => this.#hear(signedIn, effect),
      renew: () => this.#renew(signedIn),
      // A page with tokens of its own needs no HTTP, so its policy or its proxy may let only sockets through. The application's
      // own `fetch` may expect nothing but account calls.
      fetch: token || this.#options.fetch ? undefined : globalThis.fetch,
      changed: (this.#options.datagrams ?? this.#options.learnNodes ?? true) ? this.#transportChanged : undefined,
    });
    const signedIn: SignedIn = { driver, account, opener: account, token, mayReplace: true };
    this.#signedIn = signedIn;
    driver.feed({ type: "token", token: account.access_token });
    // Handlers hear that the session before is over, and may close this one too.
    this.#end(before);
    if (this.#signIns.isBusy) this.connect();
  }

  async #renew(signedIn: SignedIn): Promise<void> {
    const { driver, token } = signedIn;
    try {
      if (token) signedIn.account = { player: "", access_token: await token() };
      else await this.#accounts.renew(signedIn).catch((error) => this.#replace(signedIn, error));
      driver.feed({ type: "token", token: signedIn.account.access_token });
    } catch (error) {
      if (error instanceof RookeryError && !error.retry) driver.feed({ type: "signed_out", refusal: error });
      else driver.feed({ type: "token", token: null });
    }
  }

  /**
   * Recovers after a token refresh failed with `error`, by creating a new guest or signing the guest in by device id. Rethrows the error
   * if neither is allowed.
   */
  async #replace(signedIn: SignedIn, error: unknown): Promise<void> {
    const { account } = signedIn;
    const isWanted = () => signedIn === this.#signedIn && this.link !== "offline";
    // A device gets its guest back, unless it has been removed from the account.
    const isAllowed = signedIn.mayReplace || account.guest?.device;
    if (!account.guest || !isAllowed || !isWanted() || !hasCode(error, "unauthenticated")) throw error;
    const next = await (signedIn.mayReplace
      ? this.#accounts.guest(account.guest, isWanted, account)
      : this.#accounts.regain(account, error));
    signedIn.account = next;
    if (isWanted()) void this.#accounts.claim(next);
    if (next.player !== account.player) this.#replaced(account, next, "gone");
  }

  #replaced({ player: previous }: Account, { player }: Account, why: string): void {
    this.#report(reason("account_replaced", `another guest plays in the place of ${previous} (${why})`, { previous, player, why }));
  }

  #report(why: Reason): void {
    if (this.isHeard("error")) this.emit("error", errorOf(why));
    // A duplicated tab has lost nothing: the original keeps the account.
    else console[why.details.why === "in_use" ? "info" : "warn"](`Rookery: ${why.message}`);
  }

  #hear(signedIn: SignedIn, effect: Effect & { do: "link" | "match" | "push" }): void {
    if (effect.do === "match") {
      for (const match of this.#matches.get(effect.seat) ?? []) match.hear(effect.event);
      if (effect.event.is === "over") this.#matches.delete(effect.seat);
    } else if (effect.do === "link") {
      const why = effect.why && errorOf(effect.why);
      this.link = effect.state;
      if (effect.state === "online") {
        signedIn.mayReplace = false;
        signedIn.opener = signedIn.account;
      }
      // The word may come late, when another sign-in is stored.
      if (why?.details.reason === "signed_out") this.#accounts.forget(signedIn.opener);
      if (why) this.#tickets.stop(why);
      this.emit("link", effect.state, ...(why ? [why] : []));
    } else this.#hearPush(effect.message);
  }

  #hearPush(push: Message): void {
    if (this.#channels.hear(push)) return;
    if (push.type === "channel.message") this.emit("message", push);
    else if (push.type.startsWith("queue.")) this.#tickets.hear(push);
    else if (push.type === "match.settled") this.emit("settled", push);
    else if (push.type === "party.state") this.emit("party", push);
    else if (push.type === "presence.changed") this.emit("presence", push);
    else if (push.type === "error") this.#report(push as Message & Reason);
    else this.emit("push", push);
  }

  #listen(isOn: boolean): void {
    const change = isOn ? "addEventListener" : "removeEventListener";
    for (const hint of HINTS) globalThis[change]?.(hint, this.#hint);
    globalThis.document?.[change]("visibilitychange", this.#hint);
  }
}

function notSignedIn(): RookeryError {
  return errorOf(reason("offline", "sign in first"));
}
