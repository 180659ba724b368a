// A minimal WebSocket with only what the client needs. It is cheaper than the one in Node.js: all sockets read into one buffer, and frames
// pass through no stream and no EventTarget.

import { randomBytes } from "node:crypto";
import { writeSync } from "node:fs";
import net from "node:net";
import tls from "node:tls";
import { enter, type Owner } from "./owners.ts";
import { countShortage, tally } from "./tally.ts";

const [TEXT, BINARY, CLOSE, PING, PONG] = [1, 2, 8, 9, 10];
const LAST = 0x80;
const SCRATCH = Buffer.allocUnsafe(64 << 10);
const OUTGOING = Buffer.allocUnsafe(4 << 10);

/** Observes the text frames that a socket sends and receives. */
export interface Tap {
  sent(frame: string): void;
  heard(frame: string): void;
}

export class Socket {
  binaryType = "arraybuffer";
  onopen: (() => void) | undefined;
  /** Called with each message. Binary data is valid only during the call, because the buffer is reused. */
  onmessage: ((event: { data: string | Uint8Array }) => void) | undefined;
  onclose: ((event: { code: number; reason: string }) => void) | undefined;
  onerror: unknown;
  readonly #owner: Owner;
  readonly #tap: Tap;
  readonly #socket: net.Socket;
  #phase: "connecting" | "open" | "closed" = "connecting";
  /** The bytes received so far of an incomplete frame or handshake response. */
  #rest: Buffer | undefined;
  /** The frames of a message that is not complete yet. */
  #message: { kind: number; parts: Buffer[] } | undefined;

  constructor(owner: Owner, tap: Tap, url: string, protocol: string) {
    const { protocol: scheme, hostname, port, host, pathname } = new URL(url);
    const [name, isTls] = [hostname.replace(/^\[|\]$/g, ""), scheme === "wss:"];
    const onread = { buffer: SCRATCH, callback: (length: number) => this.#read(length) };
    const options = { host: name, port: Number(port || (isTls ? 443 : 80)), onread };
    this.#owner = owner;
    this.#tap = tap;
    this.#socket = isTls ? tls.connect({ ...options, servername: net.isIP(name) ? "" : name }) : net.connect(options);
    this.#socket.setNoDelay(true);
    this.#socket.on("error", countShortage).on("close", () => this.#closed(1006, ""));
    this.#socket.write(
      `GET ${pathname} HTTP/1.1\r\nHost: ${host}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n` +
        `Sec-WebSocket-Key: ${randomBytes(16).toString("base64")}\r\nSec-WebSocket-Protocol: ${protocol}\r\n\r\n`,
    );
  }

  send(data: string | Uint8Array): void {
    if (typeof data === "string") {
      this.#tap.sent(data);
      this.#write(TEXT, Buffer.from(data));
    } else this.#write(BINARY, data);
  }

  close(code = 1000): void {
    this.#write(CLOSE, Uint8Array.of(code >> 8, code & 255));
    if (this.#phase === "open") this.#socket.end();
    else this.#socket.destroy();
    this.#phase = "closed";
  }

  #write(kind: number, payload: Uint8Array): void {
    if (this.#phase !== "open") return;
    const { length } = payload;
    const maskAt = length < 126 ? 2 : length < 65_536 ? 4 : 10;
    const size = maskAt + 4 + length;
    const frame = size <= OUTGOING.length ? OUTGOING : Buffer.allocUnsafe(size);
    frame[0] = LAST | kind;
    frame[1] = 0x80 | (maskAt === 2 ? length : maskAt === 4 ? 126 : 127);
    if (maskAt === 4) frame.writeUInt16BE(length, 2);
    if (maskAt === 10) frame.writeBigUInt64BE(BigInt(length), 2);
    frame.writeInt32BE((Math.random() * 2 ** 32) | 0, maskAt);
    for (let at = 0; at < length; at++) frame[maskAt + 4 + at] = payload[at] ^ frame[maskAt + (at & 3)];
    tally.bytes_out += size;
    const written = this.#writeAtOnce(frame, size);
    if (written < size) this.#socket.write(Buffer.from(frame.subarray(written, size)));
  }

  /**
   * Writes directly to the socket's file descriptor if the stream has nothing queued, and returns how many bytes were written. On Windows
   * a socket has no descriptor.
   */
  #writeAtOnce(frame: Buffer, size: number): number {
    const socket: net.Socket & { encrypted?: boolean; _handle?: { fd?: number } } = this.#socket;
    const descriptor = socket._handle?.fd ?? -1;
    if (descriptor < 0 || socket.encrypted || socket.writableLength > 0) return 0;
    try {
      return writeSync(descriptor, frame, 0, size);
    } catch {
      // The stream waits for room, or finds the connection broken.
      return 0;
    }
  }

  #read(length: number): boolean {
    enter(this.#owner);
    tally.bytes_in += length;
    const bytes = this.#rest ? Buffer.concat([this.#rest, SCRATCH.subarray(0, length)]) : SCRATCH;
    const end = this.#rest ? bytes.length : length;
    let at = this.#phase === "connecting" ? this.#readHandshake(bytes.subarray(0, end)) : 0;
    while (this.#phase === "open" && end - at >= 2) {
      const short = bytes[at + 1] & 127;
      const from = at + (short < 126 ? 2 : short === 126 ? 4 : 10);
      if (from > end) break;
      const to = from + (short < 126 ? short : short === 126 ? bytes.readUInt16BE(at + 2) : bytes.readUIntBE(at + 4, 6));
      if (to > end) break;
      this.#hear(bytes[at], bytes.subarray(from, to));
      at = to;
    }
    this.#rest = at < end && this.#phase !== "closed" ? Buffer.from(bytes.subarray(at, end)) : undefined;
    return true;
  }

  /** Parses the handshake response. Returns the offset at which the frames begin, or 0 while the response is incomplete. */
  #readHandshake(bytes: Buffer): number {
    const end = bytes.indexOf("\r\n\r\n");
    if (end < 0) return 0;
    if (bytes.toString("latin1", 0, 12) === "HTTP/1.1 101") {
      this.#phase = "open";
      this.onopen?.();
    } else this.#socket.destroy();
    return end + 4;
  }

  #hear(head: number, payload: Buffer): void {
    const kind = head & 15;
    if (kind === PING) this.#write(PONG, payload);
    else if (kind === CLOSE) this.#closed(payload.length >= 2 ? payload.readUInt16BE(0) : 1005, payload.toString("utf8", 2));
    else if (kind === PONG) return;
    else if (head & LAST && !this.#message) {
      const data = kind === TEXT ? payload.toString() : payload;
      if (typeof data === "string") this.#tap.heard(data);
      this.onmessage?.({ data });
    } else {
      const message = this.#message ?? { kind, parts: [] };
      message.parts.push(Buffer.from(payload));
      this.#message = head & LAST ? undefined : message;
      if (head & LAST) this.#hear(LAST | message.kind, Buffer.concat(message.parts));
    }
  }

  #closed(code: number, reason: string): void {
    if (this.#phase === "closed") return;
    tally.closed += 1;
    this.close();
    enter(this.#owner);
    this.onclose?.({ code, reason });
  }
}
