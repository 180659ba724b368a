// A mock of the studio's webhook receiver. It fails some first attempts, so that there are retries to compare.

import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

const FAILS_EVERY = 10;

/** A mock webhook receiver. For each delivery attempt it emits an event named after the webhook's type, with the webhook's data. */
export class Receiver extends EventEmitter {
  /** The bodies of all attempts, by `webhook-id`. */
  bodies = {};
  isFlaky = true;
  #count = 0;

  #server = createServer(async (request, response) => {
    const body = await text(request).catch(() => undefined);
    if (body === undefined) return;
    const id = request.headers["webhook-id"];
    const isFirst = !this.bodies[id];
    this.bodies[id] = [...(this.bodies[id] ?? []), body];
    response.writeHead(isFirst && this.#count++ % FAILS_EVERY === 0 && this.isFlaky ? 500 : 200).end();
    const { type, data } = JSON.parse(body);
    this.emit(type, data);
  });

  async listen() {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${this.#server.address().port}/webhooks`;
  }

  close() {
    this.#server.close().closeAllConnections();
  }
}
