// The player's session over all of its connections: one machine without a clock, sockets or timers of its own. `step` takes the time
// and what happened, and returns what is to be done, in order; `nextWake` says when `wake` is due if nothing else happens first.

import type { Message } from "./frames.js";
import { Link } from "./link.js";
import type { Places } from "./places.js";
import type { Answers, GoneMatch, PlayerPresence } from "./protocol.js";
import { type Reason, reason } from "./refusal.js";
import { type Joined, type MatchEvent, Seat, type SeatHost } from "./seat.js";

/** `offline`: the session does not try to come back by itself. */
export type LinkState = "online" | "retrying" | "offline";

export type Input =
  | { type: "start" | "stop" | "hint" | "wake" }
  /** A new access token, or none when no node could be asked for it. */
  | { type: "token"; token: string | null }
  /** The account is not valid any more. */
  | { type: "signed_out"; refusal: Reason }
  | { type: "connected"; socket: number }
  /** A socket to one of `probes` has opened. */
  | { type: "reached"; url: string }
  | { type: "heard"; socket: number; message: Message }
  | { type: "closed"; socket: number; code: number; reason: string }
  | { type: "request"; call: number; message: Message }
  | { type: "cancel"; call: number }
  | { type: "send"; seat: number; call: number; data: unknown }
  | { type: "latest"; seat: number; name: string; data: unknown }
  | { type: "leave"; seat: number; call: number };

export type Effect =
  | { do: "connect"; socket: number; url: string }
  | { do: "say"; socket: number; message: Message }
  | { do: "close"; socket: number }
  | { do: "renew" }
  | { do: "answer"; call: number; answer: Message | null; seat?: number }
  | { do: "refuse"; call: number; refusal: Reason }
  | { do: "link"; state: LinkState; why?: Reason }
  | { do: "match"; seat: number; event: MatchEvent }
  | { do: "push"; message: Message };

interface Call {
  message: Message;
  dueAt: number;
}

const NEVER = Number.POSITIVE_INFINITY;
const ANSWER_MS = 40_000;
const SLEPT_MS = 5000;
const OPEN_AGAIN_MS = 1000;
// A token that is refused so soon after it was made will be refused again.
const RENEWED_MS = 60_000;
// Twice is not the same as once for these, so the application decides what to do when the answer was lost.
const ONCE = new Set(["match.create", "channel.send", "storage.put", "storage.delete", "party.leave", "party.kick"]);

export class Session implements SeatHost {
  now = 0;
  /** What the server said when the session was opened last. */
  opened: Answers["session.opened"] | null = null;
  readonly #link: Link;
  #token: string | null = null;
  #renewedAt = Number.NEGATIVE_INFINITY;
  #state: LinkState = "offline";
  #effects: Effect[] = [];
  #lastId = 0;
  /** What hears the answers on this connection. */
  #asked = new Map<number, (answer: Message) => void>();
  /** What the application asked for and has no answer to. `dueAt` is never for what was not sent. */
  #calls = new Map<number, Call>();
  #seats = new Map<number, Seat>();
  #lastSeat = 0;
  /** The last line that was heard of each channel. */
  #channels = new Map<string, number>();
  #watched = new Map<string, PlayerPresence>();
  #status: string | undefined;
  #tickets = new Set<string>();
  #openAgainAt = NEVER;

  constructor(places: Places, seed: number) {
    this.#link = new Link(places, seed);
  }

  step(now: number, input: Input): Effect[] {
    this.now = now;
    this.#effects = [];
    this.#take(input);
    return this.#effects;
  }

  nextWake(): number {
    const seats = [...this.#seats.values()].map((seat) => seat.nextWake);
    const calls = [...this.#calls.values()].map((call) => call.dueAt);
    return Math.min(this.#link.nextWake(seats.length > 0), this.#openAgainAt, ...seats, ...calls);
  }

  /** The URLs to which sockets are wanted beside the session's, while that one is silent. It changes only in `step`. */
  get probes(): readonly string[] {
    return this.#link.lookout.probes;
  }

  // What a seat asks for.

  ask(message: Message, then: (answer: Message) => void): void {
    this.#lastId += 1;
    this.#asked.set(this.#lastId, then);
    this.#link.asked(this.now);
    this.#effects.push({ do: "say", socket: this.#link.socket, message: { ...message, id: this.#lastId } });
  }

  settle(call: number, refusal?: Reason): void {
    this.#effects.push(refusal ? { do: "refuse", call, refusal } : { do: "answer", call, answer: null });
  }

  tell(seat: Seat, event: MatchEvent): void {
    this.#effects.push({ do: "match", seat: seat.key, event });
  }

  forget(seat: Seat): void {
    this.#seats.delete(seat.key);
  }

  openAgain(): void {
    this.#openAgainAt = this.now + OPEN_AGAIN_MS;
  }

  #take(input: Input): void {
    switch (input.type) {
      case "start":
        this.#link.start(this.now);
        if (this.#state === "offline") this.#show("retrying");
        return this.#wake();
      case "stop":
        if (this.#link.phase === "open") this.#say({ type: "session.close" });
        this.#stop(reason("offline", "the session is closed"));
        return this.#forget();
      case "hint":
        this.#link.hint(this.now);
        return this.#wake();
      case "wake":
        return this.#wake();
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
      case "closed":
        return input.socket === this.#link.socket ? this.#closed(input.code, input.reason) : undefined;
      case "request":
        return this.#request(input.call, input.message);
      case "cancel":
        this.#calls.delete(input.call);
        return;
      case "send":
        if (this.#refusesCalls(input.call)) return;
        if (!this.#seats.has(input.seat)) return this.settle(input.call, reason("match.closed", "the match is over"));
        return this.#seats.get(input.seat)?.send(input.data, input.call);
      case "latest":
        return this.#seats.get(input.seat)?.latest(input.name, input.data);
      case "leave":
        if (this.#link.phase === "stopped") this.#seats.delete(input.seat);
        return this.#seats.has(input.seat) ? this.#seats.get(input.seat)?.leave(input.call) : this.settle(input.call);
    }
  }

  // The connection.

  #wake(): void {
    const duty = this.#link.wake(this.now, this.#seats.size > 0);
    if (duty === "connect") this.#effects.push({ do: "connect", socket: this.#link.connecting(this.now), url: this.#link.places.current });
    else if (duty === "ping") this.#say({ type: "session.ping" });
    else if (duty === "move") {
      this.#lose();
      this.#link.retry(this.now);
      return this.#wake();
    } else if (duty === "dead") {
      // Nobody answers there: another node is more likely to.
      if (this.#link.phase === "open") this.#link.places.next();
      this.#lose();
    }
    if (this.#link.phase !== "open") return;
    if (this.now >= this.#openAgainAt) return this.#lose();
    for (const seat of [...this.#seats.values()]) seat.wake();
    for (const [call, waiting] of [...this.#calls]) {
      if (this.now < waiting.dueAt) continue;
      // After a sleep the answer may be among what is still to be read.
      if (this.now > waiting.dueAt + SLEPT_MS) waiting.dueAt = this.now + SLEPT_MS;
      else this.#refuse(call, reason("timeout", "the server did not answer"));
    }
  }

  #open(): void {
    const matches = Object.fromEntries([...this.#seats.values()].map((seat) => [seat.match, seat.seq]));
    const resume = this.opened && { token: this.opened.resume_token, matches, channels: Object.fromEntries(this.#channels) };
    this.ask({ type: "session.open", ...(this.#token ? { token: this.#token } : {}), ...(resume ? { resume } : {}) }, (answer) => {
      if (answer.type === "error") this.#notOpened(answer as Message & Reason);
      else this.#begin(answer as Message & Answers["session.opened"]);
    });
  }

  #notOpened({ code, message, details }: Reason): void {
    if (code !== "unauthenticated") {
      // Another node may be ready at once; a rate counts on all of them.
      this.#lose(code === "rate_limited" ? Number(details.retry_ms ?? 0) : 0);
      if (code === "draining") this.#link.places.leave((details.nodes as string[] | undefined) ?? []);
      return;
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
    this.#openAgainAt = NEVER;
    this.#link.opened(this.now, opened.heartbeat_ms, opened.nodes);
    this.#show("online");
    const found = new Map<string, { seat: number } | GoneMatch>([...opened.gone, ...opened.matches].map((match) => [match.match, match]));
    for (const seat of [...this.#seats.values()]) seat.resume(found.get(seat.match) as GoneMatch | undefined);
    if (this.#status !== undefined) this.#say({ type: "presence.set", status: this.#status });
    if (this.#watched.size) this.#watchAgain();
    for (const ticket of this.#tickets) this.#lookFor(ticket);
    for (const [call, waiting] of this.#calls) this.#sendCall(call, waiting);
  }

  #closed(code: number, why: string): void {
    if (code === 1008 && why === "replaced") return this.#replaced();
    if (code === 1008 && why === "signed_out") {
      return this.#stop(reason("unauthenticated", "the player signed out", { reason: "signed_out" }));
    }
    if (code === 1009) this.#dropLargest();
    this.#lose();
  }

  /** The connection is over. What waits for an answer is asked again on the next one, unless it could then happen twice. */
  #lose(atLeastMs = 0): void {
    this.#effects.push({ do: "close", socket: this.#link.socket });
    this.#link.lost(this.now, atLeastMs);
    this.#asked.clear();
    this.#openAgainAt = NEVER;
    for (const seat of this.#seats.values()) seat.away();
    for (const [call, waiting] of [...this.#calls]) {
      const wasSent = waiting.dueAt !== NEVER;
      waiting.dueAt = NEVER;
      if (wasSent && ONCE.has(waiting.message.type))
        this.#refuse(call, reason("connection_lost", "the connection ended before the answer"));
    }
    this.#show("retrying");
  }

  /** The server gave up all that belonged to the session, so there is nothing to come back to. */
  #forget(): void {
    this.opened = null;
    this.#status = undefined;
    for (const kept of [this.#seats, this.#channels, this.#watched, this.#tickets]) kept.clear();
  }

  #replaced(): void {
    this.#stop(reason("forbidden", "a newer connection has the session", { reason: "replaced" }));
  }

  #stop(why: Reason): void {
    this.#effects.push({ do: "close", socket: this.#link.socket });
    this.#link.stop();
    this.#asked.clear();
    this.#openAgainAt = NEVER;
    for (const seat of this.#seats.values()) seat.stop();
    for (const call of [...this.#calls.keys()]) this.#refuse(call, why);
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

  // What the application asks for.

  #refusesCalls(call: number): boolean {
    if (this.#link.phase !== "stopped") return false;
    this.#effects.push({ do: "refuse", call, refusal: reason("offline", "there is no session: sign in, or connect again") });
    return true;
  }

  #request(call: number, message: Message): void {
    if (this.#refusesCalls(call)) return;
    const waiting = { message, dueAt: NEVER };
    this.#calls.set(call, waiting);
    if (this.#link.phase === "open") this.#sendCall(call, waiting);
  }

  #sendCall(call: number, waiting: Call): void {
    waiting.dueAt = this.now + ANSWER_MS;
    this.ask(waiting.message, (answer) => {
      const isWanted = this.#calls.delete(call);
      // The player waits already: an answer was lost, or the page was loaded again.
      const ticket = answer.code === "queue.already_waiting" && answer.details.ticket;
      if (ticket) answer = { type: "queue.joined", ticket };
      if (answer.type === "error") {
        if (isWanted) this.#effects.push({ do: "refuse", call, refusal: answer as Message & Reason });
      } else if (answer.type === "match.joined") this.#joined(call, isWanted, waiting.message, answer as Message & Joined);
      else {
        this.#follow(waiting.message, answer);
        if (isWanted) this.#effects.push({ do: "answer", call, answer });
      }
    });
  }

  #refuse(call: number, refusal: Reason): void {
    this.#calls.delete(call);
    this.#effects.push({ do: "refuse", call, refusal });
  }

  #joined(call: number, isWanted: boolean, asked: Message, joined: Message & Joined): void {
    let seat = [...this.#seats.values()].find((seat) => seat.match === joined.match);
    if (!isWanted) {
      if (!seat) this.#say({ type: "match.leave", match: joined.match });
      return;
    }
    const isNew = !seat;
    if (!seat) {
      this.#lastSeat += 1;
      seat = new Seat(this, this.#lastSeat, joined, { role: asked.role, ctx: asked.ctx });
      this.#seats.set(seat.key, seat);
    }
    // The application gets the match before anything that happens in it.
    this.#effects.push({ do: "answer", call, answer: joined, seat: seat.key });
    if (!isNew) seat.joined(joined);
  }

  /** Notes what the session has to ask for again on its next connection. */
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
    if (id !== undefined && id !== null) {
      const then = this.#asked.get(id);
      this.#asked.delete(id);
      return then?.(message);
    }
    switch (message.type) {
      case "session.going_away":
        this.#link.places.leave(message.nodes ?? []);
        return this.#lose();
      case "session.replaced":
        return this.#replaced();
      case "channel.joined": {
        // The answer to what `resume` named: missed lines follow.
        const heard = this.#channels.get(message.channel) ?? message.last;
        this.#channels.set(message.channel, Math.min(heard, message.last));
        break;
      }
      case "channel.message":
        // Lines between two players come without a join.
        if (message.message <= (this.#channels.get(message.channel) ?? 0)) return;
        this.#channels.set(message.channel, message.message);
        break;
      case "error":
        if (message.details?.channel) this.#channels.delete(message.details.channel);
        break;
      case "presence.changed":
        this.#watched.set(message.player, message as Message & PlayerPresence);
        break;
      case "queue.matched":
      case "queue.expired":
        this.#tickets.delete(message.ticket);
    }
    if (message.type.startsWith("match.")) {
      for (const seat of [...this.#seats.values()]) if (seat.match === message.match) seat.hear(message);
      return;
    }
    this.#effects.push({ do: "push", message });
  }

  #watchAgain(): void {
    this.ask({ type: "presence.watch", players: [...this.#watched.keys()] }, (answer) => {
      for (const player of (answer.players ?? []) as PlayerPresence[]) {
        const before = this.#watched.get(player.player);
        if (before?.online === player.online && before.status === player.status) continue;
        this.#watched.set(player.player, player);
        this.#effects.push({ do: "push", message: { type: "presence.changed", ...player } });
      }
    });
  }

  /** A ticket may have expired while nobody could hear it. */
  #lookFor(ticket: string): void {
    this.ask({ type: "queue.status", ticket }, (answer) => {
      if (answer.state !== "expired" && answer.code !== "queue.unknown") return;
      if (this.#tickets.delete(ticket)) this.#effects.push({ do: "push", message: { type: "queue.expired", ticket } });
    });
  }

  /** The server closed the connection because of a frame's size, and would do so again. */
  #dropLargest(): void {
    const calls = [...this.#calls].filter(([, { dueAt }]) => dueAt !== NEVER);
    const largest = [
      ...calls.map(([call, { message }]) => ({ size: JSON.stringify(message).length, drop: (why: Reason) => this.#refuse(call, why) })),
      ...[...this.#seats.values()].flatMap((seat) => seat.largest() ?? []),
    ].sort((a, b) => b.size - a.size)[0];
    largest?.drop(reason("too_large", "the frame was larger than the server takes"));
  }
}
