// Sequences frames at one end of a connection with both a socket and datagrams. Frames arrive in order and exactly once, on either
// transport. Does no I/O. The Rust crate `datagrams` has the same rules, and writes the transcripts that this file's tests replay.

import { readEnvelope, writeEnvelope } from "./envelope.js";
import { Incoming } from "./incoming.js";
import { Outgoing, type Send } from "./outgoing.js";
import { Path } from "./path.js";

/** On a lossy path, unacknowledged frames are resent after this long without a new frame. */
const REPEAT_MS = 70;
/** If a datagram was lost in the last few seconds, new frames are sent a second time after this delay. */
const COPY_MS = 20;
const NEVER = Number.POSITIVE_INFINITY;

/** Orders and resends frames over a socket and datagrams. After any arrival on either, call `incoming.next()` until it returns nothing. */
export class Sequencer {
  readonly incoming = new Incoming();
  readonly #outgoing: Outgoing;
  readonly #path = new Path();
  /** When frames were last sent in a datagram. */
  #sentAt = 0;
  #copyAt = NEVER;

  constructor(
    socket: Send,
    private readonly datagram: Send,
  ) {
    this.#outgoing = new Outgoing(socket);
  }

  /** Whether outgoing frames are currently sent in datagrams. */
  get isWorking(): boolean {
    return this.#path.phase === "working";
  }

  /** When `flush` must next be called, even if no frame is queued. May be in the past. */
  get nextWake(): number {
    return Math.min(this.#path.nextWake, this.#repairAt, this.#repeatAt, this.#copyAt);
  }

  /** Queues a frame for the next flush. */
  push(frame: Uint8Array): void {
    this.#outgoing.fresh.push(frame);
  }

  /** Stops using datagrams, as they cannot be sent or the socket is closing. The next flush sends all unacknowledged frames by socket. */
  close(): void {
    this.#path.phase = "closed";
    this.#copyAt = NEVER;
  }

  /** Processes a received datagram. Throws if the peer has violated the protocol. */
  takeDatagram(now: number, datagram: Uint8Array): void {
    const envelope = readEnvelope(datagram);
    this.#outgoing.confirm(envelope.received);
    this.#path.heard(now, envelope, envelope.first > 0);
    this.incoming.hold(envelope);
  }

  /** Sends the frames that were pushed, and whatever else is due. */
  flush(now: number): void {
    const [outgoing, path] = [this.#outgoing, this.#path];
    const send = (asks: boolean, first = 0, frames: Uint8Array[] = []) =>
      this.datagram(writeEnvelope(path.header(now, this.incoming.received, asks, first > 0), first, frames));
    const copies = this.#copyAt <= now;
    if (copies) this.#copyAt = NEVER;
    path.giveUpIfSilent(now);
    if (!this.isWorking || this.#repairAt <= now || !outgoing.fits) outgoing.sendOnSocket();
    else if (outgoing.fresh.length || this.#repeatAt <= now) {
      const asks = !outgoing.fresh.length;
      for (const [first, frames] of outgoing.takeFresh(now, asks || path.hasLoss(now) ? "all" : "last")) send(asks, first, frames);
      this.#sentAt = now;
      this.#copyAt = !asks && path.hasFreshLoss(now) ? now + COPY_MS : NEVER;
    } else if (copies) for (const [first, frames] of outgoing.takeFresh(now, "copy")) send(false, first, frames);
    const probes = path.takeProbe(now);
    if (probes || path.owesAnswer(now)) send(probes);
  }

  /** When the unacknowledged frames are resent over the socket instead of in datagrams. */
  get #repairAt(): number {
    return this.#outgoing.oldestAt + (this.isWorking ? this.#path.patienceMs + this.#path.answerWithinMs : 0);
  }

  /** When the unacknowledged frames are resent, unless a datagram with a new frame carries them first. */
  get #repeatAt(): number {
    const pauseMs = this.#path.hasLoss(this.#sentAt) ? REPEAT_MS : this.#path.answerWithinMs;
    return Math.max(this.#outgoing.oldestAt, this.#sentAt) + pauseMs;
  }
}
