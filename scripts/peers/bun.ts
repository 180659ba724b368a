// A minimal WebSocket relay on Bun's own server (uWebSockets), for `scripts/bench`. It is the counterpart of `tests/src/bin/baseline.rs`.
// `/echo` returns each message to its sender, and `/room/<name>` broadcasts it to the room.

import type { Server, ServerWebSocket } from "bun";

/** The path of a room; none for `/echo`. */
type Data = { room: string | undefined };

const server: Server<Data> = Bun.serve<Data>({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request: Request, server: Server<Data>): Response | undefined {
        const { pathname } = new URL(request.url);
        const room = pathname.startsWith("/room/") ? pathname : undefined;
        return server.upgrade(request, { data: { room } }) ? undefined : new Response("WebSocket only", { status: 426 });
    },
    websocket: {
        perMessageDeflate: false,
        open(socket: ServerWebSocket<Data>): void {
            if (socket.data.room !== undefined) {
                socket.subscribe(socket.data.room);
            }
        },
        message(socket: ServerWebSocket<Data>, message: string | Buffer): void {
            if (socket.data.room === undefined) {
                socket.send(message);
            } else {
                server.publish(socket.data.room, message);
            }
        },
    },
});
console.log(`peer ready client=127.0.0.1:${server.port}`);
