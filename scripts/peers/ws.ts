// A minimal WebSocket relay on Node.js with `ws`, for `scripts/bench`. It is the counterpart of `tests/src/bin/baseline.rs`. `/echo`
// returns each message to its sender, and `/room/<name>` broadcasts it to the room.

import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { type RawData, type WebSocket, WebSocketServer } from "ws";

const rooms = new Map<string, Set<WebSocket>>();

const server = createServer();
new WebSocketServer({ server }).on("connection", (socket: WebSocket, request: IncomingMessage): void => {
    socket.on("error", (): void => socket.terminate());
    const path = request.url ?? "/";
    if (!path.startsWith("/room/")) {
        socket.on("message", (data: RawData, binary: boolean): void => socket.send(data, { binary }));
        return;
    }
    const room = rooms.get(path) ?? new Set<WebSocket>();
    rooms.set(path, room.add(socket));
    socket.on("message", (data: RawData, binary: boolean): void => {
        for (const member of room) {
            member.send(data, { binary });
        }
    });
    socket.on("close", (): void => {
        room.delete(socket);
        if (room.size === 0) {
            rooms.delete(path);
        }
    });
});
server.listen(0, "127.0.0.1", 4_096, (): void => {
    console.log(`peer ready client=127.0.0.1:${(server.address() as AddressInfo).port}`);
});
