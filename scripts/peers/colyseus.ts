// A Colyseus server for `scripts/bench`, with a room that behaves like the module `echo`. A message that begins with `"all:` is broadcast,
// and any other goes back to its sender. It uses the `ws` transport on Node.js, and Bun's own on Bun. All settings are the defaults of a
// server in production.
//
// For `scripts/bench scripts`, GAME=movers has the room move entities too, and GAME=measure prints what such rooms cost and ends.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type Client, matchMaker, Room, Server, type Transport } from "@colyseus/core";
import { move, spawn } from "./movers.ts";

class Relay extends Room {
    maxClients = 1_000;
    // Thousands of players are seated before the first one comes.
    seatReservationTimeout = 120;

    onCreate(): void {
        if (process.env.GAME) {
            const movers = spawn();
            this.setSimulationInterval((elapsedMs: number): void => move(movers, elapsedMs), 100);
        }
        this.onMessage("m", (client: Client, text: string): void => {
            if (text.startsWith('"all:')) {
                this.broadcast("m", text);
            } else {
                client.send("m", text);
            }
        });
    }
}

let transport: Transport;
let port: () => number;
if ("Bun" in globalThis) {
    const { BunWebSockets } = await import("@colyseus/bun-websockets");
    const bun = new BunWebSockets({});
    transport = bun;
    // The transport does not tell which port it was given.
    port = () => (bun as unknown as { _server: { port: number } })._server.port;
} else {
    const { WebSocketTransport } = await import("@colyseus/ws-transport");
    const server = createServer();
    transport = new WebSocketTransport({ server });
    port = () => (server.address() as AddressInfo).port;
}

const server = new Server({ transport, greet: false });
server.define("relay", Relay);
await server.listen(0, "127.0.0.1");
if (process.env.GAME === "measure") {
    const microseconds = async (times: number, run: () => unknown): Promise<number> => {
        const began = performance.now();
        for (let done = 0; done < times; done++) await run();
        return ((performance.now() - began) * 1000) / times;
    };
    const create = (): Promise<number> => microseconds(500, () => matchMaker.createRoom("relay", {}));
    // The first 500 are for the compiler.
    await create();
    const [before, create_us, after] = [process.memoryUsage.rss(), await create(), process.memoryUsage.rss()];
    const movers = spawn();
    const tick_us = await microseconds(100_000, () => move(movers, 100));
    console.log(JSON.stringify({ create_us, tick_us, kib_per_match: (after - before) / 1024 / 500 }));
    process.exit(0);
}
console.log(`peer ready client=127.0.0.1:${port()}`);
