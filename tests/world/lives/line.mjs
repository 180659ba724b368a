// Simulates one page's network: a load balancer in front of the nodes, and a switch that cuts the connection.

import { EventEmitter } from "node:events";
import { WebSocket } from "../../launch/client.mjs";

/** A page's network connection, which the test can cut. It emits `sent` or `heard` for each message, before the receiver gets it. */
export class Line extends EventEmitter {
  isUp = true;
  /** @type {() => Promise<void> | void} Holds back the answer to a sign-in. */
  hold = () => {};
  /** @type {Set<WebSocket>} */
  #sockets = new Set();

  /**
   * @param {string} balancer A host at which nothing listens.
   * @param {() => { url: string }} choose The node that answers in its place.
   */
  constructor(balancer, choose) {
    super();
    const line = this;
    const check = () => {
      if (!this.isUp) throw new Error("the network is down");
    };
    /** @param {string} url */
    const route = (url) => {
      check();
      return url.replace(`//${balancer}/`, `//${new URL(choose().url).host}/`);
    };
    this.url = `http://${balancer}`;

    /** @type {typeof fetch} */
    this.fetch = async (url, request) => {
      const response = await fetch(route(url), request);
      const body = await response.text();
      await this.hold();
      check();
      return new Response(body, response);
    };

    this.WebSocket = class extends WebSocket {
      constructor(url, protocol) {
        super(route(url), protocol);
        line.#sockets.add(this);
        // `ws` still delivers to a socket that its client has closed, and no longer reads.
        this.on("message", (frame, isBinary) => isBinary || this.readyState !== WebSocket.OPEN || line.emit("heard", JSON.parse(frame)));
      }

      send(frame) {
        if (line.isUp && typeof frame === "string") line.emit("sent", JSON.parse(frame));
        super.send(frame);
      }
    };
  }

  cut() {
    this.isUp = false;
    for (const socket of this.#sockets) socket.removeAllListeners("message").terminate();
    this.#sockets.clear();
  }
}
