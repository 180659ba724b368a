// Opens the WebTransport connection that a node offers alongside a session's socket, and drives a sequencer over both. It has no protocol
// logic of its own. Until the connection is ready, the socket's frames pass through untouched, so blocked UDP costs nothing.

import { decode, encode } from "../msgpack.js";
import type { Carrier, CarrierHost, Frame } from "../port.js";
import type { DatagramOffer } from "../protocol.js";
import { Sequencer } from "./sequencer.js";

const STATE_FRAME = 0xc1;
// Browsers keep a single datagram by default, and drop the one before when the page is busy.
const BUFFERED = 128;
// So many datagrams may wait for the browser. Later ones are dropped, and the sequencer repeats their frames.
const WAITING_MAX = 32;

function ignore(): void {}

export class DatagramCarrier implements Carrier {
  #transport: WebTransport | undefined;
  #sequencer: Sequencer | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #wakeAt = Number.POSITIVE_INFINITY;
  #isDue = false;
  #isClosed = false;
  #wasWorking = false;

  constructor(
    offer: DatagramOffer,
    private readonly host: CarrierHost,
  ) {
    // Whatever fails, such as a page's policy or the network, leaves the session on its socket.
    this.#run(offer)
      .catch(ignore)
      .then(() => this.#leaveToSocket());
  }

  send(frame: Frame): void {
    if (!this.#sequencer) return this.host.write(frame);
    this.#sequencer.push(typeof frame === "string" ? encode(frame) : frame);
    this.#flushSoon();
  }

  fromSocket(frame: Frame): void {
    if (this.#sequencer?.incoming.fromSocket(frame) ?? true) this.host.hear(frame);
    this.#deliver();
  }

  close(): void {
    this.#leaveToSocket();
    this.#isClosed = true;
  }

  async #run({ url, hashes, ticket }: DatagramOffer): Promise<void> {
    const bytesOf = (hex: string) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
    const pinned = hashes.length ? { serverCertificateHashes: hashes.map((hash) => ({ algorithm: "sha-256", value: bytesOf(hash) })) } : {};
    const transport = new WebTransport(`${url}?ticket=${ticket}`, { congestionControl: "low-latency", ...pinned });
    this.#transport = transport;
    transport.closed.catch(ignore);
    await transport.ready;
    if (this.#isClosed) return;
    // The names differ between browsers, and between versions of the standard.
    const datagrams = transport.datagrams as WebTransportDatagramDuplexStream & { createWritable?(): WritableStream };
    const limit = "incomingMaxBufferedDatagrams" in datagrams ? "incomingMaxBufferedDatagrams" : "incomingHighWaterMark";
    Object.assign(datagrams, { [limit]: BUFFERED });
    const [reader, writer] = [datagrams.readable.getReader(), (datagrams.createWritable?.() ?? datagrams.writable).getWriter()];
    const sequencer = new Sequencer(
      (frame) => this.host.write(this.#frameOf(frame)),
      (datagram) => (writer.desiredSize ?? 0) > -WAITING_MAX && writer.write(datagram).catch(ignore),
    );
    this.#sequencer = sequencer;
    this.#flush();
    for (let read = await reader.read(); !read.done && !this.#isClosed; read = await reader.read()) {
      sequencer.takeDatagram(performance.now(), read.value);
      this.#deliver();
      this.#flushSoon();
    }
  }

  #deliver(): void {
    for (let frame = this.#sequencer?.incoming.next(); frame && !this.#isClosed; frame = this.#sequencer?.incoming.next()) {
      this.host.hear(this.#frameOf(frame));
    }
  }

  #frameOf(bytes: Uint8Array): Frame {
    return this.host.isText && bytes[0] !== STATE_FRAME ? decode(bytes) : bytes;
  }

  /** Schedules a flush in a microtask, so that frames sent together share a datagram. */
  #flushSoon(): void {
    if (!this.#isDue) queueMicrotask(() => this.#flush());
    this.#isDue = true;
  }

  #flush(): void {
    const [sequencer, now] = [this.#sequencer, performance.now()];
    this.#isDue = false;
    if (!sequencer || this.#isClosed) return;
    sequencer.flush(now);
    // Nearly every datagram puts the next wake-up off. It is cheaper to wake too early now and then.
    if (sequencer.nextWake < this.#wakeAt) {
      clearTimeout(this.#timer);
      this.#wakeAt = sequencer.nextWake;
      this.#timer = setTimeout(() => this.#wake(), this.#wakeAt - now + 1);
    }
    if (this.#wasWorking === sequencer.isWorking) return;
    this.#wasWorking = sequencer.isWorking;
    this.host.changed(sequencer.isWorking ? "datagrams" : "websocket");
  }

  #wake(): void {
    this.#wakeAt = Number.POSITIVE_INFINITY;
    this.#flush();
  }

  #leaveToSocket(): void {
    this.#sequencer?.close();
    this.#flush();
    clearTimeout(this.#timer);
    try {
      this.#transport?.close();
    } catch {
      // Some browsers throw for a connection that is not open.
    }
  }
}
