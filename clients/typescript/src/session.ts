// The state machine of the player's session, across its connections. It has no clock, sockets or timers. `step` takes the time and an
// event, and returns the effects to perform, in order. `nextWake` returns when a `wake` event is due if nothing else happens first.

import { type Message, payloadBytes } from "./frames.js";
import { Link } from "./link.js";
import type { Places } from "./places.js";
import type { SeatInput } from "./port.js";
import type { Answers, GoneMatch, PlayerPresence } from "./protocol.js";
import { isTemporary, type Reason, reason } from "./refusal.js";
import { type Joined, type MatchEvent, Seat, type SeatHost } from "./seat.js";
import { ServerClock } from "./server_clock.js";
import { OPEN_MS, REACH_MS, type Shortcut } from "./shortcut.js";

/** The state of the client's connection. When it is `offline`, the session does not reconnect by itself. */
export type LinkState = "online" | "retrying" | "offline";

export type Input =
  | { type: "start" | "stop" | "hint" | "wake" }
  /** The application now wants synced state. `datagrams` is set if the driver can use datagrams. */
  | { type: "state"; datagrams?: boolean }
  /** The result of a token refresh: a new access token, or `null` if no node could be reached. */
  | { type: "token"; token: string | null }
  /** The account is not valid any more. */
  | { type: "signed_out"; refusal: Reason }
  | { type: "connected"; socket: number }
  /** A probe socket, which tests whether the node at `url` is reachable, has opened. */
  | { type: "reached"; url: string }
  | { type: "heard"; socket: number; message: Message }
  /** The driver did not send the request with this id, because its frame is above `frameMax`. */
  | { type: "too_large"; id: number }
  /** A frame could not be read, or an effect could not be performed. */
  | { type: "fault"; error: unknown }
  | { type: "closed"; socket: number; code: number; reason: string }
  | { type: "request"; call: number; message: Message }
  | { type: "cancel"; call: number }
  | ({ type: "send"; seat: number; call: number } & SeatInput)
  | { type: "latest"; seat: number; name: string; data: unknown }
  /** The application leaves a match. With `detach`, it only stops following the match, and the player keeps the seat. */
  | { type: "leave"; seat: number; call: number; detach?: boolean };

export type Effect =
  | { do: "connect"; socket: number; url: string }
  /** Opens a second socket alongside the current one. Later `close` and `say` effects may refer to it by number. */
  | { do: "branch"; socket: number; url: string }
  /** The second socket takes the place of the current one, which is closed. */
  | { do: "switch"; socket: number }
  | { do: "say"; socket: number; message: Message }
  | { do: "write"; frame: Uint8Array }
  | { do: "close"; socket: number }
  | { do: "renew" }
  | { do: "answer"; call: number; answer: Message | null; seat?: number }
  | { do: "refuse"; call: number; refusal: Reason }
  | { do: "link"; state: LinkState; why?: Reason }
  | { do: "match"; seat: number; event: MatchEvent }
  | { do: "push"; message: Message };

interface Call {
  /** The number that identifies the application's call, or 0 if the application no longer waits for it. */
  call: number;
  message: Message;
  dueAt: number;
  /** Whether the request was sent before, on any connection. */
  wasSent?: boolean;
  /** The request `id` with which the call was last sent. */
  id?: number;
  /** For a function call: how many times it has backed off before a retry. `isPaused` is set while it backs off, until `dueAt`. */
  pauses: number;
  isPaused?: boolean;
}

const NEVER = Number.POSITIVE_INFINITY;
const ANSWER_MS = 40_000;
const SLEPT_MS = 5000;
const OPEN_AGAIN_MS = 1000;
// A token that is refused so soon after it was made will be refused again.
const RENEWED_MS = 60_000;
// Twice is not the same as once for these, so the application decides what to do when the answer was lost.
const ONCE = /^(match.create|channel.send|storage.(put|delete)|party.(leave|kick)|group.create|function.call)$/;
// A call of a function pauses for 250 ms, and then twice as long each time up to 4 s: about 40 s in all.
const PAUSE_MS = 250;
const PAUSE_MAX_MS = 4000;
const PAUSES_MAX = 13;
const JOINS = new Set(["match.join", "match.quick", "world.enter"]);
// The answers that have the node's time.
const TIMED = /^session.(opened|pong)$/;
// No node takes less than this (`limits.frame`).
const FRAME_MIN = 1024;

export class Session implements SeatHost {
  now = 0;
  /** The server's most recent `session.opened` answer. */
  opened: Answers["session.opened"] | null = null;
  /** The largest frame that the server takes, in bytes, as far as it is known. The driver sends no larger one. */
  frameMax = NEVER;
  readonly #link: Link;
  #token: string | null = null;
  #renewedAt = Number.NEGATIVE_INFINITY;
  /** The connection state last reported to the application. `null` forces the next state to be reported even if it is the same. */
  #state: LinkState | null = "offline";
  #effects: Effect[] = [];
  #lastId = 0;
  /** The requests in flight on the current connection, by id, each with the callback for its answer. */
  #asked = new Map<number, { message: Message; sentAt: number; hear: (answer: Message) => void }>();
  /** The application's requests that have no answer yet. `dueAt` is `NEVER` for those that are waiting to be sent. */
  #calls = new Set<Call>();
  #seats = new Map<number, Seat>();
  #lastSeat = 0;
  /** The number of the last chat message received, by channel. */
  #channels = new Map<string, number>();
  #watched = new Map<string, PlayerPresence>();
  #status: string | undefined;
  #tickets = new Set<string>();
  /** The receipts of match results whose `match.settled` is still awaited, by match id. */
  #unconfirmed = new Map<string, number>();
  #openAgainAt = NEVER;
  /** The optional features that the session requests in `session.open`. */
  #abilities: { state?: 1; datagrams?: 1 } = {};
  #shortcut: Shortcut | null = null;
  /** Whether the previous connection stayed open while this one opened. It may have delivered newer chat than `channel.joined` reports. */
  #hasOverlapped = false;

  /** `clock` may be carried over from an earlier session, to keep its estimate of the server's time. */
  constructor(
    places: Places,
    seed: number,
    readonly clock = new ServerClock(),
  ) {
    this.#link = new Link(places, seed);
  }

  step(now: number, input: Input): Effect[] {
    this.now = now;
    this.#effects = [];
    try {
      this.#take(input);
      if (this.#link.phase === "open" && now >= this.clock.dueAt) this.#say({ type: "session.ping" });
      this.#advanceShortcut();
      if (!this.#shortcut?.id) this.#sendWaiting();
    } catch (error) {
      // A fault costs the connection, and resuming puts the session into a known state again.
      this.report({ type: "error", ...reason("internal", String(error)) });
      if (this.#link.phase === "open" || this.#link.phase === "connecting") this.#lose();
    }
    return this.#effects;
  }

  nextWake(): number {
    let at = Math.min(this.#link.nextWake(this.#seats.size > 0), this.#openAgainAt, this.#shortcut?.dueAt ?? NEVER);
    for (const seat of this.#seats.values()) at = Math.min(at, seat.nextWake);
    for (const call of this.#calls) at = Math.min(at, call.dueAt);
    return at;
  }

  /** The URLs of other nodes for the driver to probe with extra sockets while the session's socket is silent. Only `step` changes it. */
  get probes(): readonly string[] {
    return this.#link.lookout.probes;
  }

  /** Whether the server has shut down gracefully, and the session is waiting for it to restart. */
  get isParked(): boolean {
    return this.#link.isParked;
  }

  // What a seat asks for.

  ask(message: Message, then: (answer: Message) => void): void {
    this.#lastId += 1;
    this.#asked.set(this.#lastId, { message, sentAt: this.now, hear: then });
    if (message.type === "session.ping") this.clock.pinged(this.now);
    this.#link.asked(this.now);
    this.#effects.push({ do: "say", socket: this.#link.socket, message: { ...message, id: this.#lastId } });
  }

  write(frame: Uint8Array): void {
    this.#link.asked(this.now);
    this.#effects.push({ do: "write", frame });
  }

  settle(call: number, refusal?: Reason): void {
    this.#effects.push(refusal ? { do: "refuse", call, refusal } : { do: "answer", call, answer: null });
  }

  tell(seat: Seat, event: MatchEvent): void {
    this.#effects.push({ do: "match", seat: seat.key, event });
  }

  report(message: Message): void {
    this.#effects.push({ do: "push", message });
  }

  forget(seat: Seat): void {
    this.#seats.delete(seat.key);
  }

  openAgain(): void {
    this.#openAgainAt = this.now + OPEN_AGAIN_MS;
  }

  #take(input: Input): void {
    const shortcut = this.#shortcut;
    if (shortcut && (input as { socket?: number }).socket === shortcut.socket) {
      if (input.type === "connected") shortcut.isOpen = true;
      else if (input.type === "heard" && input.message.type === "session.opened" && this.#switch()) this.#hear(input.message);
      else this.#dropShortcut();
      return;
    }
    switch (input.type) {
      case "start":
        this.#link.start(this.now);
        if (this.#state === "offline") this.#show("retrying");
        return this.#wake();
      case "stop":
        if (this.#link.phase === "open") {
          // The end of the session would give up a seat whose detach still waits.
          for (const { isDetaching, match } of this.#seats.values()) if (isDetaching) this.#say({ type: "match.detach", match });
          this.#say({ type: "session.close" });
        }
        // Either node may have the seats by now.
        if (shortcut?.id) this.#effects.push({ do: "say", socket: shortcut.socket, message: { type: "session.close" } });
        this.#stop(reason("offline", "the session is closed"));
        return this.#forget();
      case "hint":
        this.#link.hint(this.now);
        return this.#wake();
      case "wake":
        return this.#wake();
      case "state":
        this.#abilities = input.datagrams ? { state: 1, datagrams: 1 } : { state: 1 };
        if (this.#link.phase === "open" || this.#link.phase === "connecting") this.#move();
        return;
      case "token":
        return this.#renewed(input.token);
      case "signed_out":
        return this.#stop(input.refusal);
      case "connected":
        return input.socket === this.#link.socket ? this.#open() : undefined;
      case "reached":
        return this.#link.lookout.reached(this.now, input.url);
      case "heard":
        return input.socket === this.#link.socket ? this.#hear(input.message) : undefined;
      case "too_large":
        return this.#tooLarge(input.id);
      case "fault":
        throw input.error;
      case "closed":
        return input.socket === this.#link.socket ? this.#closed(input.code, input.reason) : undefined;
      case "request":
        return this.#request(input.call, input.message);
      case "cancel":
        return this.#cancel(input.call);
      case "send":
        if (this.#refusesCalls(input.call)) return;
        if (!this.#seats.has(input.seat)) return this.settle(input.call, reason("match.closed", "the match is over"));
        return this.#seats.get(input.seat)?.send(input, input.call);
      case "latest":
        return this.#seats.get(input.seat)?.latest(input.name, input.data);
      case "leave": {
        const seat = this.#seats.get(input.seat);
        if (!seat) return this.settle(input.call);
        seat.leave(input.call, input.detach);
        if (this.#link.phase === "stopped") seat.stop();
      }
    }
  }

  // The connection.

  #wake(): void {
    const duty = this.#link.wake(this.now, this.#seats.size > 0);
    if (duty === "connect") this.#effects.push({ do: "connect", socket: this.#link.connecting(this.now), url: this.#link.places.current });
    else if (duty === "ping") this.#say({ type: "session.ping" });
    else if (duty === "move") return this.#move();
    else if (duty === "dead") {
      // Nobody answers there: another node is more likely to.
      if (this.#link.phase === "open") this.#link.places.next();
      this.#lose();
    }
    if (this.#link.phase !== "open") return;
    if (this.now >= this.#openAgainAt) return this.#lose();
    for (const seat of Array.from(this.#seats.values())) seat.wake();
    for (const waiting of this.#calls) {
      if (this.now < waiting.dueAt) continue;
      if (waiting.isPaused) waiting.dueAt = NEVER;
      // After a sleep the answer may be among what is still to be read.
      else if (this.now > waiting.dueAt + SLEPT_MS) waiting.dueAt = this.now + SLEPT_MS;
      else this.#refuse(waiting, reason("timeout", "the server did not answer"));
    }
  }

  /** Drops the current connection and reconnects at once. */
  #move(): void {
    this.#lose();
    this.#link.retry(this.now);
    this.#wake();
  }

  #open(): void {
    this.#hasOverlapped = false;
    this.ask(this.#openMessage(this.#link.places.current), this.#hearOpened);
  }

  #openMessage(via: string): Message {
    const matches = Object.fromEntries(Array.from(this.#seats.values()).map((seat) => [seat.match, seat.seq]));
    const awaited = this.#unconfirmed.size ? { unconfirmed: Object.fromEntries(this.#unconfirmed) } : {};
    const resume = this.opened && {
      token: this.opened.resume_token,
      matches,
      channels: Object.fromEntries(this.#channels),
      last: 1,
      ...awaited,
    };
    const fields = { ...this.#abilities, ...(this.#token ? { token: this.#token } : {}), ...(resume ? { resume } : {}) };
    return { type: "session.open", ...fields, ...(this.#link.places.learns ? { via } : {}) };
  }

  readonly #hearOpened = (answer: Message): void => {
    if (answer.type === "error") this.#notOpened(answer as Message & Reason);
    else this.#begin(answer as Message & Answers["session.opened"]);
  };

  #notOpened({ code, message, details }: Reason): void {
    // A ban or the game's gate refuses the player, on every node.
    if (code === "forbidden") return this.#stop({ code, message, details });
    if (code !== "unauthenticated") {
      const { places } = this.#link;
      const here = places.current;
      // Another node may be ready at once; a rate counts on all of them.
      this.#lose(code === "rate_limited" ? Number(details.retry_ms ?? 0) : 0);
      if (code !== "draining") return;
      places.leave((details.nodes as string[] | undefined) ?? [], here);
      return this.#link.drained();
    }
    if (this.now < this.#renewedAt + RENEWED_MS) return this.#stop({ code, message, details });
    this.#effects.push({ do: "close", socket: this.#link.socket }, { do: "renew" });
    this.#asked.clear();
    this.#link.renewing(this.now);
  }

  #renewed(token: string | null): void {
    if (token) this.#token = token;
    if (this.#link.phase !== "renewing") return;
    if (!token) return this.#link.lost(this.now);
    this.#renewedAt = this.now;
    this.#link.retry(this.now);
    this.#wake();
  }

  #begin(opened: Answers["session.opened"]): void {
    this.opened = opened;
    this.frameMax = opened.frame_max ?? this.frameMax;
    this.#openAgainAt = NEVER;
    this.#link.opened(this.now, opened.heartbeat_ms, opened.nodes);
    this.#show("online");
    const found = new Map<string, { seat: number } | GoneMatch>([...opened.gone, ...opened.matches].map((match) => [match.match, match]));
    for (const seat of Array.from(this.#seats.values())) seat.resume(found.get(seat.match) as GoneMatch | undefined);
    if (this.#status !== undefined) this.#say({ type: "presence.set", status: this.#status });
    if (this.#watched.size) this.#watchAgain();
    for (const ticket of this.#tickets) this.#lookFor(ticket);
  }

  #closed(code: number, why: string): void {
    // The node closes this socket when the other one has the seats, which may be heard first.
    if (this.#switch()) return;
    if (code === 1008 && why === "replaced") return this.#replaced();
    if (code === 1008 && why === "signed_out") {
      return this.#stop(reason("unauthenticated", "the player signed out", { reason: "signed_out" }));
    }
    // An open session has been told why.
    if (code === 1001 && why === "going_away" && this.#link.phase !== "open") this.#link.drained();
    if (code === 1009) this.#dropLargest();
    this.#lose();
  }

  /** Closes the connection and schedules a reconnect. Unanswered requests are then resent, unless that could apply them twice. */
  #lose(atLeastMs = 0): void {
    this.#dropShortcut();
    this.#effects.push({ do: "close", socket: this.#link.socket });
    this.#link.lost(this.now, atLeastMs);
    this.#asked.clear();
    this.#openAgainAt = NEVER;
    for (const seat of this.#seats.values()) seat.away();
    for (const waiting of this.#calls) {
      const wasSent = waiting.dueAt !== NEVER;
      waiting.dueAt = NEVER;
      if (!waiting.call || (wasSent && ONCE.test(waiting.message.type) && !isKeyed(waiting.message)))
        this.#refuse(waiting, reason("connection_lost", "the connection ended before the answer"));
    }
    this.#show("retrying");
    if (this.#link.isParked) for (const seat of this.#seats.values()) seat.park();
  }

  /** Discards all state kept for resuming, because the session is closed and the server has released everything that belonged to it. */
  #forget(): void {
    this.opened = null;
    this.#status = undefined;
    for (const seat of this.#seats.values()) seat.left();
    for (const kept of [this.#channels, this.#watched, this.#tickets, this.#unconfirmed]) kept.clear();
  }

  #replaced(): void {
    this.#stop(reason("forbidden", "a newer connection has the session", { reason: "replaced" }));
  }

  #stop(why: Reason): void {
    this.#dropShortcut();
    this.#effects.push({ do: "close", socket: this.#link.socket });
    this.#link.stop();
    this.#asked.clear();
    this.#openAgainAt = NEVER;
    for (const seat of this.#seats.values()) seat.stop();
    for (const waiting of this.#calls) this.#refuse(waiting, why);
    this.#show("offline", why);
  }

  #show(state: LinkState, why?: Reason): void {
    if (state === this.#state) return;
    this.#state = state;
    this.#effects.push({ do: "link", state, ...(why ? { why } : {}) });
  }

  #say(message: Message): void {
    this.ask(message, () => {});
  }

  // The move to the owner of the session's matches: see `shortcut.ts`.

  #offerShortcut(nodes: string[]): void {
    const { places, phase } = this.#link;
    const [url] = places.reachable(nodes);
    if (!url || url === places.current || this.#shortcut || phase !== "open") return;
    const socket = this.#link.number();
    this.#shortcut = { socket, url, dueAt: this.now + REACH_MS };
    this.#effects.push({ do: "branch", socket, url });
  }

  /**
   * Advances the move to the node that owns the session's matches. Sends `session.open` on the second socket once no request is in flight,
   * since its answer could be lost. Gives up at the deadline.
   */
  #advanceShortcut(): void {
    const shortcut = this.#shortcut;
    if (!shortcut) return;
    if (this.now >= shortcut.dueAt) return this.#dropShortcut();
    const isBusy =
      Array.from(this.#calls).some(({ dueAt }) => dueAt !== NEVER) || Array.from(this.#seats.values()).some((seat) => seat.isLeaving);
    if (!shortcut.isOpen || shortcut.id || isBusy) return;
    shortcut.id = ++this.#lastId;
    shortcut.dueAt = this.now + OPEN_MS;
    this.#effects.push({ do: "say", socket: shortcut.socket, message: { ...this.#openMessage(shortcut.url), id: shortcut.id } });
  }

  /** Makes the second socket the session's current one, if `session.open` was sent on it. Returns whether it did. */
  #switch(): boolean {
    if (!this.#shortcut?.id) return false;
    const { socket, url, id, dueAt } = this.#shortcut;
    this.#shortcut = null;
    this.#effects.push({ do: "switch", socket });
    this.#link.adopt(this.now, socket, url);
    this.#asked.clear();
    this.#asked.set(id, { message: { type: "session.open" }, sentAt: dueAt - OPEN_MS, hear: this.#hearOpened });
    this.#openAgainAt = NEVER;
    for (const seat of this.#seats.values()) seat.away();
    this.#hasOverlapped = true;
    // The application is not told of a break, only that the session is online on another node.
    this.#state = null;
    return true;
  }

  #dropShortcut(): void {
    if (this.#shortcut) this.#effects.push({ do: "close", socket: this.#shortcut.socket });
    this.#shortcut = null;
  }

  // What the application asks for.

  #refusesCalls(call: number): boolean {
    if (this.#link.phase !== "stopped") return false;
    this.#effects.push({ do: "refuse", call, refusal: reason("offline", "the session is closed: sign in, or connect again") });
    return true;
  }

  #request(call: number, message: Message): void {
    if (this.#refusesCalls(call)) return;
    // A join that was aborted and is asked for again takes over the request that is under way, so the match sees one join.
    const isSame = (other: Call) => !other.call && JOINS.has(message.type) && JSON.stringify(other.message) === JSON.stringify(message);
    const aborted = Array.from(this.#calls).find(isSame);
    if (aborted) aborted.call = call;
    else this.#calls.add({ call, message, dueAt: NEVER, pauses: 0 });
  }

  #cancel(call: number): void {
    for (const waiting of this.#calls) {
      if (waiting.call !== call) continue;
      waiting.call = 0;
      if (waiting.dueAt === NEVER || waiting.isPaused) this.#calls.delete(waiting);
      else if (JOINS.has(waiting.message.type)) this.#say({ type: "match.abort", request: waiting.id });
    }
  }

  /**
   * Sends the queued leaves and requests. A leave and a join that may concern the same match are never in flight together. A player has
   * only one seat in a match, so the leave would take the seat from the join.
   */
  #sendWaiting(): void {
    if (this.#link.phase !== "open") return;
    const leaving: Seat[] = [];
    for (const seat of this.#seats.values()) {
      if (!seat.isLeaving) continue;
      leaving.push(seat);
      if (!Array.from(this.#calls).some(({ message, dueAt }) => dueAt !== NEVER && mayJoin(message, seat))) seat.sendLeave();
    }
    for (const waiting of this.#calls) {
      if (waiting.dueAt === NEVER && !leaving.some((seat) => mayJoin(waiting.message, seat))) this.#sendCall(waiting);
    }
  }

  #sendCall(waiting: Call): void {
    const { message, wasSent } = waiting;
    waiting.id = this.#lastId + 1;
    waiting.dueAt = this.now + ANSWER_MS;
    waiting.wasSent = true;
    waiting.isPaused = false;
    if (wasSent) delete message.fresh;
    this.ask(message, (answer) => {
      if (answer.type === "error" && isKeyed(message)) return this.#callFailed(waiting, answer as Message & Reason, wasSent);
      // The join was asked for again after its abort.
      if (answer.code === "aborted" && waiting.call) {
        waiting.dueAt = NEVER;
        return;
      }
      // The player waits already: an answer was lost, or the page was loaded again.
      const ticket = answer.code === "queue.already_waiting" && answer.details.ticket;
      if (ticket) answer = { type: "queue.joined", ticket };
      if (answer.type === "error") return this.#refuse(waiting, answer as Message & Reason);
      if (answer.type === "match.joined") this.#joined(waiting, answer as Message & Joined);
      else {
        this.#follow(message, answer);
        if (waiting.call) this.#effects.push({ do: "answer", call: waiting.call, answer });
      }
      this.#calls.delete(waiting);
    });
  }

  /**
   * Handles an error answer to a function call that has an idempotency key: retries it, or rejects it. Only `function.*` errors prove that
   * no earlier attempt was applied.
   */
  #callFailed(waiting: Call, why: Reason, isRepeat?: boolean): void {
    const { code, message, details } = why;
    // A key that the application has chosen may have been sent before.
    const isOnly = !isRepeat && (waiting.message.fresh || !isTemporary(why));
    if (code.startsWith("function.") || (isOnly && code !== "unavailable")) return this.#refuse(waiting, why);
    if (!isTemporary(why)) return this.#refuse(waiting, reason("connection_lost", message));
    if (!waiting.call || waiting.pauses >= PAUSES_MAX) return this.#refuse(waiting, reason("timeout", message));
    waiting.isPaused = true;
    waiting.dueAt = this.now + Math.max(Math.min(PAUSE_MS * 2 ** waiting.pauses++, PAUSE_MAX_MS), Number(details.retry_ms ?? 0));
  }

  #refuse(waiting: Call, refusal: Reason): void {
    // With the key the application can ask again without paying twice.
    if (isKeyed(waiting.message)) refusal = { ...refusal, details: { ...refusal.details, key: waiting.message.key } };
    this.#calls.delete(waiting);
    if (waiting.call) this.settle(waiting.call, refusal);
    waiting.call = 0;
  }

  #joined({ call, message }: Call, joined: Message & Joined): void {
    let seat = Array.from(this.#seats.values()).find((seat) => seat.match === joined.match);
    if (seat) {
      if (call) seat.hold();
      seat.joined(joined);
    } else {
      this.#lastSeat += 1;
      seat = new Seat(this, this.#lastSeat, joined, {
        role: message.role,
        ctx: message.ctx,
        ...(message.password && { password: message.password }),
      });
      this.#seats.set(seat.key, seat);
      // Nobody waits for the join any more. A lasting seat that the player had before it stays theirs.
      if (!call) seat.leave(0, joined.rejoined && joined.lasting);
    }
    // The application gets the match before anything that happens in it.
    if (call) this.#effects.push({ do: "answer", call, answer: joined, seat: seat.key });
  }

  /** Records the subscriptions, status and tickets from a successful request, so that the session can restore them after a reconnect. */
  #follow(asked: Message, answer: Message): void {
    switch (asked.type) {
      case "channel.join":
        this.#channels.set(answer.channel, Math.min(asked.since ?? answer.last, answer.last));
        return;
      case "channel.leave":
        this.#channels.delete(answer.channel);
        return;
      case "presence.set":
        this.#status = asked.status ?? undefined;
        return;
      case "presence.watch":
      case "presence.unwatch": {
        const players = answer.players as PlayerPresence[];
        if (asked.type === "presence.unwatch") this.#watched.clear();
        for (const player of players) this.#watched.set(player.player, player);
        return;
      }
      case "queue.join":
        this.#tickets.add(answer.ticket);
        return;
      case "queue.leave":
        this.#tickets.delete(answer.ticket);
    }
  }

  // What the server says.

  #hear(message: Message): void {
    this.#link.heard(this.now);
    const { id } = message;
    if (id !== undefined && id !== null) return this.#answered(id, message);
    switch (message.type) {
      case "session.going_away":
        if (message.reason === "direct") return this.#offerShortcut(message.nodes ?? []);
        this.#link.places.leave(message.nodes ?? []);
        if (message.reason === "draining" || message.reason === "shutdown") this.#link.drained();
        return this.#lose();
      case "session.replaced":
        return this.#replaced();
      case "channel.joined": {
        // The answer to what `resume` named: missed lines follow.
        if (this.#hasOverlapped) break;
        const heard = this.#channels.get(message.channel) ?? message.last;
        this.#channels.set(message.channel, Math.min(heard, message.last));
        break;
      }
      case "channel.message":
        // Lines between two players come without a join.
        if (message.message <= (this.#channels.get(message.channel) ?? 0)) return;
        this.#channels.set(message.channel, message.message);
        break;
      case "channel.left":
      case "error":
        // An operator has ended the session.
        if (message.details?.banned || message.details?.disconnected) return this.#stop(message as Message & Reason);
        this.#channels.delete(message.channel ?? message.details?.channel);
        break;
      case "match.ended":
        if (message.receipt != null) this.#unconfirmed.set(message.match, message.receipt);
        break;
      case "match.settled":
        // Two connections that overlap may both bring it.
        if (this.#unconfirmed.delete(message.match)) this.report(message);
        return;
      case "presence.changed":
        this.#watched.set(message.player, message as Message & PlayerPresence);
        break;
      case "queue.matched":
      case "queue.expired":
        this.#tickets.delete(message.ticket);
    }
    if (message.type.startsWith("match.")) {
      // An end whose commits are refused or unconfirmed.
      if (message.commits) this.report(message);
      for (const seat of this.#seats.values()) if (seat.match === message.match) seat.hear(message);
      return;
    }
    this.report(message);
  }

  #answered(id: number, answer: Message): void {
    const asked = this.#asked.get(id);
    this.#asked.delete(id);
    if (!asked) return;
    if (answer.type === "session.opened") this.clock.opened(this.now);
    if (TIMED.test(answer.type) && typeof answer.now === "number") this.clock.heard(this.now, asked.sentAt, answer.now);
    asked.hear(answer);
  }

  #watchAgain(): void {
    this.ask({ type: "presence.watch", players: Array.from(this.#watched.keys()) }, (answer) => {
      for (const player of (answer.players ?? []) as PlayerPresence[]) {
        const before = this.#watched.get(player.player);
        if (before?.online === player.online && before.status === player.status) continue;
        this.#watched.set(player.player, player);
        this.report({ type: "presence.changed", ...player });
      }
    });
  }

  /** Checks whether a matchmaking ticket expired while the client was disconnected, and reports it if so. */
  #lookFor(ticket: string): void {
    this.ask({ type: "queue.status", ticket }, (answer) => {
      if (answer.state !== "expired" && answer.code !== "queue.unknown") return;
      if (this.#tickets.delete(ticket)) this.report({ type: "queue.expired", ticket });
    });
  }

  /**
   * The server closed the connection because of a frame's size, and would do so again: a proxy does not say its limit. The largest
   * request is refused, and so are later ones of its size.
   */
  #dropLargest(): void {
    const sizes = Array.from(this.#asked).map(([id, { message }]) => ({ id, size: payloadBytes(message) }));
    const [largest] = sizes.sort((a, b) => b.size - a.size);
    if (!largest || this.#link.phase !== "open") return;
    this.frameMax = Math.max(largest.size, FRAME_MIN);
    this.#tooLarge(largest.id);
  }

  #tooLarge(id: number): void {
    const max = this.frameMax;
    this.#answered(id, { type: "error", ...reason("too_large", `the server takes no frame above ${max} bytes`, { max }) });
  }
}

/** Returns whether the request is a function call with an idempotency key, and so is safe to resend. */
function isKeyed({ type, key }: Message): boolean {
  return type === "function.call" && key != null;
}

/** Returns whether the request is a join that could return this seat. Only a join by a different match's id is certain not to. */
function mayJoin({ type, match }: Message, seat: Seat): boolean {
  return JOINS.has(type) && (!/^[0-7][0-9a-hjkmnp-tv-z]{25}$/.test(match) || match === seat.match);
}
