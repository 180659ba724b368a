// Performs the I/O that the session's state machine asks for: opens sockets, sets the timer, settles promises. Its only logic of its own
// prevents a reconnect loop on an unreadable frame, which the server would resend after each resume.

import { errorOf } from "./errors.js";
import { type Encoding, type Message, readFrame, writeFrame } from "./frames.js";
import { encode } from "./msgpack.js";
import type { Carrier, Frame, FrameReceiver, MakeReceiver, Transport, WithReceiver } from "./port.js";
import { reason } from "./refusal.js";
import type { Effect, Input, Session } from "./session.js";
import { IGNORE, onAbort } from "./signals.js";

/** The part of the WebSocket API that this client uses. Browsers' WebSocket and the `ws` package both provide it. */
export interface SocketLike {
  binaryType: string;
  readonly readyState?: number;
  // biome-ignore lint/suspicious/noExplicitAny: the events of the known implementations have different types.
  onopen: any;
  // biome-ignore lint/suspicious/noExplicitAny: as above.
  onmessage: any;
  // biome-ignore lint/suspicious/noExplicitAny: as above.
  onclose: any;
  // biome-ignore lint/suspicious/noExplicitAny: as above.
  onerror: any;
  send(frame: string | Uint8Array<ArrayBuffer>): void;
  close(code?: number): void;
}

export type SocketClass = new (url: string, protocol: string) => SocketLike;

export interface Answer {
  answer: Message | null;
  seat?: number;
}

export interface DriverHooks {
  WebSocket: SocketClass;
  encoding: Encoding;
  /** Receives the session's events: changes of the connection's state, match events and server pushes. */
  hear(effect: Effect & { do: "link" | "match" | "push" }): void;
  renew(): void;
  /** Used to check over HTTP whether a stopped server is back. Without it, the driver just tries to open sockets. */
  fetch?: typeof globalThis.fetch | undefined;
  /** Called when the transport switches between socket and datagrams. Without this hook, the session does not request datagrams. */
  changed?: ((transport: Transport) => void) | undefined;
}

interface Waiting {
  resolve(answer: unknown): void;
  reject(error: unknown): void;
  read(answer: Answer): unknown;
  /** Removes the listener from the call's abort signal. */
  done: (() => void) | undefined;
}

// The longest time that timers take.
const TIMER_MAX = 2 ** 31 - 1;
// The device's own clock is adjusted by less than this.
const JUMP_MS = 1000;
// The first byte of a frame of synced state.
const STATE_FRAME = 0xc1;
const OPEN = 1;
// So many unreadable frames, each within this time of the one before, stop the session.
const UNREADABLE_MAX = 3;
const UNREADABLE_MS = 30_000;
// A socket that refuses a frame itself reports only a break. So after some sessions in a row that were this brief, connecting backs off.
const BRIEF_MS = 1000;
const BRIEF_MAX = 4;
const BRIEF_PAUSE_MAX_MS = 4000;

export class Driver {
  /** The access token with which the session was opened last. */
  openedWith: string | undefined;
  #openingWith: string | undefined;
  #calls = new Map<number, Waiting>();
  #lastCall = 0;
  #socket: SocketLike | null = null;
  #number = 0;
  /** Routes the session's frames over datagrams or the socket. Set only if the node has offered datagrams. */
  #carrier: Carrier | undefined;
  /** Handles a frame received on the current socket. */
  #take: (frame: Frame) => void = IGNORE;
  /** A second socket and its number, while the session tries to move to the node that owns its matches. */
  #branch: { number: number; socket: SocketLike | null } | null = null;
  /** The probe sockets to other nodes (`session.probes`), by URL. A failed one stays in the map, so that it is not opened again. */
  #probes = new Map<string, { socket: SocketLike | null; isOpen: boolean }>();
  /** Aborts the HTTP request that checks whether a stopped server is back before a socket is opened. */
  #knocking: AbortController | undefined;
  #pause: ReturnType<typeof setTimeout> | undefined;
  #onlineAt = -BRIEF_MS;
  #briefs = 0;
  #unreadable = 0;
  #unreadableAt = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timerAt = 0;
  // What a handler asks for while effects are carried out waits for its turn: inputs leave in the order of their numbers.
  #inputs: Input[] = [];
  #isBusy = false;
  #receiver: FrameReceiver | undefined;
  /** The wall clock minus the monotonic clock at the last check. A jump in it suggests that the device has slept. */
  #skew = Number.POSITIVE_INFINITY;

  constructor(
    readonly session: Session,
    private readonly hooks: DriverHooks,
  ) {
    const make = (globalThis as WithReceiver).rookeryReceiver;
    if (make) this.receiver(make);
  }

  feed(input: Input): void {
    let now = performance.now();
    if (this.#isBusy) this.#inputs.push(input);
    if (this.#hasJumped(now)) this.#inputs.push({ type: "hint" });
    if (this.#isBusy) return;
    this.#isBusy = true;
    for (let next: Input | undefined = input; next; next = this.#inputs.shift()) {
      if (next !== input) now = performance.now();
      for (const effect of this.session.step(now, next)) {
        try {
          this.#perform(effect);
        } catch (error) {
          // The effects behind this one still have to be performed.
          this.#inputs.push({ type: "fault", error });
        }
      }
      this.#probe();
    }
    this.#isBusy = false;
    const wakeAt = this.session.nextWake();
    const isNever = wakeAt === Number.POSITIVE_INFINITY;
    // Each frame and input of a match puts the wake off. One that comes too early does nothing, and costs less than so many timers.
    const isFrequent = input.type === "heard" || input.type === "send" || input.type === "latest";
    if (isFrequent && !isNever && now < this.#timerAt && this.#timerAt <= wakeAt) return;
    clearTimeout(this.#timer);
    this.#timerAt = wakeAt;
    if (isNever) return;
    // A millisecond more, because timers may come a little early.
    this.#timer = setTimeout(() => this.feed({ type: "wake" }), Math.min(Math.max(0, wakeAt - performance.now()) + 1, TIMER_MAX));
  }

  /** Makes the session recheck its connection and the server's time, if the device may have slept. */
  noticeSleep(): void {
    if (this.#hasJumped(performance.now())) this.feed({ type: "hint" });
  }

  /**
   * Whether the wall clock has jumped ahead of the monotonic clock since the last check. That suggests a sleep, during which most systems
   * pause the monotonic clock. Setting the wall clock forward looks the same.
   */
  #hasJumped(now: number): boolean {
    const before = this.#skew;
    this.#skew = Date.now() - now;
    return this.#skew > before + JUMP_MS;
  }

  /**
   * Passes an application request to the session, and returns a promise of its result. `read` converts the answer into the result, before
   * any later message is handled.
   */
  ask<T>(input: (call: number) => Input, read: (answer: Answer) => T, signal?: AbortSignal): Promise<T> {
    this.#lastCall += 1;
    const call = this.#lastCall;
    return new Promise<T>((resolve, reject) => {
      const done =
        signal &&
        onAbort(signal, (why) => {
          this.#calls.delete(call);
          this.feed({ type: "cancel", call });
          reject(why);
        });
      this.#calls.set(call, { read, resolve, reject, done });
      this.feed(input(call));
    });
  }

  /** Resumes the session on a new socket with this access token. The session then belongs to that token's sign-in. */
  reopen(token: string): void {
    if (this.#socket) this.#broken(this.#number);
    this.feed({ type: "token", token });
  }

  /** Gets or creates the receiver of the session's synced state. A session that had not requested synced state reconnects to do so. */
  receiver(make: MakeReceiver): FrameReceiver {
    if (!this.#receiver) {
      this.#receiver = make(errorOf, (why) => this.hooks.hear({ do: "push", message: { type: "error", ...why } }));
      this.feed({ type: "state", datagrams: !!(this.hooks.changed && this.#receiver.carry) });
    }
    return this.#receiver;
  }

  #perform(effect: Effect): void {
    switch (effect.do) {
      case "connect":
        this.#briefs = performance.now() < this.#onlineAt + BRIEF_MS ? this.#briefs + 1 : 0;
        if (this.#briefs <= BRIEF_MAX) return this.#knock(effect.socket, effect.url);
        this.#pause = setTimeout(
          () => this.#knock(effect.socket, effect.url),
          Math.min((this.#briefs - BRIEF_MAX) * BRIEF_MS, BRIEF_PAUSE_MAX_MS),
        );
        return;
      case "branch":
        return this.#connectBranch(effect.socket, effect.url);
      case "switch": {
        const socket = this.#branch?.socket;
        this.#branch = null;
        this.#close();
        return socket ? this.#use(effect.socket, socket) : undefined;
      }
      case "say":
        if (effect.message.type === "session.open") this.#openingWith = effect.message.token;
        if (effect.socket !== this.#branch?.number) return this.#say(effect.message);
        return this.#branch.socket?.send(writeFrame(this.hooks.encoding, effect.message) as string);
      case "write":
        return this.#write(effect.frame);
      case "close":
        return effect.socket === this.#branch?.number ? close(this.#branch.socket) : this.#close();
      case "renew":
        return this.hooks.renew();
      case "answer": {
        const waiting = this.#finish(effect.call);
        try {
          if (waiting) return waiting.resolve(waiting.read(effect));
        } catch (error) {
          waiting?.reject(error);
        }
        // Nobody has got the seat: the call was aborted just now, or its answer could not be read.
        if (effect.seat) this.feed({ type: "leave", seat: effect.seat, call: 0, detach: effect.answer?.rejoined && effect.answer.lasting });
        return;
      }
      case "refuse":
        return this.#finish(effect.call)?.reject(errorOf(effect.refusal));
      case "link":
        if (effect.state === "online") {
          this.#onlineAt = performance.now();
          this.openedWith = this.#openingWith;
          this.#carry();
        }
        return this.hooks.hear(effect);
      case "match":
      case "push":
        return this.hooks.hear(effect);
    }
  }

  #finish(call: number): Waiting | undefined {
    const waiting = this.#calls.get(call);
    this.#calls.delete(call);
    waiting?.done?.();
    return waiting;
  }

  #say(message: Message): void {
    const frame = writeFrame(this.hooks.encoding, message);
    const max = this.session.frameMax;
    // A character of a string takes three bytes at most.
    const { length } = typeof frame === "string" && frame.length * 3 > max ? encode(frame) : frame;
    if (length > max && message.type !== "session.open") this.feed({ type: "too_large", id: message.id as number });
    else this.#write(frame);
  }

  readonly #write = (frame: Frame): void => (this.#carrier ?? this.#socket)?.send(frame as string);

  #carry(): void {
    const [offer, socket, { encoding, changed }] = [this.session.opened?.datagrams, this.#socket, this.hooks];
    if (!offer || !socket || !changed) return;
    // The carrier's last words may find the socket closed, of which browsers complain.
    const write = (frame: Frame) => (socket.readyState ?? OPEN) === OPEN && socket.send(frame as string);
    this.#carrier = this.#receiver?.carry?.(offer, { isText: encoding === "json", write, hear: this.#take, changed });
  }

  /**
   * Opens a socket. If the server is known to be stopped, first checks that it answers an HTTP request, because browsers delay new sockets
   * after many failures: Chromium by up to 5 s, Firefox by up to a minute. A node refuses this request before it counts against a rate
   * limit, and a proxy without a node answers 5xx.
   */
  #knock(number: number, url: string): void {
    const { fetch } = this.hooks;
    if (!fetch || !this.session.isParked) return this.#connect(number, url);
    this.#knocking = new AbortController();
    const { signal } = this.#knocking;
    const failed = () => this.#broken(number);
    fetch(`${url}/v1/auth/guest`, { signal }).then(
      ({ status }) => (status < 500 && !signal.aborted ? this.#connect(number, url) : failed()),
      failed,
    );
  }

  #connect(number: number, url: string): void {
    this.#close();
    // A probe that is open is used: behind a load balancer another socket might reach the silent node again.
    const probe = this.#probes.get(url);
    const socket = probe?.isOpen ? probe.socket : this.#tryDial(number, url);
    if (!socket) return;
    if (probe?.isOpen) {
      this.#probes.delete(url);
      this.feed({ type: "connected", socket: number });
    }
    this.#use(number, socket);
  }

  #connectBranch(number: number, url: string): void {
    const socket = this.#tryDial(number, url);
    this.#branch = { number, socket };
    if (socket) this.#listen(number, socket);
  }

  #tryDial(number: number, url: string): SocketLike | null {
    try {
      return this.dial(url);
    } catch {
      this.#broken(number);
      return null;
    }
  }

  #use(number: number, socket: SocketLike): void {
    this.#socket = socket;
    this.#number = number;
    this.#listen(number, socket, this.#receiver);
  }

  #listen(number: number, socket: SocketLike, receiver?: FrameReceiver): void {
    socket.onopen = () => this.feed({ type: "connected", socket: number });
    socket.onclose = ({ code, reason }: { code: number; reason: string }) => this.feed({ type: "closed", socket: number, code, reason });
    const hear = (message: unknown) => this.feed({ type: "heard", socket: number, message: message as Message });
    const take = receiver?.connection(this.#write, hear) ?? hear;
    const guarded = (action: (frame: Frame) => void) => (frame: Frame) => {
      try {
        action(frame);
      } catch (error) {
        // Nonsense on a second socket costs only that one.
        if (socket === this.#socket) this.#failToRead(error);
        else this.#broken(number);
      }
    };
    const takeFrame = guarded((frame) => take(frame[0] === STATE_FRAME ? (frame as Uint8Array) : readFrame(frame)));
    const arrive = guarded((frame) => (socket === this.#socket && this.#carrier ? this.#carrier.fromSocket(frame) : takeFrame(frame)));
    if (socket === this.#socket) this.#take = takeFrame;
    socket.onmessage = ({ data }: { data: string | ArrayBuffer | Uint8Array }) => {
      // A socket that gives a view may reuse its bytes. Nothing but a carrier keeps those of a frame of synced state.
      const isReady = typeof data === "string" || (data instanceof Uint8Array && data[0] === STATE_FRAME && !this.#carrier);
      arrive(isReady ? data : new Uint8Array(data));
    };
  }

  #failToRead(error: unknown): void {
    const now = performance.now();
    this.#unreadable = now < this.#unreadableAt + UNREADABLE_MS ? this.#unreadable + 1 : 1;
    this.#unreadableAt = now;
    if (this.#unreadable % UNREADABLE_MAX) this.feed({ type: "fault", error });
    else this.feed({ type: "signed_out", refusal: reason("bad_message", `a frame cannot be read: ${error}`) });
  }

  #broken(socket: number): void {
    this.feed({ type: "closed", socket, code: 1006, reason: "" });
  }

  /** Opens the probe sockets that the session wants to other nodes, and closes those it no longer wants. */
  #probe(): void {
    const wanted = this.session.probes;
    if (!wanted.length && !this.#probes.size) return;
    for (const [url, { socket }] of this.#probes) {
      if (wanted.includes(url)) continue;
      this.#probes.delete(url);
      close(socket);
    }
    for (const url of wanted) {
      if (this.#probes.has(url)) continue;
      const probe = { socket: null as SocketLike | null, isOpen: false };
      this.#probes.set(url, probe);
      try {
        probe.socket = this.dial(url);
      } catch {
        // The page may not connect there, so that node is not reached.
        continue;
      }
      probe.socket.onopen = () => {
        probe.isOpen = true;
        this.feed({ type: "reached", url });
      };
      probe.socket.onclose = () => {
        probe.isOpen = false;
      };
    }
  }

  dial(url: string, encoding: Encoding = this.hooks.encoding): SocketLike {
    return dial(this.hooks.WebSocket, url, encoding);
  }

  #close(): void {
    clearTimeout(this.#pause);
    this.#knocking?.abort();
    this.#carrier?.close();
    this.#carrier = undefined;
    close(this.#socket);
    this.#socket = null;
  }
}

export function dial(WebSocket: SocketClass, url: string, encoding: Encoding): SocketLike {
  // The package `ws` sends no User-Agent, without which firewalls block it. Other classes may take something else in the place of its options.
  const options = WebSocket.prototype?.terminate ? [{ headers: { "user-agent": "rookery" } }] : [];
  const socket = new WebSocket(`${url.replace(/^http/, "ws")}/v1/ws`, `rookery.v1.${encoding}`, ...(options as []));
  socket.binaryType = "arraybuffer";
  // `ws` reports an error when a socket is closed that was never open.
  socket.onerror = IGNORE;
  return socket;
}

export function close(socket: SocketLike | null): void {
  if (!socket) return;
  socket.onopen = socket.onclose = socket.onmessage = IGNORE;
  try {
    socket.close();
  } catch {
    // Some sockets throw when they are closed before they are open. Nothing is heard of them any more.
  }
}
