// A benchmark player for Rookery. It sends what the TypeScript client sends for `world.send`: numbered compact inputs with the displayed
// time, and frame confirmations (docs/reference/protocol.md, "Synced state"). If the node offers packed inputs, the client's own encoder
// packs them.

import { OFFER, Packer } from "../../../clients/typescript/src/state/packing.ts";
import { Copy, Reader } from "./copy.ts";
import { Player, post, type Row, type Rows, type Seating } from "./player.ts";

const STATE = 0xc1;
const VIEW = 3;
const SCHEMA = 4;
const PACE = 5;
const MATCH_ID_BYTES = 26;
const INPUT_WITH_TIME = 3;
const CONFIRM_FRAMES = 16;
const CONFIRM_BYTES = 64 * 1024;

export class RookeryPlayer extends Player {
  decodes = false;
  copy: Copy | undefined;
  packer: Packer | undefined;
  answered: ((answer: Record<string, string>) => void) | undefined;
  channel = 0;
  timeMs = 0;
  /** The number of frames received before the last schema. Confirmations count from there. */
  framesBefore = 0;
  confirmedFrames = 0;
  unconfirmedBytes = 0;
  /** The answer to the last `session.open`. */
  opened: Record<string, string> = {};
  seq = 0;

  async join({ url, module, params, match, decodes }: Seating): Promise<void> {
    this.decodes = decodes;
    const { access_token: token } = await post(`${url}/v1/auth/guest`, {});
    await this.connect(`${url}/v1/ws`);
    this.opened = await this.ask({ type: "session.open", token, state: 1, via: url });
    const create = { type: "match.create", module, params: params && Buffer.from(JSON.stringify(params)).toString("base64") };
    this.match = match ?? (await this.ask(create)).match;
    const { seq, seat } = await this.ask({ type: "match.join", match: this.match });
    this.seq = Number(seq);
    this.seat = Number(seat);
  }

  /** Resumes the session on the node that the server offered. This happens before the first input, so nothing has to be resent. */
  async move(url: string): Promise<void> {
    if (this.inputs > 0) throw new Error("a node offered a move during the game");
    await this.connect(`${url}/v1/ws`);
    const resume = { token: this.opened.resume_token, matches: { [this.match]: this.seq } };
    const opened = await this.ask({ type: "session.open", resume, state: 1, via: url });
    if (opened.matches.length !== 1) throw new Error(`the seat was lost in a move: ${JSON.stringify(opened)}`);
    this.opened = opened;
  }

  get shownMs(): number {
    return Math.max(0, this.timeMs - this.behindMs);
  }

  send(input: ArrayLike<number>): void {
    this.write(INPUT_WITH_TIME, [++this.inputs, this.shownMs], input);
  }

  step(controls: object): void {
    if (this.packer?.prepare(controls)) this.transmit([], this.packer.pack(controls, this.confirm(), ++this.inputs, this.shownMs));
    else this.send(Buffer.from(JSON.stringify(controls)));
  }

  keys(table: string): number[] {
    return this.copy?.keys(table) ?? [];
  }

  row(table: string, key: number): Row | undefined {
    return this.copy?.row(table, key) as Row | undefined;
  }

  rows(table: string): Rows {
    return (this.copy as Copy).rows(table);
  }

  protected receive(message: Buffer, binary: boolean): void {
    if (binary && message[0] === STATE) {
      this.receiveState(message);
    } else if (!message.includes('"match.players"')) {
      const answer = JSON.parse(String(message));
      if (["error", "match.ended", "match.resend", "match.kicked"].includes(answer.type)) throw new Error(`the node sent ${message}`);
      if (answer.reason === "direct") void this.move(answer.nodes[0]);
      if (answer.id) this.answered?.(answer);
    }
  }

  receiveState(frame: Buffer): void {
    const reader = new Reader(frame, 1);
    const head = reader.varint();
    const kind = head & 7;
    if (kind === SCHEMA) {
      // In a cluster, other players' joins may bring a new view.
      if (this.inputs > 0) throw new Error("the node began the state again during the game");
      this.confirmedFrames = this.framesBefore = this.frames;
      this.channel = head >> 3;
      this.packer = undefined;
      if (this.decodes) this.copy = new Copy(JSON.parse(String(frame.subarray(reader.bit / 8 + MATCH_ID_BYTES))));
      return;
    }
    if (kind === PACE) {
      this.pace = reader.varint() / 1000;
      return;
    }
    if (kind === OFFER) this.packer = new Packer(this.channel, reader.bits(8), String(frame.subarray(reader.bit / 8)));
    if (kind > PACE) return;
    const lastMs = this.timeMs;
    this.timeMs = (kind === VIEW ? 0 : lastMs) + reader.varint();
    this.inputsShown = (kind === VIEW ? 0 : (this.inputsShown ?? 0)) + reader.varint();
    this.copy?.apply(kind, reader);
    this.unconfirmedBytes += frame.length;
    this.countFrame(this.timeMs > lastMs);
    if (kind === VIEW || this.frames - this.confirmedFrames >= CONFIRM_FRAMES || this.unconfirmedBytes >= CONFIRM_BYTES)
      this.write(0, [], []);
  }

  ask(request: object): Promise<Record<string, string>> {
    this.socket.send(JSON.stringify({ id: 1, ...request }));
    return new Promise((resolve) => {
      this.answered = resolve;
    });
  }

  write(flags: number, numbers: number[], payload: ArrayLike<number>): void {
    const bytes = [STATE];
    for (let rest of [this.channel * 8 + flags, this.confirm(), ...numbers]) {
      for (; rest > 127; rest >>>= 7) bytes.push((rest & 127) | 128);
      bytes.push(rest);
    }
    this.transmit(bytes, payload);
  }

  /** Notes that a message confirms all frames since the schema, and returns their number. */
  confirm(): number {
    this.confirmedFrames = this.frames;
    this.unconfirmedBytes = 0;
    return this.frames - this.framesBefore;
  }
}
