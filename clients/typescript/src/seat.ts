// Tracks one seat in a match across reconnects: which outputs were received, which inputs are not applied yet, and how to rejoin. Does no
// I/O. Outputs without a key are delivered once and in order, or else a reset is reported. Each input is applied once.

import { type Codec, type Message, readPayload } from "./frames.js";
import type { SeatInput } from "./port.js";
import type { Answers, GoneMatch, PlayerInfo, Pushes, ResumedMatch } from "./protocol.js";
import { isTemporary, type Reason, reason } from "./refusal.js";

export type Joined = Answers["match.joined"];
/** Why a match is over for this client. */
export type Over = "ended" | "failed" | "lost" | "kicked" | "replaced" | "refused" | "left";

export type MatchEvent =
  | { is: "seated"; joined: Joined }
  | { is: "data"; data: unknown; seq: number; at: number }
  | { is: "value"; key: string; value: unknown; isRemoved: boolean; at?: number }
  | { is: "players"; change: Pushes["match.players"] }
  | { is: "waiting"; why: string | null }
  | { is: "reset"; players?: PlayerInfo[] }
  | { is: "moved"; joined: Joined }
  | { is: "over"; why: Over; result: unknown };

/** The operations that a seat needs from its session. */
export interface SeatHost {
  readonly now: number;
  /** Sends a request on the open connection. `then` is called with the answer, unless the connection ends first. */
  ask(message: Message, then: (answer: Message) => void): void;
  /** Sends an input as a compact binary frame on the open connection. It gets no answer. */
  write(frame: Uint8Array): void;
  /** Resolves the application's call with this number, or rejects it with `refusal`. */
  settle(call: number, refusal?: Reason): void;
  tell(seat: Seat, event: MatchEvent): void;
  /** Passes a message to the application that is not the result of any call. */
  report(message: Message): void;
  /** Removes the seat from the session, which no longer follows its match. */
  forget(seat: Seat): void;
  /** Asks the session to reopen shortly, because the destination of the player's transfer is not known yet. */
  openAgain(): void;
}

interface Input extends SeatInput {
  n: number;
  call: number;
  wasSent: boolean;
}

interface Latest {
  data: unknown;
  isSent: boolean;
}

// So many inputs are under way at once. The server keeps 64 KiB of them for each seat, and takes 300 a second.
const WINDOW = 128;
const OPEN_MAX = 1000;
// Nothing that the server asks for again takes this long, so an input without an answer was lost on the way.
const RESEND_MS = 10_000;
const RETRY_MS = 1000;
// The server answers a join after 30 s at the latest.
const JOIN_MS = 40_000;
// A detach waits so long at most for the inputs before it.
const DRAIN_MS = 5000;
const NEVER = Number.POSITIVE_INFINITY;

export class Seat {
  match: string;
  /** The highest `seq` received among the outputs that have no key. */
  seq: number;
  #seat: number;
  #codec: Codec;
  /** The seat's status. `away` means that the connection is lost, or that a rejoin is in progress. */
  #status: "seated" | "away" | "over" = "seated";
  /** The seat's reference count: how many of the application's joins hold it and have not left. */
  #holders = 1;
  /** The number of the pending call that leaves the seat: 0 if the application does not await it, and `null` if there is none. */
  #leaving: number | null = null;
  /** The earliest time at which `match.leave` or `match.detach` may be sent. `NEVER` while one is in flight. */
  #leaveAt = NEVER;
  /** Whether the leave is a detach, which keeps the seat. */
  #detaches = false;
  /** Whether the detach waits for pending inputs to be acknowledged. The node answers a detach at once, and acknowledges none after it. */
  #drains = false;
  /** Why the match is paused, as the application was told. */
  #waitsFor: string | null = null;
  /** Whether a join answer has just reset the seat, with no push since. A `match.reset` that repeats it is then ignored. */
  #isReset = false;
  #inputs: Input[] = [];
  #last: number;
  /** Inputs up to this number have been sent on the current connection. */
  #sent: number;
  #latest = new Map<string, Latest>();
  /** The `seq` of the latest value of each published key. */
  #values = new Map<string, number>();
  /** The published keys that the server has not resent since the seat was resumed. They may have been removed meanwhile. */
  #unconfirmed = new Set<string>();
  #joinAt = NEVER;
  #heldUntil = 0;
  #resendAt = NEVER;

  /** `how` holds the fields of the original join request that are needed for a rejoin. */
  constructor(
    private readonly host: SeatHost,
    readonly key: number,
    joined: Joined,
    private readonly how: { role?: unknown; ctx?: unknown; password?: unknown },
  ) {
    this.match = joined.match;
    this.seq = joined.seq;
    this.#seat = joined.seat;
    this.#codec = joined.codec;
    this.#last = joined.n;
    this.#sent = joined.n;
  }

  get nextWake(): number {
    const leaveAt = this.#leaveAt > this.host.now ? this.#leaveAt : NEVER;
    return this.#status === "over" ? NEVER : Math.min(this.#joinAt, this.#sendAt, leaveAt);
  }

  get isLeaving(): boolean {
    return this.#leaving !== null;
  }

  get isDetaching(): boolean {
    return this.isLeaving && this.#detaches;
  }

  /** When unacknowledged inputs are next resent. */
  get #sendAt(): number {
    if (this.#status !== "seated" || this.#leaving !== null) return NEVER;
    return this.#heldUntil > 0 ? this.#heldUntil : this.#resendAt;
  }

  /** Sends an input, as soon as there is a connection. */
  send(input: SeatInput, call: number): void {
    if (this.#status === "over") return this.host.settle(call, reason("match.closed", "the match is over"));
    if (this.#inputs.length >= OPEN_MAX) return this.host.settle(call, reason("backlog_full", "too many inputs wait for the match"));
    this.#last += 1;
    const own = input as Input;
    own.n = this.#last;
    own.call = call;
    own.wasSent = false;
    this.#inputs.push(own);
    this.#flush(input);
  }

  /** Sends an input that supersedes the previous one of the same name. */
  latest(name: string, data: unknown): void {
    if (this.#status === "over") return;
    this.#latest.set(name, { data, isSent: false });
    this.#flush();
  }

  /** Adds a holder, because the application has joined the match again. A pending leave resolves without giving up the seat. */
  hold(): void {
    this.#holders += 1;
    if (this.#leaving !== null) this.host.settle(this.#leaving);
    this.#leaving = null;
    // The current values follow every join, and the new holder has heard none of them.
    for (const key of this.#values.keys()) this.#values.set(key, -1);
  }

  /** Removes one holder of the seat. The last one gives the seat up or, with `detach`, only stops following the match. */
  leave(call: number, detach = false): void {
    this.#holders -= 1;
    if (this.#holders !== 0) return this.host.settle(call);
    this.#leaving = call;
    this.#detaches = detach;
    this.#drains = detach && this.#status === "seated" && this.#inputs.length > 0;
    this.#leaveAt = this.#drains ? this.host.now + DRAIN_MS : 0;
  }

  /** Sends the pending leave, if there is one. The session calls this only when no join that could return this seat is in flight. */
  sendLeave(): void {
    if (this.#drains && !this.#inputs.length) this.#leaveAt = 0;
    if (this.#leaving === null || this.#status !== "seated" || this.host.now < this.#leaveAt) return;
    this.#leaveAt = NEVER;
    this.#drains = false;
    this.host.ask({ type: this.#detaches ? "match.detach" : "match.leave", match: this.match }, (answer) => {
      const [call, refusal] = [this.#leaving, answer as Message & Reason];
      if (answer.type !== "error" || answer.code === "match.not_joined") return this.left();
      if (call === null) return;
      if (answer.code === "rate_limited" || (!call && isTemporary(refusal))) {
        this.#leaveAt = this.host.now + Number(refusal.details.retry_ms ?? RETRY_MS);
        return;
      }
      this.#leaving = null;
      if (call) this.#holders += 1;
      this.host.settle(call, refusal);
      this.#flush();
    });
  }

  /** Marks the seat as away, because the connection is lost. */
  away(): void {
    if (this.#status === "seated") this.#status = "away";
    this.#joinAt = NEVER;
  }

  /** Reports the match as `parked`, because the server has stopped. A node that has sent its players away cannot report that itself. */
  park(): void {
    if (this.#waitsFor !== "parked") this.hear({ type: "match.waiting", why: "parked" });
  }

  /** Rejects the pending inputs and completes a pending leave, because the session has stopped reconnecting. */
  stop(): void {
    this.away();
    this.#abandon();
    if (this.#leaving !== null) this.left();
  }

  /** Resumes, rejoins or ends the seat after a reconnect. `found` is the match's entry in `session.opened`, if it has one. */
  resume(found: ResumedMatch | GoneMatch | undefined): void {
    if (found && "seat" in found) {
      // The answer to the join that gave this seat was lost.
      if (found.seat !== this.#seat) {
        this.#abandon();
        return this.#join(this.match);
      }
      this.#codec = found.codec;
      this.#sit(found.seat, found.n);
    } else if (found?.why === "ended" || found?.why === "lost") {
      this.#end(found.why, readPayload(this.#codec, found.result ?? null));
    } else if (this.#leaving !== null) {
      // The seat is given up when its time is over.
      this.left();
    } else if (found?.why === "moving") {
      this.host.openAgain();
    } else {
      // Also after `failed`: only the refusal of a join has the reason.
      this.#join(found?.why === "moved" && found.to ? found.to : this.match);
    }
  }

  /** Handles the answer to a repeated join, whether the application or this seat requested it. */
  joined(joined: Joined): void {
    if (this.#status === "over") return;
    this.#joinAt = NEVER;
    if (joined.match !== this.match) return this.#move(joined);
    const isSameSeat = joined.seat === this.#seat;
    this.#codec = joined.codec;
    this.host.tell(this, { is: "seated", joined });
    this.#isReset = joined.seq > this.seq || !isSameSeat;
    if (this.#isReset) this.#reset(joined.seq);
    // Whether the seat before applied them is not known, and its numbers are void.
    if (!isSameSeat) this.#abandon();
    this.#sit(joined.seat, joined.n);
  }

  wake(): void {
    const now = this.host.now;
    if (now >= this.#joinAt) this.#join(this.match);
    if (now < this.#sendAt) return;
    this.#heldUntil = 0;
    this.#sendFrom(0);
  }

  hear(push: Message): void {
    if (this.#status === "over") return;
    // These pushes of the old match may still arrive during a transfer, and do not end its wait.
    if (push.type !== "match.waiting" && (this.#waitsFor !== "transfer" || !/data|players|ack|frame|resend/.test(push.type))) this.#goOn();
    const isRepeat = this.#isReset && push.type === "match.reset" && push.seq === this.seq;
    this.#isReset = false;
    if (isRepeat) return;
    switch (push.type) {
      case "match.data":
        return this.#hearData(push);
      case "match.players":
        if (this.#isNew(push.seq)) this.host.tell(this, { is: "players", change: push as Message & Pushes["match.players"] });
        return;
      case "match.ack":
        return this.#acknowledge(push.n);
      case "match.frame":
        // A frame of synced state settles only compact inputs. The answer to a request may still say that its input has failed.
        for (let at = 0, input = this.#inputs[0]; input && input.n <= push.n; input = this.#inputs[at]) {
          if (input.compact) this.#take(input);
          else at += 1;
        }
        return;
      case "match.resend":
        return this.#resend(push.n);
      case "match.waiting":
        this.#waitsFor = push.why;
        return this.host.tell(this, { is: "waiting", why: push.why });
      case "match.reset":
        this.#reset(push.seq, push.players);
        return this.#sit(this.#seat, push.n);
      case "match.moved":
        return this.#move({ ...(push as Message & Pushes["match.moved"]), match: push.to });
      case "match.kicked":
        // The match forgot the seat, because it goes on from an older save: it gives out another one.
        if (push.reason === "restored") return this.#join(this.match);
        return this.#end(push.reason === "replaced" ? "replaced" : "kicked", push.reason);
      case "match.ended":
        return this.#end("ended", readPayload(this.#codec, push.result));
      case "match.failed":
        return this.#end("failed", push.reason);
      case "match.lost":
        return this.#end("lost", null);
    }
  }

  #goOn(): void {
    if (this.#waitsFor === null) return;
    this.#waitsFor = null;
    this.host.tell(this, { is: "waiting", why: null });
  }

  #hearData({ key, seq, at, data, removed }: Message): void {
    if (key === undefined || key === null) {
      if (this.#isNew(seq)) this.host.tell(this, { is: "data", data: readPayload(this.#codec, data), seq, at });
      return;
    }
    this.#unconfirmed.delete(key);
    if (seq <= (this.#values.get(key) ?? -1)) return;
    const isRemoved = removed === true;
    if (isRemoved) this.#values.delete(key);
    else this.#values.set(key, seq);
    this.host.tell(this, { is: "value", key, value: isRemoved ? undefined : readPayload(this.#codec, data), isRemoved, at });
  }

  #isNew(seq: number): boolean {
    if (seq <= this.seq) return false;
    this.seq = seq;
    return true;
  }

  #join(match: string): void {
    const isHere = match === this.match;
    this.#status = "away";
    this.#joinAt = this.host.now + JOIN_MS;
    this.host.ask({ type: "match.join", match, ...this.how, ...(isHere ? { since: this.seq } : {}) }, (answer) => {
      if (answer.type !== "error") this.joined(answer as Message & Joined);
      // The player has moved once more since the session named this match.
      else if (!isHere && answer.code === "match.too_many" && answer.details.match) this.#join(answer.details.match);
      else this.#refused(answer as Message & Reason);
    });
  }

  #refused(refusal: Reason): void {
    const { code, details } = refusal;
    if (isTemporary(refusal)) {
      this.#joinAt = this.host.now + Number(details.retry_ms ?? RETRY_MS);
    } else if (code === "match.closed" && details.status) {
      this.#end(details.status as Over, readPayload(this.#codec, details.result) ?? details.reason ?? null);
    } else if (code === "match.not_found" || code === "match.closed") this.#end("lost", null);
    else if (code === "forbidden") this.#end("replaced", "replaced");
    else this.#end("refused", refusal);
  }

  /** Marks the seat as held by the current connection, with inputs up to `n` applied, and resends the later ones. */
  #sit(seat: number, n: number): void {
    this.#status = "seated";
    this.#goOn();
    this.#seat = seat;
    this.#heldUntil = 0;
    for (const value of this.#latest.values()) value.isSent = false;
    this.#settleUpTo(n);
    // The match was restored from before inputs that it had acknowledged: what is open takes the numbers from there.
    this.#renumber(n + 1);
    if (this.#values.size) this.#confirmValues();
    this.#leaveAt = 0;
    this.#sendFrom(n + 1);
  }

  /**
   * Detects published values that were removed while the seat was away. The server is resending all current values, so a key that has not
   * arrived before the answer to a ping was removed.
   */
  #confirmValues(): void {
    const unconfirmed = new Set(this.#values.keys());
    this.#unconfirmed = unconfirmed;
    this.host.ask({ type: "session.ping" }, () => {
      if (unconfirmed !== this.#unconfirmed) return;
      for (const key of unconfirmed) {
        this.#values.delete(key);
        this.host.tell(this, { is: "value", key, value: undefined, isRemoved: true });
      }
    });
  }

  #reset(seq: number, players?: PlayerInfo[]): void {
    this.seq = seq;
    this.#values.clear();
    this.#unconfirmed = new Set();
    this.host.tell(this, { is: "reset", ...(players ? { players } : {}) });
  }

  #move(joined: Joined): void {
    this.#abandon();
    this.#latest.clear();
    this.#values.clear();
    this.#unconfirmed = new Set();
    delete this.how.password;
    // A gate of the new match may need the data of the first join, which a match of another codec could not read.
    if (joined.codec !== this.#codec) delete this.how.ctx;
    this.match = joined.match;
    this.seq = joined.seq;
    this.#codec = joined.codec;
    this.#joinAt = NEVER;
    this.host.tell(this, { is: "moved", joined });
    this.#sit(joined.seat, joined.n);
  }

  #end(why: Over, result: unknown): void {
    this.#status = "over";
    for (const { call } of this.#inputs.splice(0)) this.host.settle(call, reason("match.closed", "the match is over"));
    this.#latest.clear();
    this.host.tell(this, { is: "over", why, result });
    if (this.#leaving !== null) this.left();
    else this.host.forget(this);
  }

  /** Ends the seat on the client, after it was given up or the session has detached from it. */
  left(): void {
    this.#status = "over";
    this.#abandon();
    this.host.tell(this, { is: "over", why: "left", result: null });
    this.host.forget(this);
    if (this.#leaving !== null) this.host.settle(this.#leaving);
    this.#leaving = null;
  }

  /** Rejects all pending inputs, because the seat that they were for is gone. For inputs that were already sent, the outcome is unknown. */
  #abandon(): void {
    for (const { call, wasSent } of this.#inputs.splice(0)) {
      const refusal = wasSent
        ? reason("connection_lost", "whether the input was applied is not known")
        : reason("match.not_joined", "the seat was given up before the input was sent");
      this.host.settle(call, refusal);
    }
  }

  #acknowledge(n: number): void {
    this.#settleUpTo(n);
    this.#resendAt = this.#inputs.length ? this.host.now + RESEND_MS : NEVER;
    this.#flush();
  }

  #settleUpTo(n: number): void {
    while (this.#inputs[0] && this.#inputs[0].n <= n) this.host.settle((this.#inputs.shift() as Input).call);
    this.#last = Math.max(this.#last, n);
  }

  /** Renumbers pending inputs to start at `n`, which the server expects next, if they start later. A gap would block the seat forever. */
  #renumber(n: number): void {
    const first = this.#inputs[0]?.n ?? this.#last + 1;
    if (first <= n) return;
    for (const [index, input] of this.#inputs.entries()) input.n = n + index;
    this.#last = n + this.#inputs.length - 1;
  }

  #resend(n: number): void {
    this.#renumber(n);
    this.#sendFrom(n);
  }

  #sendFrom(n: number): void {
    this.#sent = Math.max(n, this.#inputs[0]?.n ?? 0) - 1;
    this.#flush();
  }

  /**
   * Sends the inputs that are due. Only `fresh`, the input just added, may be sent as a compact frame: a delayed or resent input needs an
   * answer that can explain a refusal.
   */
  #flush(fresh?: SeatInput): void {
    if (this.#status !== "seated" || this.#leaving !== null || this.host.now < this.#heldUntil) return;
    const upTo = (this.#inputs[0]?.n ?? 0) + WINDOW;
    for (const input of this.#inputs) {
      if (input.n <= this.#sent) continue;
      if (input.n >= upTo) break;
      this.#sent = input.n;
      input.wasSent = true;
      if (input !== fresh) input.compact = undefined;
      if (input.compact) this.host.write(input.compact(input.n));
      else
        this.host.ask({ type: "match.send", match: this.match, n: input.n, data: input.data }, (answer) => this.#answered(input, answer));
    }
    this.#resendAt = this.#inputs.length ? this.host.now + RESEND_MS : NEVER;
    for (const [name, value] of this.#latest) {
      if (value.isSent) continue;
      value.isSent = true;
      this.host.ask({ type: "match.send", match: this.match, data: value.data }, (answer) => this.#answeredLatest(name, value, answer));
    }
  }

  #answered(input: Input, answer: Message): void {
    if (!this.#inputs.includes(input)) return;
    if (answer.type !== "error") return this.#take(input);
    const refusal = answer as Message & Reason;
    switch (refusal.code) {
      case "match.input_failed":
      case "match.not_joined":
        return this.#take(input, refusal);
      case "rate_limited":
        return this.#hold(Number(refusal.details.retry_ms ?? RETRY_MS));
      case "unavailable":
        // One that came out of turn is asked for by `match.resend`.
        if (refusal.details.n === undefined) this.#hold(RETRY_MS);
        return;
      default:
        return this.#discard(input, refusal);
    }
  }

  #answeredLatest(name: string, value: Latest, answer: Message): void {
    // No promise can reject, and the application would never learn that its values do not arrive.
    if (answer.code === "too_large" || answer.code === "bad_message") this.host.report(answer);
    if (this.#latest.get(name) !== value) return;
    const isForNow = answer.type === "error" && ["rate_limited", "unavailable"].includes(answer.code);
    if (!isForNow) {
      this.#latest.delete(name);
      return;
    }
    value.isSent = false;
    this.#hold(Number(answer.details?.retry_ms ?? RETRY_MS));
  }

  /** Removes an input that the server has processed, and settles its call. Its number is not reused. */
  #take(input: Input, refusal?: Reason): void {
    if (input === this.#inputs[0]) this.#inputs.shift();
    else this.#inputs.splice(this.#inputs.indexOf(input), 1);
    this.host.settle(input.call, refusal);
    this.#flush();
  }

  /** Rejects an input that the server did not accept, and renumbers the later inputs to close the gap. */
  #discard(input: Input, refusal: Reason): void {
    const index = this.#inputs.indexOf(input);
    this.#inputs.splice(index, 1);
    for (const later of this.#inputs.slice(index)) later.n -= 1;
    this.#last -= 1;
    this.host.settle(input.call, refusal);
    this.#sendFrom(input.n);
  }

  /** Pauses sending for `ms`. After that, all pending inputs are resent. */
  #hold(ms: number): void {
    this.#heldUntil = Math.max(this.#heldUntil, this.host.now + ms);
  }
}
