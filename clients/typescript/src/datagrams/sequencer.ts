// One end of a connection that has both a socket and datagrams: the frames of each direction arrive in order and each once, whichever way
// each takes. Pure. The crate `datagrams` has the same rules, and writes the transcripts that this file's tests replay.

import { readEnvelope, writeEnvelope } from "./envelope.js";
import { Incoming } from "./incoming.js";
import { Outgoing, type Send } from "./outgoing.js";
import { Path } from "./path.js";

/** On a path with loss, unconfirmed frames are repeated after so long without a new one. */
const REPEAT_MS = 70;
/** While loss is fresh, new frames are sent a second time after so long. */
const COPY_MS = 20;
const NEVER = Number.POSITIVE_INFINITY;

/** After each datagram and each message of the socket, take `incoming.next()` until there is none. */
export class Sequencer {
  readonly incoming = new Incoming();
  readonly #outgoing: Outgoing;
  readonly #path = new Path();
  /** When frames last left in a datagram. */
  #sentAt = 0;
  #copyAt = NEVER;

  constructor(
    socket: Send,
    private readonly datagram: Send,
  ) {
    this.#outgoing = new Outgoing(socket);
  }

  /** Whether this end's frames take datagrams. */
  get isWorking(): boolean {
    return this.#path.phase === "working";
  }

  /** When a flush has something to do without a new frame. It may be in the past. */
  get nextWake(): number {
    return Math.min(this.#path.nextWake, this.#repairAt, this.#repeatAt, this.#copyAt);
  }

  /** Queues a frame for the next flush. */
  push(frame: Uint8Array): void {
    this.#outgoing.fresh.push(frame);
  }

  /** No more datagrams can be sent, or the socket is about to be closed. The next flush puts all unconfirmed frames on the socket. */
  close(): void {
    this.#path.phase = "closed";
    this.#copyAt = NEVER;
  }

  /** Throws if the peer has broken the rules. */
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

  /** When the socket takes over the unconfirmed frames. */
  get #repairAt(): number {
    return this.#outgoing.oldestAt + (this.isWorking ? this.#path.patienceMs + this.#path.answerWithinMs : 0);
  }

  /** When the unconfirmed frames are repeated, if no new frame takes them along. */
  get #repeatAt(): number {
    const pauseMs = this.#path.hasLoss(this.#sentAt) ? REPEAT_MS : this.#path.answerWithinMs;
    return Math.max(this.#outgoing.oldestAt, this.#sentAt) + pauseMs;
  }
}
