// An HTTP proxy on loopback between the clients of one test case and the node. It records the traffic, and misbehaves as the case tells it
// to.

import { once } from "node:events";
import { createServer, STATUS_CODES } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream";
import { buffer } from "node:stream/consumers";
import { split } from "../../rig/addresses.mjs";
import { rewriting } from "./frames.mjs";
import { reservePort } from "./ports.mjs";

/** @typedef {import("node:http").IncomingMessage} Request */
/** @typedef {import("node:stream").Duplex} Socket */
/** @typedef {{ status: number, headers: Record<string, string>, body: string }} Answer */
/** @typedef {{ path: string, userAgent: string | undefined, body: string }} Seen A request, or the handshake of a socket. */

export const SOCKET = "/v1/ws";
export const REFRESH = "/v1/auth/refresh";

/**
 * Serializes an HTTP response as it is sent on the wire.
 * @param {Answer} answer
 */
export function wire({ status, headers, body }) {
  const lines = Object.entries({ ...headers, "content-length": Buffer.byteLength(body), connection: "close" }).map((pair) =>
    pair.join(": "),
  );
  return [`HTTP/1.1 ${status} ${STATUS_CODES[status]}`, ...lines, "", body].join("\r\n");
}

export class Front {
  port = 0;
  /** @type {Seen[]} */
  seen = [];
  /** @type {{ access_token: string, refresh_token: string }[]} The tokens that the node has issued, the oldest first. */
  issued = [];
  /** @type {(path: string) => Answer | undefined} Answers in the node's place, which then hears nothing. */
  intercept = () => undefined;
  /** @type {(answer: Answer, path: string) => string | Promise<string>} Makes the bytes that the client gets of the node's answer. */
  deliver = wire;
  /** @type {(payload: Buffer) => Buffer} Changes the node's text frames. */
  rewrite = (payload) => payload;
  #node;
  #expired = 0;
  /** @type {Set<Socket>} */
  #sockets = new Set();
  #server = createServer((request) => this.#relay(request).catch(() => request.socket.destroy()))
    .on("upgrade", (request, socket) => this.#upgrade(request, socket))
    .on("connection", (socket) => this.#sockets.add(socket.on("error", () => {}).on("close", () => this.#sockets.delete(socket))));

  /** @param {string} node The node's address for clients. */
  constructor(node) {
    this.#node = node;
  }

  /**
   * Listens on an address of loopback. After `close` it takes the same port again.
   * @param {string} host
   */
  async listen(host) {
    this.port ||= await reservePort();
    await once(this.#server.listen(this.port, host), "listening");
  }

  /**
   * Returns how many requests for a path have come.
   * @param {string} path
   */
  count(path) {
    return this.seen.filter((seen) => seen.path === path).length;
  }

  /** Makes the node refuse the access tokens that it has issued so far, as it does after an hour. */
  expireTokens() {
    this.#expired = this.issued.length;
  }

  /** Ends the open connections. */
  sever() {
    for (const socket of this.#sockets) socket.destroy();
  }

  close() {
    this.#server.close();
    this.sever();
  }

  /** @param {Request} request */
  async #relay(request) {
    const { url: path = "", method, socket } = request;
    const sent = String(await buffer(request));
    const own = this.#note(request, sent);
    if (own) return socket.end(wire(own));
    const { authorization } = request.headers;
    const headers = { "content-type": "application/json", ...(authorization && { authorization: this.#aged(authorization) }) };
    const response = await fetch(`http://${this.#node}${path}`, { method, headers, body: sent || null });
    let body = await response.text();
    if (body.includes('"access_token"')) {
      // The node may issue the same access token twice within a second. A mark tells them apart, and `#aged` removes it.
      const tokens = JSON.parse(body);
      tokens.access_token += `~${this.issued.length}~`;
      this.issued.push(tokens);
      body = JSON.stringify(tokens);
    }
    return socket.end(await this.deliver({ status: response.status, headers: { "content-type": "application/json" }, body }, path));
  }

  /**
   * @param {Request} request
   * @param {Socket} client
   */
  #upgrade(request, client) {
    const own = this.#note(request, "");
    if (own) return void client.end(wire(own));
    const node = connect({ ...split(this.#node), noDelay: true }).on("error", () => client.destroy());
    const headers = Object.entries(request.headers).filter(([name]) => name !== "sec-websocket-extensions");
    node.write([`GET ${request.url} HTTP/1.1`, ...headers.map((pair) => pair.join(": ")), "", ""].join("\r\n"));
    const [up, down] = [rewriting((payload) => Buffer.from(this.#aged(String(payload)))), rewriting((payload) => this.rewrite(payload))];
    pipeline(client, up, node, () => {});
    // The node says nothing after its handshake until it is asked, so the first bytes are that alone.
    node.once("data", (handshake) => {
      client.write(handshake);
      pipeline(node, down, client, () => {});
    });
  }

  /**
   * @param {Request} request
   * @param {string} body
   */
  #note({ url: path = "", headers }, body) {
    this.seen.push({ path, userAgent: headers["user-agent"], body });
    return this.intercept(path);
  }

  /**
   * Removes the serial numbers that this proxy appended to the access tokens in `text`. Corrupts the signature of those that count as
   * expired.
   * @param {string} text
   */
  #aged(text) {
    return text.replace(/(.{8})~(\d+)~/g, (_, end, number) => (Number(number) < this.#expired ? "AAAAAAAA" : end));
  }
}
