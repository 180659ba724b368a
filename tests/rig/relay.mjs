// Relays on loopback that simulate latency, a bad connection, a cut cable, or a proxy whose target changes.
// They run in this process, so they stall while it blocks, as in `execFileSync`. Only open connections keep it alive.

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { split } from "./addresses.mjs";

/** @typedef {import("node:net").Socket} Socket */
/** @typedef {import("node:dgram").Socket} DatagramSocket */

/**
 * What a relay does to its traffic. Each field may change at any time.
 * @typedef {object} Link
 * @property {number} [rttMs] The round-trip time. Each direction takes half of it.
 * @property {number} [jitterMs] Each direction takes up to this much longer, at random.
 * @property {number} [loss] The share of datagrams that is dropped, from 0 to 1. TCP loses nothing.
 * @property {boolean} [isCut] Datagrams are dropped. What TCP sends arrives after the cut, as if retransmitted.
 */

/** @typedef {{ host?: string, port?: number }} Place Where a relay listens; a free port of 127.0.0.1 by default. */

const MEND_CHECK_MS = 50;
/** The most chunks in flight in one direction. Beyond this the sender has to wait, as with a full TCP window. */
const CHUNKS_MAX = 256;

/** @param {Link} link */
const oneWayMs = ({ rttMs = 0, jitterMs = 0 }) => rttMs / 2 + Math.random() * jitterMs;

/** Carries TCP connections, and keeps the order of their bytes. */
export class Relay {
  host = "";
  port = 0;
  /** @type {Set<Socket>} */
  #sockets = new Set();
  #server = createServer({ noDelay: true, allowHalfOpen: true }, (client) => this.#accept(client));

  /**
   * @param {() => { host: string, port?: number }} target
   * @param {Link} link
   */
  constructor(target, link) {
    this.target = target;
    this.link = link;
  }

  /**
   * Opens a relay. The target sees the relay's `host` as its client.
   * @param {string | (() => { host: string, port?: number })} target An address, or a function that chooses one for each connection.
   * Without a port it is the relay's own.
   * @param {Link} [link]
   * @param {Place} [place]
   */
  static async open(target, link = {}, { host = "127.0.0.1", port = 0 } = {}) {
    const relay = new Relay(typeof target === "string" ? () => split(target) : target, link);
    await once(relay.#server.listen(port, host).unref(), "listening");
    relay.host = host;
    relay.port = /** @type {import("node:net").AddressInfo} */ (relay.#server.address()).port;
    return relay;
  }

  get address() {
    return `${this.host}:${this.port}`;
  }

  get url() {
    return `http://${this.address}`;
  }

  /** Ends the open connections, and drops what is on its way. */
  sever() {
    for (const socket of this.#sockets) socket.destroy();
  }

  close() {
    this.#server.close();
    this.sever();
  }

  /** @param {Socket} client */
  #accept(client) {
    if (this.link.isCut) return this.#ignore(client);
    const { host, port = this.port } = this.target();
    const server = connect({ host, port, localAddress: this.host, noDelay: true, allowHalfOpen: true });
    // Loopback has answered the handshake at once, so the first bytes pay its round trip.
    this.#carry(client, server, performance.now() + (this.link.rttMs ?? 0));
    this.#carry(server, client, 0);
  }

  /**
   * Holds a connection that was opened during a cut, and closes it when the cut ends. No handshake would pass, so the target never sees
   * it.
   * @param {Socket} client
   */
  #ignore(client) {
    const timer = setInterval(() => this.link.isCut || client.destroy(), MEND_CHECK_MS);
    this.#track(client).on("close", () => clearInterval(timer));
  }

  /** @param {Socket} socket */
  #track(socket) {
    this.#sockets.add(socket);
    // `close` follows every error.
    return socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket));
  }

  /**
   * @param {Socket} from
   * @param {Socket} to
   * @param {number} opensAt
   */
  #carry(from, to, opensAt) {
    /** @type {{ arrive: () => unknown, due: number }[]} */
    const queue = [];
    const deliver = () => {
      if (to.destroyed) queue.length = 0;
      while (!this.link.isCut && queue[0] && queue[0].due <= performance.now()) queue.shift()?.arrive();
      if (queue.length < CHUNKS_MAX) from.resume();
      if (queue[0]) setTimeout(deliver, this.link.isCut ? MEND_CHECK_MS : queue[0].due - performance.now());
    };
    /** @param {() => unknown} arrive */
    const send = (arrive) => {
      queue.push({ arrive, due: Math.max(performance.now(), opensAt) + oneWayMs(this.link) });
      if (queue.length === 1) deliver();
      else if (queue.length >= CHUNKS_MAX) from.pause();
    };
    this.#track(from);
    from.on("data", (bytes) => send(() => to.write(bytes)));
    from.on("end", () => send(() => to.end()));
    from.on("close", () => send(() => to.destroySoon()));
  }
}

/**
 * How a sender's datagrams travel. They leave by a socket that the relay keeps for this sender, as behind a NAT. If the sender is
 * itself behind a relay, `via` names that one, and the target sees its address.
 * @typedef {{ link: Link, via?: DatagramRelay | undefined }} Route
 */

/** Carries UDP datagrams to one address, and their answers back. */
export class DatagramRelay {
  address = "";
  #front = createSocket({ type: "udp4", recvBufferSize: 2 ** 22 }).unref();
  /** @type {Map<string, DatagramSocket>} */
  #ways = new Map();
  #isClosed = false;

  /**
   * @param {string} target
   * @param {(sender: string) => Route | false} routeOf What a sender without a route sends is dropped.
   * @param {Place} [place]
   */
  static async open(target, routeOf, { host = "127.0.0.1", port = 0 } = {}) {
    const relay = new DatagramRelay();
    await once(relay.#front.bind(port, host), "listening");
    relay.address = `${host}:${relay.#front.address().port}`;
    relay.#front.on("message", (bytes, source) => {
      const sender = `${source.address}:${source.port}`;
      const route = routeOf(sender);
      if (!route) return;
      if (route.via) route.via.#send(route.via.#front, bytes, target, route.link);
      else relay.#send(relay.#wayOf(sender, route.link), bytes, target, route.link);
    });
    return relay;
  }

  close() {
    this.#isClosed = true;
    for (const socket of [this.#front, ...this.#ways.values()]) socket.close();
  }

  /**
   * @param {string} sender
   * @param {Link} link
   */
  #wayOf(sender, link) {
    const open = () => createSocket("udp4", (answer) => this.#send(this.#front, answer, sender, link)).unref();
    const way = this.#ways.get(sender) ?? open();
    this.#ways.set(sender, way);
    return way;
  }

  /**
   * @param {DatagramSocket} socket
   * @param {Buffer} bytes
   * @param {string} address
   * @param {Link} link
   */
  #send(socket, bytes, address, link) {
    if (link.isCut || Math.random() < (link.loss ?? 0)) return;
    const [{ host, port }, delayMs] = [split(address), oneWayMs(link)];
    const arrive = () => this.#isClosed || socket.send(bytes, port, host);
    if (delayMs > 0) setTimeout(arrive, delayMs);
    else arrive();
  }
}
