// Manages the session's connection: which socket is current, whether the server is still alive, and when to reconnect. Does no I/O: it is
// given the time and events, and returns what to do next. It does not look at the messages.

import { Lookout } from "./lookout.js";
import type { Places } from "./places.js";

/**
 * The connection's state. `stopped`: not trying to connect. `waiting`: waiting for the next attempt. `connecting`: opening a socket, and
 * then the session. `renewing`: the access token has expired, and the driver is refreshing it. `open`: the session is open.
 */
export type Phase = "stopped" | "waiting" | "connecting" | "renewing" | "open";

/**
 * The action that is due on the connection. `dead`: give it up, since nothing answers. `move`: it is silent but another node answers, so
 * reconnect to that node, which is now `places.current`.
 */
export type LinkDuty = "connect" | "ping" | "dead" | "move";

// A node that takes longer than this is overloaded, stopped or unreachable, and another one will be faster.
const CONNECT_MS = 6000;
const RENEW_MS = 20_000;
const FIRST_RETRY_MS = 250;
const LAST_RETRY_MS = 8000;
// A parked match plays on as soon as its node has started, so its players must not be much later.
const PARKED_RETRY_MS = 2000;
// A load balancer may still lead to the node that drains, so each address gets an attempt, and then there are so many more.
const SPARE_ATTEMPTS = 2;
const PINGS_MAX = 3;
// After the network or the page came back, two pings of this length tell whether the socket survived.
const PROBE_MS = 1500;
// A timer that is this late was held back by the browser, and so was perhaps what the server said.
const LATE_MS = 1200;

export class Link {
  phase: Phase = "stopped";
  /** The number of the current socket. Events from other sockets are stale. */
  socket = 0;
  heartbeatMs = 15_000;
  readonly lookout: Lookout;
  #dueAt = Number.POSITIVE_INFINITY;
  #lastSocket = 0;
  #attempts = 0;
  /** How many more connection attempts may fail after a node drained before the whole server counts as stopped. */
  #attemptsLeft = Number.POSITIVE_INFINITY;
  #pings = 0;
  #everyMs = 0;
  #seed: number;

  /** `seed` decides the jitter of the pauses between attempts. */
  constructor(
    readonly places: Places,
    seed: number,
  ) {
    this.#seed = seed >>> 0;
    this.lookout = new Lookout(places);
  }

  /** Whether a node has drained and no other has taken the session: the server has stopped, and has parked its matches. */
  get isParked(): boolean {
    return this.#attemptsLeft <= 0;
  }

  /** Records that the node announced that it is draining or stopping. */
  drained(): void {
    this.#attemptsLeft = Math.min(this.#attemptsLeft, this.places.all.length + SPARE_ATTEMPTS);
  }

  nextWake(isSeated: boolean): number {
    return Math.min(this.#dueAt, this.lookout.nextWake(isSeated));
  }

  /** Starts connecting, if stopped. The first attempt is made at once. */
  start(now: number): void {
    if (this.phase !== "stopped") return;
    this.#attempts = 0;
    this.#enter("waiting", now);
  }

  stop(): void {
    this.#enter("stopped", Number.POSITIVE_INFINITY);
    this.socket = this.number();
  }

  /** Retries the same node at once. Called when the cause of the failure is gone. */
  retry(now: number): void {
    this.#enter("waiting", now);
  }

  /** Records that the driver is opening a socket, and returns that socket's number. */
  connecting(now: number): number {
    this.#enter("connecting", now + CONNECT_MS);
    this.socket = this.number();
    return this.socket;
  }

  /** Allocates a new, unused socket number. */
  number(): number {
    return ++this.#lastSocket;
  }

  /** Switches the session to a socket that was opened alongside the current one. */
  adopt(now: number, socket: number, url: string): void {
    this.places.prefer(url);
    this.connecting(now);
    this.socket = socket;
  }

  renewing(now: number): void {
    this.#enter("renewing", now + RENEW_MS);
  }

  opened(now: number, heartbeatMs: number, nodes: string[]): void {
    this.places.learn(nodes, this.#chance());
    this.#attempts = 0;
    this.#attemptsLeft = Number.POSITIVE_INFINITY;
    this.heartbeatMs = heartbeatMs;
    this.phase = "open";
    this.heard(now);
  }

  /** Records that a message arrived from the server, which resets the heartbeat timer. */
  heard(now: number): void {
    if (this.phase !== "open") return;
    this.lookout.heard(now);
    this.#pings = 0;
    this.#everyMs = this.heartbeatMs / 6;
    this.#dueAt = now + this.heartbeatMs / 3;
  }

  /** Records that a request was sent on the open connection. An answer is expected, so silence triggers a ping sooner than when idle. */
  asked(now: number): void {
    this.lookout.asked(now);
    if (this.phase === "open" && this.#pings === 0) this.#dueAt = Math.min(this.#dueAt, now + this.#everyMs);
  }

  /** Schedules a reconnect after the socket closed or was abandoned. An open session retries its node; a failed attempt tries the next. */
  lost(now: number, atLeastMs = 0): void {
    const wasOpen = this.phase === "open";
    this.socket = this.number();
    if (!wasOpen) {
      this.places.next();
      this.#attempts += 1;
      this.#attemptsLeft -= 1;
    }
    // Each node is tried once before the pauses grow.
    const rounds = Math.floor(this.#attempts / this.places.all.length);
    const pause = Math.min(FIRST_RETRY_MS * 2 ** rounds, this.isParked ? PARKED_RETRY_MS : LAST_RETRY_MS);
    this.#enter("waiting", now + Math.max(atLeastMs, wasOpen ? pause * this.#chance() : pause * (0.5 + this.#chance() / 2)));
  }

  /** Checks the connection, or retries, without the usual wait. Called when the network has changed or the page is visible again. */
  hint(now: number): void {
    if (this.phase === "waiting") {
      this.#attempts = 0;
      this.#dueAt = now;
    } else if (this.phase === "connecting") {
      // An attempt from before the change may be waiting for packets that were lost.
      this.#dueAt = Math.min(this.#dueAt, now + CONNECT_MS / 2);
    } else if (this.phase === "open") {
      this.#pings = Math.max(this.#pings, PINGS_MAX - 2);
      this.#everyMs = PROBE_MS;
      this.#dueAt = now;
    }
  }

  /** Returns the action that is due now on the connection, or `null`. */
  wake(now: number, isSeated: boolean): LinkDuty | null {
    const early = this.lookout.wake(now, isSeated);
    const duty = early === "move" ? early : (this.#due(now) ?? early);
    if (duty === "ping") this.lookout.pinged(now, this.#chance());
    return duty;
  }

  #due(now: number): LinkDuty | null {
    if (now < this.#dueAt) return null;
    const isLate = now > this.#dueAt + LATE_MS;
    switch (this.phase) {
      case "stopped":
        return null;
      case "waiting":
        return "connect";
      case "connecting":
      case "renewing":
        return "dead";
      case "open":
        // Time alone proves nothing: the page may have slept. Pings that nobody answered do, and after a late timer one more is sent.
        if (this.#pings >= PINGS_MAX + (isLate ? 1 : 0)) return "dead";
        this.#pings += 1;
        this.#dueAt = now + this.#everyMs;
        return "ping";
    }
  }

  #enter(phase: Phase, dueAt: number): void {
    this.lookout.stop();
    this.phase = phase;
    this.#dueAt = dueAt;
  }

  /** Returns the next pseudo-random number from 0 to 1, determined by the seed. */
  #chance(): number {
    this.#seed = (Math.imul(this.#seed, 1664525) + 1013904223) >>> 0;
    return this.#seed / 2 ** 32;
  }
}
