// Simulates a bad network between one page and the nodes. As with TCP, a lost WebSocket frame is resent, and delays all frames behind it.
// A lost datagram is not resent.

import { readEnvelope } from "../../../clients/typescript/src/datagrams/envelope.ts";
import { Incoming } from "../../../clients/typescript/src/datagrams/incoming.ts";
import { type Pass, transportClass } from "./datagrams.ts";

/** TCP's minimum retransmission timeout. */
const RESEND_MS = 200;

function sizeOf(frame: Parameters<WebSocket["send"]>[0]): number {
  if (typeof frame === "string") return new TextEncoder().encode(frame).length;
  return "size" in frame ? frame.size : frame.byteLength;
}

/** The first byte of a frame of synced state. */
const STATE_MARK = 0xc1;

/** Merges a connection's incoming WebSocket and datagram frames, and reports each once and in order, as the page's client gets them. */
class Order {
  private readonly incoming = new Incoming();
  private isText = false;

  constructor(private readonly hear: (frame: unknown) => void) {}

  fromSocket(data: string | ArrayBuffer): void {
    this.isText ||= typeof data === "string";
    if (this.incoming.fromSocket(typeof data === "string" ? data : new Uint8Array(data))) this.hear(data);
    this.tellHeld();
  }

  fromDatagram(datagram: Uint8Array): void {
    this.incoming.hold(readEnvelope(datagram));
    this.tellHeld();
  }

  private tellHeld(): void {
    for (let frame = this.incoming.next(); frame; frame = this.incoming.next()) {
      this.hear(this.isText && frame[0] !== STATE_MARK ? new TextDecoder().decode(frame) : frame);
    }
  }
}

export class Network {
  /** The simulated round-trip time. */
  latencyMs = 0;
  /** The probability that a frame or a datagram is lost, from 0 to 1. */
  loss = 0;
  readonly sockets = new Set<WebSocket>();
  /** Bytes of all frames so far. */
  readonly bytes = { up: 0, down: 0 };

  /** When the page last got a datagram with frames. */
  datagramAt = Number.NEGATIVE_INFINITY;
  /**
   * The `Order` of the socket that received a frame last. A new datagram connection belongs to that socket, because the client accepts an
   * offer of datagrams as soon as it arrives.
   */
  private order: Order | undefined;

  /** `hear` is called with each incoming frame at the moment that the page receives it. */
  constructor(private readonly hear: (frame: unknown) => void) {}

  /** Closes all of the page's sockets. Frames in flight are lost. */
  drop(): void {
    for (const socket of this.sockets) socket.close(4000, "dropped");
    this.sockets.clear();
  }

  /** Returns a subclass that replaces a page's `WebSocket`, and simulates this network's latency and loss. */
  socketClass(Base: typeof WebSocket): typeof WebSocket {
    const { sockets, bytes, hear } = this;
    const direction = (): ((deliver: () => void) => void) => this.direction();
    const speaks = (order: Order): void => {
      this.order = order;
    };
    sockets.clear();
    return class extends Base {
      // Other sockets, such as that of a bundler's hot reloading, are left alone.
      readonly #isGame = new URL(this.url).pathname.endsWith("/v1/ws");
      readonly #up = direction();

      constructor(url: string | URL, protocols?: string | string[]) {
        super(url, protocols);
        if (!this.#isGame) return;
        sockets.add(this);
        const [down, order] = [direction(), new Order(hear)];
        // These listeners are the first. They hold back the browser's events, and let their own copies pass.
        const delay = (event: Event, deliver: () => void): void => {
          if (!event.isTrusted) return;
          event.stopImmediatePropagation();
          down(deliver);
        };
        this.addEventListener("message", (event) =>
          delay(event, () => {
            if (!sockets.has(this)) return;
            speaks(order);
            this.dispatchEvent(new MessageEvent("message", { data: event.data }));
            bytes.down += sizeOf(event.data);
            order.fromSocket(event.data);
          }),
        );
        this.addEventListener("close", (event) =>
          delay(event, () => {
            sockets.delete(this);
            this.dispatchEvent(new CloseEvent("close", event));
          }),
        );
      }

      override send(...data: Parameters<WebSocket["send"]>): void {
        if (this.#isGame) {
          bytes.up += sizeOf(data[0]);
          this.#up(() => this.readyState === Base.OPEN && super.send(...data));
        } else super.send(...data);
      }

      override close(code?: number, reason?: string): void {
        if (reason === "dropped" || !this.#isGame) super.close(code, reason);
        else this.#up(() => super.close(code, reason));
      }
    };
  }

  /** Returns a subclass that replaces a page's `WebTransport`, and simulates this network's latency and loss. */
  transportClass(Base: typeof WebTransport): typeof WebTransport {
    const pass: Pass = (_, deliver) => {
      if (Math.random() < this.loss) return;
      if (this.latencyMs > 0) setTimeout(deliver, this.latencyMs / 2);
      else deliver();
    };
    return transportClass(Base, () => {
      const { order } = this;
      const up: Pass = (datagram, deliver) => {
        this.bytes.up += datagram.length;
        pass(datagram, deliver);
      };
      const down: Pass = (datagram, deliver) =>
        pass(datagram, () => {
          deliver();
          this.bytes.down += datagram.length;
          if (readEnvelope(datagram).frames.length) this.datagramAt = performance.now();
          order?.fromDatagram(datagram);
        });
      return { up, down };
    });
  }

  /** Returns a function that delivers the frames of one direction with the simulated delay, and in order. */
  private direction(): (deliver: () => void) => void {
    let before: Promise<unknown> = Promise.resolve();
    return (deliver) => {
      let ms = this.latencyMs / 2;
      while (Math.random() < this.loss) ms += RESEND_MS + this.latencyMs;
      const arrived = ms > 0 ? new Promise((resolve) => setTimeout(resolve, ms)) : undefined;
      before = Promise.all([before, arrived]).then(deliver).catch(reportError);
    };
  }
}
