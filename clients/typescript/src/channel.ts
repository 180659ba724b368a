// The chat channel objects that the application uses. Each join returns a separate object.

import { Events } from "./events.js";
import type { Message } from "./frames.js";
import { keepWritable } from "./handles.js";
import type { Answers, ChatLine } from "./protocol.js";
import type { Requester } from "./requester.js";
import { IGNORE, onAbort } from "./signals.js";

export interface ChannelEvents {
  /** A chat message, including this player's own. Each arrives once and in order. */
  message: (line: ChatLine) => void;
  /** Players joined or left. `channel.members` is already updated. */
  members: (joined: string[], left: string[]) => void;
  /** More messages were missed than the server resends. Fetch them with `history`. */
  missed: () => void;
  /** The session has left the channel. */
  left: () => void;
}

export class Channel extends Events<ChannelEvents> {
  readonly name: string;
  /** The players in the channel, as far as the server reports them. The set is changed in place, unless a store has frozen it. */
  members = new Set<string>();
  readonly #members = new Set<string>();
  #held: Message[] | null = [];
  /** The number of the last message that this object received. Another join of the same channel can make the server resend older ones. */
  #last: number;
  readonly #server: Requester;
  readonly #leave: (channel: Channel) => Promise<void>;

  /** Not for applications: get a channel from `game.channel`. */
  constructor(server: Requester, joined: Answers["channel.joined"], since: number | undefined, leave: (channel: Channel) => Promise<void>) {
    super();
    keepWritable(this);
    this.#server = server;
    this.#leave = leave;
    this.#last = since ?? joined.last;
    this.name = joined.channel;
    this.#tell({ type: "channel.joined", ...joined });
    setTimeout(() => {
      const held = this.#held ?? [];
      this.#held = null;
      for (const push of held) this.#tell(push);
    });
  }

  /** Sends a chat message, and returns its number. */
  async say(text: string, signal?: AbortSignal): Promise<number> {
    return (await this.#server.request("channel.send", { channel: this.name, text }, signal)).message;
  }

  /** Reads the history: the newest `limit` messages below the number `before`. */
  async history(which: { before?: number; limit?: number } = {}, signal?: AbortSignal): Promise<ChatLine[]> {
    return (await this.#server.request("channel.history", { channel: this.name, ...which }, signal)).messages;
  }

  /** Leaves the channel. If it was joined more than once, the session stays until every one of those objects has left. */
  leave(): Promise<void> {
    this.#held?.splice(0);
    return this.#leave(this);
  }

  /** @internal */
  hear(push: Message): void {
    if (this.#held) this.#held.push(push);
    else this.#tell(push);
  }

  #tell(push: Message): void {
    switch (push.type) {
      case "channel.message":
        if (push.message <= this.#last) return;
        this.#last = push.message;
        return this.emit("message", push);
      case "channel.joined": {
        this.#last = Math.min(this.#last, push.last);
        // After a lost connection this is how it is now: whoever came or left meanwhile is told like the others.
        const left = Array.from(this.#members).filter((player) => !push.members.includes(player));
        const joined = push.members.filter((player: string) => !this.#members.has(player));
        if (joined.length || left.length) this.#changed(joined, left);
        if (push.truncated) this.emit("missed");
        return;
      }
      case "channel.members":
        return this.#changed(push.joined, push.left);
      case "error":
        return this.emit("left");
    }
  }

  #changed(joined: string[], left: string[]): void {
    for (const player of joined) this.#members.add(player);
    for (const player of left) this.#members.delete(player);
    try {
      for (const player of this.members) if (!this.#members.has(player)) this.members.delete(player);
      for (const player of this.#members) this.members.add(player);
    } catch {
      this.members = new Set(this.#members);
    }
    this.emit("members", joined, left);
  }
}

/** Sends a request. `read` converts the answer into the result, and runs before any later message is handled. */
type Ask = <T>(message: Message, read: (answer: Message) => T) => Promise<T>;

/** Tracks a session's channel objects. The session stays in a channel until all objects for that channel have left. */
export class Channels {
  readonly #open = new Set<Channel>();
  readonly #joining = new Set<Promise<void>>();

  constructor(
    private readonly server: Requester,
    private readonly ask: Ask,
  ) {}

  join(name: string, since?: number, signal?: AbortSignal): Promise<Channel> {
    return new Promise((resolve, reject) => {
      const done = onAbort(signal, reject);
      const joining: Promise<void> = this.ask({ type: "channel.join", channel: name, since }, (joined) => {
        const channel = new Channel(this.server, joined as Message & Answers["channel.joined"], since, (left) => this.#leave(left));
        this.#open.add(channel);
        if (signal?.aborted) channel.leave().catch(IGNORE);
        else resolve(channel);
      })
        .catch(reject)
        .finally(() => {
          done();
          this.#joining.delete(joining);
        });
      this.#joining.add(joining);
    });
  }

  /** Delivers a server push to the objects of its channel. Returns whether there are any. */
  hear(push: Message): boolean {
    const channels = this.#named(push.channel ?? push.details?.channel);
    // The server has taken the session out, as it does when the player is removed from a group.
    if (push.type === "channel.left") push = { type: "error" };
    for (const channel of channels) {
      if (push.type === "error") this.#open.delete(channel);
      channel.hear(push);
    }
    return channels.length > 0;
  }

  /** Marks every channel as left. Called when the session has ended. */
  end(): void {
    for (const { name } of this.#open) this.hear({ type: "error", channel: name });
  }

  async #leave(channel: Channel): Promise<void> {
    if (!this.#open.delete(channel)) return;
    // The server takes chat requests in order, so a leave behind a join would undo that join.
    while (this.#joining.size) await Promise.all(this.#joining);
    if (!this.#named(channel.name).length) await this.server.request("channel.leave", { channel: channel.name });
    channel.hear({ type: "error" });
  }

  #named(name: string): Channel[] {
    return Array.from(this.#open).filter((channel) => channel.name === name);
  }
}
