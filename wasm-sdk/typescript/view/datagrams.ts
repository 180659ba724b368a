// Simulates a bad network for a page's `WebTransport`. Unlike a WebSocket frame, a lost datagram is not resent and delays nothing.

/** Delivers a datagram late, or never. */
export type Pass = (datagram: Uint8Array, deliver: () => void) => void;

/**
 * Returns a subclass that replaces a page's `WebTransport`, and delays or drops its datagrams. `passes` is called for each connection to a
 * node, and returns the filters for both directions.
 */
export function transportClass(Base: typeof WebTransport, passes: () => { up: Pass; down: Pass }): typeof WebTransport {
  return class extends Base {
    constructor(url: string | URL, options?: WebTransportOptions) {
      super(url, options);
      if (!new URL(url).pathname.endsWith("/v1/datagrams")) return;
      const { up, down } = passes();
      const real = this.datagrams as WebTransportDatagramDuplexStream & { createWritable?(): WritableStream };
      const writer = (real.createWritable?.() ?? real.writable).getWriter();
      let isOver = false;
      const late = new TransformStream<Uint8Array, Uint8Array>({
        transform: (datagram, out) => down(datagram, () => isOver || out.enqueue(datagram)),
      });
      const end = (): void => {
        isOver = true;
      };
      this.closed.then(end, end);
      real.incomingHighWaterMark = 128;
      const writable = new WritableStream<Uint8Array>({ write: (datagram) => up(datagram, () => writer.write(datagram).catch(end)) });
      Object.defineProperty(this, "datagrams", { value: { readable: real.readable.pipeThrough(late), writable } });
    }
  };
}
