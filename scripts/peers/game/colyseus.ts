// The server of Colyseus for `scripts/bench game`. Its rooms have the names of Rookery's modules.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Server } from "@colyseus/core";
import { Encoder } from "@colyseus/schema";
import { WebSocketTransport } from "@colyseus/ws-transport";
import { ArenaRoom } from "./colyseus/arena.ts";
import { Swarm, Wanderers } from "./colyseus/guests.ts";
import { PhysicsRoom } from "./colyseus/physics.ts";
import { RealtimeRoom } from "./colyseus/realtime.ts";

// The whole state of 10,000 rows has to fit.
Encoder.BUFFER_SIZE = 1024 * 1024;

const http = createServer();
const server = new Server({ transport: new WebSocketTransport({ server: http }), greet: false });
server.define("wanderers", Wanderers);
server.define("swarm", Swarm);
server.define("realtime", RealtimeRoom);
server.define("arena", ArenaRoom);
server.define("physics", PhysicsRoom);
await server.listen(0, "127.0.0.1");
console.log(`peer ready client=127.0.0.1:${(http.address() as AddressInfo).port}`);
