// A TCP relay on loopback that stands for a distance, a cable that is cut, or a proxy whose target changes.

import { once } from "node:events";
import { connect, createServer } from "node:net";
import { PORT } from "./postgres.mjs";

const MEND_CHECK_MS = 50;
/** With so many chunks on their way the sender has to wait, as with a full window. */
const CHUNKS_MAX = 256;

export class Relay {
  #sockets = new Set();

  /**
   * `target()` returns the `host` and `port` for each new connection. `link` has `rttMs` and `isCut`, which may change at any time.
   * What is sent during a cut arrives after it, as TCP would repeat it. The target sees the relay's `host` as its client.
   */
  static async open(site, target, link = { rttMs: 0, isCut: false }) {
    const relay = Object.assign(new Relay(), { host: site.host(), target, link });
    relay.server = createServer({ noDelay: true, allowHalfOpen: true }, (client) => relay.#accept(client));
    await once(relay.server.listen(PORT, relay.host), "listening");
    site.onClose(() => relay.close());
    return relay;
  }

  get url() {
    return `http://${this.host}:${PORT}`;
  }

  /** Ends the open connections, and drops what is on its way. */
  sever() {
    for (const socket of this.#sockets) socket.destroy();
  }

  close() {
    this.server.close();
    this.sever();
  }

  #accept(client) {
    if (this.link.isCut) return this.#ignore(client);
    const { host, port = PORT } = this.target();
    const server = connect({ host, port, localAddress: this.host, noDelay: true, allowHalfOpen: true });
    // Loopback has answered the handshake at once, so the first bytes pay its round trip.
    this.#carry(client, server, performance.now() + this.link.rttMs);
    this.#carry(server, client, 0);
  }

  /** No handshake passes a cut, so the target must not see this connection. It is silent, and ends with the cut. */
  #ignore(client) {
    const timer = setInterval(() => this.link.isCut || client.destroy(), MEND_CHECK_MS);
    this.#track(client).on("close", () => clearInterval(timer));
  }

  #track(socket) {
    this.#sockets.add(socket);
    // `close` follows every error.
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }

  #carry(from, to, opensAt) {
    const queue = [];
    const deliver = () => {
      if (to.destroyed) queue.length = 0;
      while (!this.link.isCut && queue[0]?.due <= performance.now()) queue.shift().arrive();
      if (queue.length < CHUNKS_MAX) from.resume();
      if (queue.length > 0) setTimeout(deliver, this.link.isCut ? MEND_CHECK_MS : queue[0].due - performance.now());
    };
    const send = (arrive) => {
      queue.push({ arrive, due: Math.max(performance.now(), opensAt) + this.link.rttMs / 2 });
      if (queue.length === 1) deliver();
      else if (queue.length >= CHUNKS_MAX) from.pause();
    };
    this.#track(from);
    from.on("data", (bytes) => send(() => to.write(bytes)));
    from.on("end", () => send(() => to.end()));
    from.on("close", () => send(() => to.destroySoon()));
  }
}
