// The messages of the client protocol, version 1: what a client may ask, what it is answered, and what the server says by itself.
// Made from docs/reference/protocol.md. Change the server's types, then run `ROOKERY_WRITE_GOLDEN=1 npm test`.

/** A value that belongs to the match logic: JSON for modules of codec `json`, bytes for those of codec `binary`. */
export type Payload = unknown;

/** Why the server refuses. Codes are never renamed; take one that is not here as `internal`. */
export type ErrorCode =
  /** The frame is malformed, or a field is missing or invalid; `message` has the details. The 20th malformed frame within a minute closes the socket. Fix the request. Retrying it unchanged fails again. */
  | "bad_message"
  /** No request has this `type`. Do not retry. The node may run an older version. */
  | "unknown_type"
  /** A size limit was exceeded: by a frame (the socket is then closed with 1009), a chat message, a status, or the number of watched players. `details.max` has the limit, where one applies. Send less data. */
  | "too_large"
  /** The token is missing, expired or revoked, or the name or password is wrong. Every request before `session.open` also gets this code. Refresh the access token or sign in again, then open the session. */
  | "unauthenticated"
  /** The player is not allowed to do this. For example: the module does not allow `match.create` or `match.quick`, a module's storage is read-only for players, only the party's leader may do it, or a newer connection of the player has the seat. If one of the game's gates refused, `details.reason` has its explanation. Do not retry. */
  | "forbidden"
  /** The session (for account calls: the IP address) exceeded a rate in `limits.*`, or the player exceeded their quota on the node, whose configuration key is in `details.setting`. A limited chat message always gets this answer. Limited inputs without `id` may be dropped without one; `match.resend` then asks again for the numbered ones. Wait for `details.retry_ms`, then retry. */
  | "rate_limited"
  /** The node has not joined its cluster yet, or the cluster refuses it. A database outage does not cause this code. Open the session on another node, or retry shortly. */
  | "not_ready"
  /** The node is draining and opens no more sessions. The socket is closed with 1001. Open the session on one of `details.nodes`. */
  | "draining"
  /** The database or another node cannot be reached. A write may still have been applied. An input that arrives out of order also gets this code, with the expected number in `details.n`. Retry shortly, after `details.retry_ms` if present. For inputs, resend from `details.n`. */
  | "unavailable"
  /** An internal server error. The node's log has the details. Report it to the operator. */
  | "internal"
  /** No match has this id or name. Look for another match. */
  | "match.not_found"
  /** No seat is free. Join another match, or try again later. */
  | "match.full"
  /** The match accepts no more players, or is over. If it is over, `details.status` is `ended`, `failed` or `lost`. While its record is kept (`matches.records_for`), its players also get `details.result` as in `match.ended` (base64 text for `binary` modules, in MessagePack too) or `details.reason` as in `match.failed`. Look for another match. */
  | "match.closed"
  /** The match logic rejected the player, or rejected the `params` at its start. `details.reason` has its explanation. Show the reason to the player, or change the request. */
  | "match.refused"
  /** The session has no seat in the match. Join it first. */
  | "match.not_joined"
  /** The session has joined `limits.matches_per_session` matches, or the player has created `limits.created_per_player` live matches, or the player already has a seat in another zone of the world, through any session (`details.zone`, `details.match`). Leave a match first, or let the match logic transfer the player to the next zone. */
  | "match.too_many"
  /** The match logic failed on the input or the join, and the call was undone; `details.reason` says how. The input still counts as applied and is acknowledged. An input that is pending when the match fails permanently also gets this code. Continue with the next input. */
  | "match.input_failed"
  /** The client cancelled the join with `match.abort` before it reached the match. Join again if the seat is still wanted. */
  | "aborted"
  /** No module of this name or version is published. Ask for another module. */
  | "module.not_found"
  /** The module cannot be used, or it failed when the match was created. `details.reason` says why. Report it to the module's author. */
  | "module.invalid"
  /** The module is not signed by a key that the cluster trusts (signatures). `details.reason` is `unsigned`, `other_key` or `malformed`. Use another module, or retry after it has been signed. */
  | "module.unsigned"
  /** Operators only: the limit on modules or on versions of one module (`details.limit`) is reached. Remove some first. */
  | "module.too_many"
  /** Operators only: the version cannot be removed, because live matches run it or it is the module's current version. End the matches, or publish a newer version. */
  | "module.in_use"
  /** The name belongs to a live match (`details.match` is its id), to an account, or to a group. Join that match, or choose another name. */
  | "name.taken"
  /** The queue does not exist, or the player has no such ticket: it was used or cancelled, or it expired and the player was notified. Join a queue again. */
  | "queue.unknown"
  /** The queue has reached its limit of waiting tickets (`details.max_waiting`). Try again later. */
  | "queue.full"
  /** The player (`details.ticket`) or a member of the party (`details.player`) already has a ticket in this queue. Keep that ticket, or cancel it with `queue.leave` first. */
  | "queue.already_waiting"
  /** No party has this code, the player is not in a party, or the named player is not a member. Check the code or the player's id. */
  | "party.not_found"
  /** The party is full, or is larger than a team of the queue (`details.members_max`). Use a smaller party. */
  | "party.full"
  /** The channel's name is malformed, or names a world or player that does not exist. Fix the name. */
  | "channel.invalid"
  /** Only players with a seat in a match, or members of a group, may use its channel. Join the match or the group first. */
  | "channel.forbidden"
  /** The session has joined `limits.channels_per_session` channels. Leave a channel first. */
  | "channel.too_many"
  /** The value does not have the expected version. `details.version` is the current one, or `""` if there is no value. Read the value again, and retry with its version. */
  | "storage.conflict"
  /** There is no such value. Treat the value as not set. */
  | "storage.not_found"
  /** The value is larger than `limits.storage_value`, or the player already has `limits.storage_values` values. Store less, or delete other values. */
  | "storage.too_large"
  /** A zone of the world is not running; `details.why` has the reason. Try again after `details.retry_ms`. */
  | "world.not_online"
  /** There is no such world, or it has no such zone. Call `world.list` for the worlds and zones that exist. */
  | "world.not_found"
  /** Operators only: no node has this name. Check the name with `rookery status`. */
  | "node.not_found"
  /** The module has no function of this name that the caller may call. Check the name against the module's `functions`. */
  | "function.not_found"
  /** The function refused the call, and nothing was written. `details.reason` has its explanation. Show the reason to the player, or change the request. */
  | "function.refused"
  /** The function threw an error or exceeded a limit, and nothing was written. Report it to the module's author. */
  | "function.failed"
  /** The module declares no leaderboard of this name. Check the name against the module's `leaderboards`. */
  | "leaderboard.not_found"
  /** No player has this id. Check the id. */
  | "player.not_found"
  /** No group has this id. A group may have been dissolved. Look for another group with `group.list`. */
  | "group.not_found"
  /** A limit on friends, invitations, blocks, groups or a group's members is reached. Remove some first, or choose another group. */
  | "relation.full"
  /** Account calls only: the node has no sign-in provider of this name. `details.providers` has the names of those that it has. Check the name against the node's configuration. */
  | "provider.unknown"
  /** Account calls only: nothing was linked or unlinked, and `details.reason` says why. Tell the player, who may sign in to the other account instead. */
  | "account.conflict";

/** The request with this `id` was refused and had no effect, unless the code says otherwise. Without `id` the error concerns a request that had none, or the connection. */
export interface Refusal {
  /** The machine-readable error code. */
  code: ErrorCode;
  /** A human-readable message. It may change from version to version. */
  message: string;
  /** Machine-readable details. Which keys are present depends on the code. */
  details: Record<string, unknown>;
  /** Whether the cause is temporary: the same request may succeed later, after `details.retry_ms` if present. */
  retry?: boolean;
}

/** The session to resume, and what the client has already received. */
export interface Resume {
  /** The `resume_token` of the previous session. */
  token: string;
  /** The matches that the client was in, by id, each with the highest `seq` without `key` that it has received. `session.opened` reports them under `matches` and `gone`. Default: none. */
  matches?: Record<string, number>;
  /** The channels that the client was in, each with the number of the last message that it has received. They are joined as by `channel.join` with that number as `since`. The answers arrive as pushes without `id`, errors with `details.channel`. Default: none. */
  channels?: Record<string, number>;
  /** 1 asks for the last state of a match that has ended meanwhile. It is then reported under `matches`, and what was missed follows with its end. A session with `state` gets that for matches with synced state in any case. Default: 0. */
  last?: number;
  /** The matches whose `match.settled` the client still awaits, by id, each with the `receipt` of its `match.ended`. Default: none. */
  unconfirmed?: Record<string, number>;
}

/** A match in which a resumed session still has its seat. */
export interface ResumedMatch {
  /** The match's id. */
  match: string;
  /** The player's seat. */
  seat: number;
  /** The client will receive the outputs with a `seq` above this one. */
  seq: number;
  /** The number of the seat's last applied input: resend the inputs above it. */
  n: number;
  /** How payloads of the match are written. */
  codec: "json" | "binary";
}

/** A match that the client named in `resume.matches` and that this session has no seat in. */
export interface GoneMatch {
  /** The match, as the client named it. */
  match: string;
  /** Why the session has no seat. `join_again`: it is unknown whether the player still has a seat, and `match.join` finds out. This is reported when the match's owner does not answer within a second, for all matches beyond the first 64, and for all when `resume.token` is no longer valid. `moved`: the player was transferred to the match `to`; join that one. `moving`: the player was transferred, but the destination was not known within a second; name the match again in another `session.open` shortly. `ended`, `failed`, `lost`: the match is over. */
  why: string;
  /** The match's result, as in `match.ended`. Only its players get it. */
  result?: Payload;
  /** The match that the player was transferred to. */
  to?: string;
}

/** How to reach the node by WebTransport. Nothing changes on the socket for a client that does not connect. */
export interface DatagramOffer {
  /** The URL to connect to, with `?ticket=` and the ticket appended. */
  url: string;
  /** The SHA-256 hashes of the certificates that the node may present, in hexadecimal. If the list is empty, a certificate authority has signed the node's certificate. */
  hashes: string[];
  /** A token that ties one WebTransport connection to this socket. It is valid once, for 10 s, and on this node only. */
  ticket: string;
}

/** One entry of `match.listed`. */
export interface ListedMatch {
  /** The match's id. */
  match: string;
  /** The match's module. */
  module: string;
  /** How many players have a seat. */
  players: number;
  /** The most players that the match takes. */
  max_players: number;
  /** Keys and values that the match logic has set, for display and filtering. */
  label: Record<string, string>;
  /** Whether the match takes players now. */
  joinable: boolean;
  /** `true` if the match has a password; absent otherwise. */
  locked?: boolean;
  /** The node that runs the match. */
  node: string;
}

/** One entry of `match.mine_listed`. */
export interface OwnMatch {
  /** The match's id. */
  match: string;
  /** The match's module. */
  module: string;
  /** Keys and values that the match logic has set, such as whose turn it is. */
  label: Record<string, string>;
  /** The match's status: `running`, `sleeping`, or `waiting` while it is parked or its node does not answer. A waiting match has an empty label, and the player may have left it. */
  status: string;
}

/** A player and their seat. */
export interface PlayerInfo {
  /** The seat: a small number that is never reused within the match. */
  seat: number;
  /** The player's id, or `bot:<seat>` for a bot. */
  player: string;
  /** The display name. */
  name: string;
  /** The seat's role. */
  role: "player" | "spectator" | "bot";
}

/** A seat that was given up. */
export interface Departure {
  /** The seat. */
  seat: number;
  /** Why the seat was freed. `timed_out`: the player did not reconnect within the grace period. */
  reason: "left" | "timed_out" | "kicked" | "transferred" | "ended";
}

/** A player in a formed match. */
export interface MatchedPlayer {
  /** The player's id. */
  player: string;
  /** The display name. */
  name: string;
  /** The player's team, from 0. */
  team: number;
}

/** One chat message. */
export interface ChatLine {
  /** The message's number in the channel, from 1 without gaps. */
  message: number;
  /** The sender: a player's id, or `match:<id>` for a match. Outside of its own channel a private match is `match:private`. */
  from: string;
  /** The text. */
  text: string;
  /** When it was written, in Unix milliseconds by the database's clock. */
  at: number;
}

/** A player's presence. */
export interface PlayerPresence {
  /** The player's id. */
  player: string;
  /** Whether a session of the player has a socket on any node, or had one in the last 3 s. */
  online: boolean;
  /** What the player set by `presence.set`. */
  status: string | null;
  /** The match that the player joined last and is still in, leaving out private ones. Its changes are not pushed. */
  match?: string;
}

/** One value. */
export interface StoredValue {
  /** The value's key. */
  key: string;
  /** The value. If a module with the codec `binary` stored it, it is base64 text in JSON and raw bytes in MessagePack. */
  value: Payload;
  /** The value's version, for `version` of `storage.put` and `storage.delete`. */
  version: string;
}

/** A world, as players see it. */
export interface WorldState {
  /** The world's name. */
  world: string;
  /** Whether players can enter: none of its zones is missing. */
  online: boolean;
  /** Why the world is not online. */
  why?: string;
  /** The world's zones. */
  zones: ZoneState[];
}

/** A zone, as players see it. */
export interface ZoneState {
  /** The zone's name. */
  zone: string;
  /** The id of the match that currently runs the zone. */
  match?: string;
  /** The zone's state: `running`, `moving` or `missing`. */
  state: string;
  /** How many players are in the zone. */
  players: number;
  /** The zones that a player can walk to from here. */
  neighbours?: string[];
}

/** One score on a leaderboard. */
export interface LeaderboardEntry {
  /** The score's owner: a player's id, or any text that the module chose. */
  owner: string;
  /** The owner's display name, if it has one. */
  name?: string;
  /** The score. */
  score: number;
  /** The rank, from 1. */
  rank: number;
  /** `true` when the rank is an estimate. */
  estimated?: boolean;
  /** When the score was reached, in Unix milliseconds. */
  at: number;
  /** The JSON that was submitted with the score. */
  data?: Payload;
}

/** A seat of the player. */
export interface CurrentSeat {
  /** The match's id. */
  match: string;
  /** The match's module. */
  module: string;
  /** The seat's role. */
  role: "player" | "spectator" | "bot";
}

/** A seat that a match keeps free for the player. */
export interface ReservedSeat {
  /** The match's id. */
  match: string;
  /** The ticket. `queue.leave` with it frees the seat. */
  ticket: string;
  /** The queue that has formed the match. */
  queue: string;
  /** The player's team. */
  team: number;
}

/** A ticket of the player that has no match yet. */
export interface WaitingTicket {
  /** The ticket. */
  ticket: string;
  /** The name of the ticket's queue. */
  queue: string;
  /** How long the ticket has waited. */
  waited_ms: number;
}

/** A player who was found by name. */
export interface FoundPlayer {
  /** The player's id. */
  player: string;
  /** The name as the player writes it. */
  name: string;
  /** Whether the player signs in with this name and a password. Any other player can take the same name. */
  registered: boolean;
}

/** A friendship, a block, or a membership in a group. */
export interface Relation {
  /** The kind of relation. */
  kind: "friend" | "block" | "member";
  /** The other player of a friendship or a block, or the member of a group. */
  player: string;
  /** The display name of `player`. */
  name?: string;
  /** For a membership: the group's id. */
  group?: string;
  /** For a membership: the group's name. */
  group_name?: string;
  /** Between friends, `asked` means that the receiver of this message asked, and `invited` that the other player did. In a group, `asked` means that `player` asked, and `invited` that the group did. */
  state: "active" | "invited" | "asked" | "none";
  /** For a membership: the member's role. */
  role?: "owner" | "admin" | "member";
  /** When the relation last changed, in Unix milliseconds. */
  at: number;
}

/** A lasting group of players, such as a clan. */
export interface Group {
  /** The group's id. */
  group: string;
  /** The group's name. */
  name: string;
  /** Whether anybody may join without being accepted. */
  open: boolean;
  /** The number of members. */
  members: number;
  /** The largest number of members. */
  max_members: number;
}

/** One notification. */
export interface Notification {
  /** The notification's number among the player's, from 1. */
  number: number;
  /** The kind that the sender gave it, such as `gift`. */
  kind: string;
  /** The JSON that the sender gave it. */
  data?: Payload;
  /** The module that sent it, if one did. */
  module?: string;
  /** When it was sent, in Unix milliseconds. */
  at: number;
}

/** One region of the cluster. */
export interface Region {
  /** The region's name. */
  region: string;
  /** The client URLs of its nodes. */
  nodes: string[];
}

/** A mod. Its texts are untrusted: show them as plain text, never as markup. */
export interface ListedModule {
  /** The mod's name, `MODDER.NAME`. */
  module: string;
  /** The modder, as the operator has named them. */
  modder: string;
  /** The version in the mod's manifest. */
  version: string;
  /** The mod's title, up to 64 characters; its name if the manifest has no title. */
  title: string;
  /** The mod's author, up to 64 characters; the modder if the manifest has no author. */
  author: string;
  /** The mod's description, up to 500 characters. */
  description: string;
  /** How many players are connected to the mod's matches, as of a few seconds ago. */
  players: number;
}

/** A moment that a match has marked. */
export interface Mark {
  /** The match time. */
  at: number;
  /** The text that the match gave the mark. */
  text: string;
}

/** The fields of each request. */
export interface Requests {
  /** Opens the session. It must be the first request of every connection, within 10 s. Refused with `unauthenticated`, `forbidden`, `not_ready`, `draining`. */
  "session.open": {
    /** An access token. A valid `resume.token` replaces one that has expired. Default: none. */
    token?: string;
    /** The previous session, when reconnecting. Default: none. */
    resume?: Resume;
    /** 1 asks for synced state in binary frames. Default: 0, which delivers the state's rows as published values. */
    state?: number;
    /** The URL that the client connected to. If it is given, the node may offer a direct connection to the owner of the client's matches. Default: none. */
    via?: string;
    /** 1 asks for datagrams beside the socket. Default: 0. */
    datagrams?: number;
  };
  /** Returns the node's time, and tests the connection. WebSocket pings are answered too. */
  "session.ping": {
    /** A number that comes back in the answer, such as the client's own time. Default: none. */
    t?: number;
  };
  /** Ends the session. The player's seats are freed at once, without the grace period of a lost connection. */
  "session.close": Record<never, never>;
  /** Creates a match on a node that has capacity. The creator is not seated: join the match next. To find or create a match by name, create it, and join the name if the answer is `name.taken`. Refused with `module.not_found`, `module.unsigned`, `module.invalid`, `forbidden`, `name.taken`, `match.too_many`, `match.refused`, `match.closed`. */
  "match.create": {
    /** The match's module: `name` for its newest version, or `name@digest` for a specific one. */
    module: string;
    /** Parameters that are passed to the match logic's `start`. Default: nothing. */
    params?: Payload;
    /** Whether the match is left out of `match.list`, `match.quick` and presence. Anybody who is given its id or name can join it. Default: `false`. */
    private?: boolean;
    /** A name by which the match can be joined while it lives, 1 to 64 of a-z, 0-9, `-` and `_`. No other live match may have it. Default: none. */
    name?: string;
    /** Whether the node generates a room code for the match: 8 letters and digits, by which it can be joined while it lives. The match is then private, and cannot have a `name`. Default: `false`. */
    code?: boolean;
    /** A password of at most 256 bytes, which every new seat needs, also the creator's. Default: none, which an empty text also means. */
    password?: string;
  };
  /** Joins the module's open match with the most connected players, or creates one. Concurrent requests, on any nodes, never create a match while another has a free seat. It considers only matches of the module version that a new match would get. Refused with `module.not_found`, `module.unsigned`, `module.invalid`, `forbidden`, `match.too_many`, `match.refused`, `match.input_failed`. */
  "match.quick": {
    /** The match's module, as in `match.create`. */
    module: string;
    /** Keys and values that the match's label must have. A boolean or a number counts as its text. Default: none. */
    label?: Record<string, string | number | boolean>;
    /** Parameters for the new match, if one is created. Default: nothing. */
    params?: Payload;
    /** Data that is passed to the match logic's `join`, unless the player has the seat already (`rejoined`). Default: nothing. */
    ctx?: Payload;
    /** Whether the player comes back to a seat that they have and this session does not hold, instead of getting another. Default: `false`. */
    resume?: boolean;
  };
  /** Lists live matches of the whole cluster in the order of their creation, without private ones. A node that does not answer in time is left out. */
  "match.list": {
    /** Only matches of this module. Default: all modules. */
    module?: string;
    /** Keys and values that the match's label must have. A boolean or a number counts as its text. Default: none. */
    label?: Record<string, string | number | boolean>;
    /** Only matches that take players now, or with `false` only the others. Default: both. */
    joinable?: boolean;
    /** How many matches to list, at most 500. Default: 100. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the first match. */
    cursor?: string;
    /** Whether an answer that is up to 2 s old will do. The node then asks the others once for all who send the same query. Set it when polling. Default: `false`. */
    shared?: boolean;
  };
  /** Lists the matches in which the player has a seat, on any device, the newest first and without zones. It wakes none of them. Refused with `unavailable`. */
  "match.mine": {
    /** Only matches of this module. Default: all modules. */
    module?: string;
    /** How many matches to list, at most 500. Default: 100. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the newest match. */
    cursor?: string;
  };
  /** Takes a seat in a match, on whichever node it runs. Published values follow the answer. A player has at most one seat in a match. Joining again returns the same seat, which moves to the session that joined last, even if that session is the older one. The session that had the seat gets `match.kicked` with the reason `replaced`. Refused with `match.not_found`, `match.closed`, `match.full`, `match.refused`, `match.too_many`, `match.input_failed`, `forbidden`, `rate_limited`. */
  "match.join": {
    /** The match's id, its name, or its room code in any letter case and with any spaces and dashes. A session may use the text that it joined by in `match.send` and `match.leave` too. */
    match: string;
    /** Data that is passed to the match logic's `join`, unless the player has the seat already (`rejoined`). Default: nothing. */
    ctx?: Payload;
    /** The role to join in. Default: `player`. */
    role?: "player" | "spectator";
    /** When rejoining, the highest `seq` without `key` that the client has received. Missed outputs follow the answer, or `match.reset` if some are no longer kept. If the match has just ended, a player who had a seat gets its last state and then the end. Default: none. */
    since?: number;
    /** The match's password, if it has one and the player has no seat in it. Without the right one the join is `match.refused`, and `details.password` is `needed` or `wrong`. Default: none. */
    password?: string;
  };
  /** Cancels a `match.join`, `match.quick` or `world.enter` of this connection. That request is still answered: with `aborted` if it has not reached the match, and otherwise as usual. In the latter case, leave the seat. */
  "match.abort": {
    /** The `id` of the request. */
    request: number;
  };
  /** Gives up the seat in a match. Refused with `match.not_joined`. */
  "match.leave": {
    /** The match's id, or the name that the session joined by. */
    match: string;
  };
  /** Stops following a match and keeps the seat, as if the connection were lost. The seat is away for the module's grace period, and `match.join` takes it again. Refused with `match.not_joined`. */
  "match.detach": {
    /** The match's id, or the name that the session joined by. */
    match: string;
  };
  /** Sends an input to the match logic. Without `id` there is no answer; `match.ack` acknowledges numbered inputs. Refused with `match.not_joined`, `match.input_failed`, `rate_limited`, `unavailable`. */
  "match.send": {
    /** The match's id, or the name that the session joined by. */
    match: string;
    /** The input. */
    data: Payload;
    /** The input's number: 1, 2, 3, … for each seat. Numbered inputs are applied in order, each once. Keep them until `match.ack`, and send again from the number that `match.resend` names. Default: no number, and the input is applied at most once. */
    n?: number;
  };
  /** Enters a matchmaking queue and returns a ticket. A player may hold one ticket in each queue, and wait in several queues at once. A ticket survives disconnects. It is matched only if its player was connected within the last 15 s; after `session.close`, not until the player reconnects. Refused with `queue.unknown`, `queue.full`, `queue.already_waiting`, `party.not_found`, `party.full`, `forbidden`, `module.not_found`, `module.unsigned`, `module.invalid`. */
  "queue.join": {
    /** The queue's name in the configuration. */
    queue: string;
    /** The player's properties: a JSON object of at most 4 KiB. All players of a match have equal values for the queue's `match_on` properties, and skills within the window of the oldest ticket. Default: `{}`. */
    properties?: Record<string, unknown>;
    /** Conditions on the other players' properties: a JSON object of at most 4 KiB with, for each property, a value, a list of values or `{"min","max"}`. `null` accepts anything; within a list it accepts players who lack the property. Numbers are compared exactly, however large. Default: `{}`. */
    query?: Record<string, unknown>;
    /** The id or code of the player's party. Its leader queues all members: each gets a ticket with the leader's properties and receives its pushes, and all play in one team. Default: the player alone. */
    party?: string;
    /** The player's round trip to each region of `region.list`, in milliseconds, for at most 64 regions. Fractions are rounded. matchmaking.md says how queues use them. Default: none. */
    rtt?: Record<string, number>;
    /** Whether the player comes back to a seat or matched ticket that they already have from this queue. For a seat that this session does not hold, the answer is `queue.already_waiting` with `details.match`. For a matched ticket, `queue.matched` follows the answer, even if it was sent before. Default: `false`. */
    resume?: boolean;
  };
  /** Cancels a ticket, in any state. A seat that was reserved for it is freed at once. Refused with `queue.unknown`. */
  "queue.leave": {
    /** The ticket. */
    ticket: string;
  };
  /** Returns the state of a ticket. Refused with `queue.unknown`. */
  "queue.status": {
    /** The ticket. */
    ticket: string;
  };
  /** Creates a party, or returns the one that the player is in. */
  "party.create": Record<never, never>;
  /** Joins a party, and leaves the one that the player was in. Refused with `party.not_found`, `party.full`. */
  "party.join": {
    /** The party's code. */
    code: string;
  };
  /** Leaves the party. If the leader leaves, the longest-standing member leads. A player without a session for five minutes is removed. Refused with `party.not_found`. */
  "party.leave": Record<never, never>;
  /** Removes a player from the party. Only its leader may. Refused with `party.not_found`, `forbidden`. */
  "party.kick": {
    /** The player's id. */
    player: string;
  };
  /** Joins a channel. After the answer, every message above its `last` arrives as `channel.message`, once and in order, including the session's own. Refused with `channel.invalid`, `channel.forbidden`, `channel.too_many`. */
  "channel.join": {
    /** `room:<name>` (1 to 64 characters) is open to everyone. `match:<id>` is for sessions with a seat in that match; they leave it when the seat is freed. `world:<name>` is open to everyone, for a configured world. `dm:<player>` is a direct conversation, which each side names by the other's id; it needs no join, because all sessions of both players receive it. `group:<id>` is for the members of a group. */
    channel: string;
    /** The number of the last message that the client has. Stored messages above it are delivered first: the newest 500, up to 256 KiB. A number above `last` counts as `last`. In a `dm:`, missed messages arrive before later ones and are not repeated; a refused join does not interrupt delivery. Default: no old messages. */
    since?: number;
  };
  /** Sends a chat message. It needs no join. If the answer is `unavailable`, the message may still have been stored. Refused with `channel.invalid`, `channel.forbidden`, `too_large`, `rate_limited`. */
  "channel.send": {
    /** The channel's name, as in `channel.join`. */
    channel: string;
    /** The text: not blank, at most `chat.text_max` bytes, without control characters other than tab and line end. */
    text: string;
  };
  /** Reads a channel's history. Messages are kept for `chat.keep`, up to `chat.keep_lines` in a channel. Refused with `channel.invalid`, `channel.forbidden`. */
  "channel.history": {
    /** The channel's name, as in `channel.join`. */
    channel: string;
    /** Only messages below this number. Default: the newest. */
    before?: number;
    /** The page size: at most 200 messages and 256 KiB. Only an empty page marks the end. Default: 50. */
    limit?: number;
  };
  /** Leaves a channel. Leaving twice is no error. Refused with `channel.invalid`. */
  "channel.leave": {
    /** The channel's name, as in `channel.join`. */
    channel: string;
  };
  /** Sets the player's status. All sessions of the player share it, and the last write wins. It is cleared when the player goes offline. Refused with `too_large`. */
  "presence.set": {
    /** The new status: any text of at most 128 characters. Default: none, which clears the status. */
    status?: string;
  };
  /** Subscribes to the presence of players. After the answer, every change of `online` or `status` arrives as `presence.changed`. The subscriptions end with the session. Refused with `too_large`, `unavailable`. */
  "presence.watch": {
    /** Player ids, at most `limits.presence_watches` for a session. An unknown player is reported as offline; a malformed id is `bad_message`. */
    players: string[];
  };
  /** Unsubscribes from players. The answer lists the players who are still watched. */
  "presence.unwatch": {
    /** Ids of players. Default: all who are watched. */
    players?: string[];
  };
  /** Reads one of the player's values. Refused with `storage.not_found`, `module.not_found`, `module.unsigned`, `module.invalid`. */
  "storage.get": {
    /** The collection: 1 to 64 of a-z, A-Z, 0-9, `-`, `_` and `.`. */
    collection: string;
    /** The key: 1 to 128 bytes of text without control characters. */
    key: string;
    /** A module's name, to read what that module stores for the player. Default: the player's own values. */
    module?: string;
  };
  /** Writes one of the player's values. Refused with `storage.conflict`, `storage.too_large`, `forbidden`. */
  "storage.put": {
    /** The collection, as in `storage.get`. */
    collection: string;
    /** The key, as in `storage.get`. */
    key: string;
    /** The value: JSON of at most `limits.storage_value` bytes, whatever the codec of any module. */
    value: Payload;
    /** Writes only if the value still has this version; `""` writes only if there is no value. Default: writes unconditionally. */
    version?: string;
    /** A module's values are read-only for players, so naming one is `forbidden`. Default: the player's own values. */
    module?: string;
  };
  /** Deletes one of the player's values. Refused with `storage.not_found`, `storage.conflict`, `forbidden`. */
  "storage.delete": {
    /** The collection, as in `storage.get`. */
    collection: string;
    /** The key, as in `storage.get`. */
    key: string;
    /** Deletes only if the value still has this version. Default: deletes unconditionally. */
    version?: string;
    /** Naming a module is `forbidden`, as in `storage.put`. Default: the player's own values. */
    module?: string;
  };
  /** Lists values of a collection in the order of their keys. An answer ends after 256 KiB of values. Refused with `module.not_found`, `module.unsigned`, `module.invalid`. */
  "storage.list": {
    /** The collection, as in `storage.get`. */
    collection: string;
    /** Only keys with this prefix. Default: all. */
    key?: string;
    /** How many values, at most 1,000. Default: 100. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the first value. */
    cursor?: string;
    /** A module's name, as in `storage.get`. Default: the player's own values. */
    module?: string;
  };
  /** Lists the configured worlds and their zones. The answer is at most a second old. */
  "world.list": Record<never, never>;
  /** Takes a seat in a zone of a world. A zone is a match named `<world>/<zone>`, and behaves like any other match. Refused with `world.not_found`, `world.not_online`, `match.too_many`, `match.full`, `match.refused`, `match.input_failed`, `forbidden`, `unavailable`. */
  "world.enter": {
    /** The world's name. */
    world: string;
    /** The zone's name. Default: the zone in which the player already has a seat, or else the world's entry. For a new seat, the world's gate `enter` makes the final decision. */
    zone?: string;
    /** Data that is passed to the match logic's `join`, as in `match.join`. Default: nothing. */
    ctx?: Payload;
  };
  /** Calls one of a module's functions as this player. Its writes are committed together with its answer. A call with a `key` is idempotent: a repeat, on any node, gets the first answer. So generate a random key for each call and send it with `fresh`. After a reconnect or `unavailable`, send the call again with the same key and without `fresh`. A refusal, by the function or of its commit, also counts as an answer. After a `function.*` error, no earlier attempt can still commit. Other errors apply only to the attempt that got them. Refused with `function.not_found`, `function.refused`, `function.failed`, `module.not_found`, `module.unsigned`, `module.invalid`, `too_large`, `rate_limited`, `unavailable`. */
  "function.call": {
    /** The module's name. */
    module: string;
    /** The function's name. */
    function: string;
    /** The argument: JSON, whatever the module's codec. Default: `null`. */
    data?: Payload;
    /** The call's idempotency key, at most 256 bytes. It holds for this player and function, for 7 days. Default: none, and every request is a separate call. */
    key?: string;
    /** Whether this `key` was never sent before. If so, the node stores no answer for a call that writes nothing. Default: `false`. */
    fresh?: boolean;
  };
  /** Lists the player's own counters, such as currencies. Refused with `module.not_found`. */
  "counter.list": {
    /** The module in whose namespace the counters are. */
    module: string;
  };
  /** Reads a leaderboard from its first rank on. Refused with `leaderboard.not_found`, `module.not_found`. */
  "leaderboard.top": {
    /** The module that declares the board. */
    module: string;
    /** The board's name. */
    board: string;
    /** A part of the board that is ranked by itself, such as a level or a league. Default: the scores without a bucket. */
    bucket?: string;
    /** For a board that resets periodically: 0 is the current period, -1 the one before, and so on. Default: 0. */
    period?: number;
    /** The largest number of entries. Default: as leaderboards.md says. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the first rank. */
    cursor?: string;
  };
  /** Reads the player's own entry and its neighbours. Refused with `leaderboard.not_found`, `module.not_found`. */
  "leaderboard.around": {
    /** The module that declares the board. */
    module: string;
    /** The board's name. */
    board: string;
    /** A part of the board that is ranked by itself, such as a level or a league. Default: the scores without a bucket. */
    bucket?: string;
    /** For a board that resets periodically: 0 is the current period, -1 the one before, and so on. Default: 0. */
    period?: number;
    /** The largest number of entries. Default: as leaderboards.md says. */
    limit?: number;
  };
  /** Reads the entries of the player and the player's friends. Refused with `leaderboard.not_found`, `module.not_found`. */
  "leaderboard.friends": {
    /** The module that declares the board. */
    module: string;
    /** The board's name. */
    board: string;
    /** A part of the board that is ranked by itself, such as a level or a league. Default: the scores without a bucket. */
    bucket?: string;
    /** For a board that resets periodically: 0 is the current period, -1 the one before, and so on. Default: 0. */
    period?: number;
    /** The largest number of entries. Default: as leaderboards.md says. */
    limit?: number;
  };
  /** Returns the matches in which the player sits or is expected, and the queues in which they wait, through any of their sessions. While the owner of such a match is being replaced, the answer waits for up to 10 s. */
  "player.current": Record<never, never>;
  /** Changes the player's name. A player with a password signs in with the new name from then on. accounts.md has the rules and the limit. Refused with `name.taken`, `forbidden`. */
  "player.rename": {
    /** The new name. Sending the current name changes nothing, so the request is safe to repeat. */
    name: string;
  };
  /** Finds players by name. It leaves out banned players, and those who have blocked the player or whom the player has blocked. */
  "player.find": {
    /** The whole name, in any letter case and Unicode form. */
    name: string;
  };
  /** Lists the player's relations of one kind, invitations included, or the members of a group. Refused with `group.not_found`, `forbidden`. */
  "relation.list": {
    /** The kind of relation. */
    kind: "friend" | "block" | "member";
    /** With `member`: the group whose members are listed. Default: the player's own relations. */
    group?: string;
    /** The largest number of relations. Default: as social.md says. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the first relation. */
    cursor?: string;
  };
  /** Invites a player to be a friend, or accepts that player's invitation. Refused with `player.not_found`, `relation.full`, `forbidden`. */
  "friend.add": {
    /** The other player's id. */
    player: string;
  };
  /** Ends a friendship, or withdraws or declines an invitation. Refused with `player.not_found`. */
  "friend.remove": {
    /** The other player's id. */
    player: string;
  };
  /** Blocks a player. social.md says what a block prevents. Refused with `player.not_found`, `relation.full`, `forbidden`. */
  "block.add": {
    /** The other player's id. */
    player: string;
  };
  /** Lifts a block. Refused with `player.not_found`. */
  "block.remove": {
    /** The other player's id. */
    player: string;
  };
  /** Creates a group that the player owns. Its chat is the channel `group:<id>`. Refused with `name.taken`, `relation.full`, `forbidden`. */
  "group.create": {
    /** The group's name. No other group may have it. */
    name: string;
    /** Whether anybody may join without being accepted. Default: `false`. */
    open?: boolean;
    /** The largest number of members. Default: as social.md says. */
    max_members?: number;
  };
  /** Lists groups. */
  "group.list": {
    /** Text to search for in the groups' names. Default: all groups. */
    query?: string;
    /** The largest number of groups. Default: as social.md says. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the first group. */
    cursor?: string;
  };
  /** Enters an open group, accepts an invitation, or else asks to be let in. Refused with `group.not_found`, `relation.full`, `forbidden`. */
  "group.join": {
    /** The group's id. */
    group: string;
  };
  /** Leaves a group, declines its invitation, or stops asking to be let in. Refused with `group.not_found`, `forbidden`. */
  "group.leave": {
    /** The group's id. */
    group: string;
  };
  /** Invites a player to a group, or accepts a player who asked. Refused with `group.not_found`, `player.not_found`, `relation.full`, `forbidden`. */
  "group.add": {
    /** The group's id. */
    group: string;
    /** The player's id. */
    player: string;
  };
  /** Removes a member from a group, withdraws an invitation, or declines a player who asked. Refused with `group.not_found`, `player.not_found`, `forbidden`. */
  "group.remove": {
    /** The group's id. */
    group: string;
    /** The player's id. */
    player: string;
  };
  /** Changes a member's role. Refused with `group.not_found`, `player.not_found`, `forbidden`. */
  "group.set_role": {
    /** The group's id. */
    group: string;
    /** The member's id. */
    player: string;
    /** The new role. */
    role: "owner" | "admin" | "member";
  };
  /** Lists the player's notifications. */
  "notification.list": {
    /** Only notifications above this number; 0 lists all that are kept. Default: those not yet read. */
    after?: number;
    /** The largest number of notifications. Default: as social.md says. */
    limit?: number;
  };
  /** Marks notifications as read, for all of the player's devices. */
  "notification.read": {
    /** All notifications up to this number are marked as read. */
    number: number;
  };
  /** Lists the regions and their nodes. Measure the round trip to a node of each, and pass the times as `rtt` of `queue.join`. */
  "region.list": Record<never, never>;
  /** Lists the mods, those with the most players first. Start one like any match: its `module` goes into `match.quick` or `match.create`. Refused with `bad_message`. */
  "module.list": {
    /** How many mods to list, at most 200. Default: 100. */
    limit?: number;
    /** The `cursor` of the previous page. Default: the first mod. */
    cursor?: string;
  };
  /** Returns a match's link, by which it can be watched and replayed, but not joined. Refused with `match.not_found`. */
  "watch.link": {
    /** The match's id, name or room code. */
    match: string;
  };
  /** Joins a match's audience, or changes the view. `watch.clip` follows. Send it again on each new connection. Refused with `match.not_found`, `match.closed`, `match.refused`, `match.too_many`, `forbidden`, `rate_limited`, `unavailable`. */
  "watch.join": {
    /** The match's link, id, name or room code. */
    match: string;
    /** The seat whose view to take. Default: the audience's view, or the viewer's own seat if they play in the match. */
    seat?: number;
    /** The match's password, as in `match.join`. Default: none. */
    password?: string;
    /** JSON that is passed to the game's `watch` gate, the function that may refuse a watcher. Default: nothing. */
    data?: Payload;
  };
  /** Leaves a match's audience. Refused with `match.not_found`. */
  "watch.leave": {
    /** The match's link. */
    match: string;
  };
  /** Asks for a match's recording. Ask again for the newer marks and players of a running match. Refused with `match.not_found`, `match.closed`, `match.refused`, `forbidden`, `rate_limited`, `unavailable`. */
  "replay.open": {
    /** The match's link or id, or its name or room code while it runs. */
    match: string;
    /** The match's password, as in `match.join`. Default: none. */
    password?: string;
    /** JSON that is passed to the game's `replay` gate, the function that may refuse a viewer. Default: nothing. */
    data?: Payload;
  };
  /** Reads a part of a recording that this connection has opened. After `match.not_joined`, open it again. Refused with `match.not_joined`, `match.not_found`, `match.closed`, `module.not_found`, `forbidden`, `rate_limited`, `unavailable`. */
  "replay.read": {
    /** The match's link. */
    match: string;
    /** The seat whose view to take. Default: the audience's view, which 0 also means. */
    seat?: number;
    /** The match time at which the clip begins, with the state after all events of that millisecond. A time outside the recording counts as its nearest end. */
    from: number;
    /** The match time at which the clip should end. */
    until: number;
    /** The `cursor` of the clip that ended at `from`. The new clip then continues that one, unless the node has forgotten the cursor. Default: the view begins anew. */
    cursor?: string;
  };
}

/** Which answer each request has. */
export interface AnswerTo {
  "session.open": "session.opened";
  "session.ping": "session.pong";
  "session.close": "session.closed";
  "match.create": "match.created";
  "match.quick": "match.joined";
  "match.list": "match.listed";
  "match.mine": "match.mine_listed";
  "match.join": "match.joined";
  "match.abort": "match.aborting";
  "match.leave": "match.left";
  "match.detach": "match.detached";
  "match.send": "match.applied";
  "queue.join": "queue.joined";
  "queue.leave": "queue.left";
  "queue.status": "queue.state";
  "party.create": "party.state";
  "party.join": "party.state";
  "party.leave": "party.state";
  "party.kick": "party.state";
  "channel.join": "channel.joined";
  "channel.send": "channel.sent";
  "channel.history": "channel.messages";
  "channel.leave": "channel.left";
  "presence.set": "presence.state";
  "presence.watch": "presence.state";
  "presence.unwatch": "presence.state";
  "storage.get": "storage.value";
  "storage.put": "storage.stored";
  "storage.delete": "storage.deleted";
  "storage.list": "storage.listed";
  "world.list": "world.listed";
  "world.enter": "match.joined";
  "function.call": "function.result";
  "counter.list": "counter.listed";
  "leaderboard.top": "leaderboard.entries";
  "leaderboard.around": "leaderboard.entries";
  "leaderboard.friends": "leaderboard.entries";
  "player.current": "player.places";
  "player.rename": "player.renamed";
  "player.find": "player.found";
  "relation.list": "relation.listed";
  "friend.add": "relation.state";
  "friend.remove": "relation.state";
  "block.add": "relation.state";
  "block.remove": "relation.state";
  "group.create": "group.created";
  "group.list": "group.listed";
  "group.join": "relation.state";
  "group.leave": "relation.state";
  "group.add": "relation.state";
  "group.remove": "relation.state";
  "group.set_role": "relation.state";
  "notification.list": "notification.listed";
  "notification.read": "notification.marked";
  "region.list": "region.listed";
  "module.list": "module.listed";
  "watch.link": "watch.linked";
  "watch.join": "watch.joined";
  "watch.leave": "watch.left";
  "replay.open": "replay.opened";
  "replay.read": "replay.clip";
}

/** The fields of each answer. */
export interface Answers {
  /** Answer to `session.open`. The session is open. */
  "session.opened": {
    /** The session's id. */
    session: string;
    /** The player's id. */
    player: string;
    /** The node that the client is connected to. */
    node: string;
    /** The client URLs of the cluster's nodes. Keep them for reconnecting. */
    nodes: string[];
    /** The token to send as `resume.token` in the next `session.open`. */
    resume_token: string;
    /** Whether the session of `resume.token` was resumed. */
    resumed: boolean;
    /** The matches of `resume.matches` in which the session still has a seat. For each, the missed outputs and then the published values follow, or `match.reset` if some outputs are no longer kept. */
    matches: ResumedMatch[];
    /** The matches of `resume.matches` in which the session has no seat. */
    gone: GoneMatch[];
    /** The default grace period: how long a match keeps the seat of a disconnected player. A module may set its own. */
    grace_ms: number;
    /** The heartbeat interval. A socket that sends nothing and answers no ping for twice this long is closed. */
    heartbeat_ms: number;
    /** The largest frame that the node takes, in bytes (`limits.frame`). A larger one closes the socket with 1009. */
    frame_max?: number;
    /** The node's time, in Unix milliseconds, as in `session.pong`. */
    now?: number;
    /** Always 1. A client need not read it. */
    revision?: number;
    /** How to connect by WebTransport, if the request asked for `datagrams` and the node has `listen.datagrams`. */
    datagrams?: DatagramOffer;
  };
  /** Answer to `session.ping`. The node is reachable. */
  "session.pong": {
    /** The `t` of the request. */
    t?: number;
    /** The node's time, in Unix milliseconds. */
    now: number;
  };
  /** Answer to `session.close`. The session is over, and the node closes the socket with 1000. */
  "session.closed": Record<never, never>;
  /** Answer to `match.create`. The match exists and runs. */
  "match.created": {
    /** The new match's id. */
    match: string;
    /** The room code, if the request asked for one. */
    code?: string;
  };
  /** Answer to `match.list`. One page of matches. */
  "match.listed": {
    /** The matches, in the order of their creation. */
    matches: ListedMatch[];
    /** The cursor for the next page. Absent on the last page. */
    cursor?: string;
  };
  /** Answer to `match.mine`. One page of the player's own matches. It may have fewer than were asked for, and still a cursor. */
  "match.mine_listed": {
    /** The matches, the newest first. */
    matches: OwnMatch[];
    /** The cursor for the next page. Absent on the last page. */
    cursor?: string;
  };
  /** Answer to `match.quick`, `match.join`, `world.enter`. The player has a seat. Published values that the seat may see follow as `match.data`. */
  "match.joined": {
    /** The match's id. */
    match: string;
    /** The match's module. */
    module: string;
    /** The player's seat. */
    seat: number;
    /** The client will receive the outputs with a `seq` above this one. */
    seq: number;
    /** The number of the seat's last applied input: continue with the next number. */
    n: number;
    /** The match's clock, in milliseconds. */
    at: number;
    /** The players in the match. */
    players: PlayerInfo[];
    /** How payloads of the match are written. */
    codec: "json" | "binary";
    /** The tick rate, in calls a second; 0 for a match that does not tick. */
    tick_hz: number;
    /** `true` if the player had this seat already. The match logic's `join` was then not called, and the request's `ctx` and `role` were not used: leave first, or send an input, to change them. Absent for a new seat. */
    rejoined?: boolean;
    /** `true` if the module has synced state; absent otherwise. */
    synced?: boolean;
    /** `true` if the seat outlives the session, because the match can sleep and has a grace period of over five minutes; absent otherwise. A client should then use `match.detach` rather than leave, unless the player wants to give the seat up. */
    lasting?: boolean;
  };
  /** Answer to `match.abort`. The node has received `match.abort`. The answer to the join shows whether the abort came in time. */
  "match.aborting": Record<never, never>;
  /** Answer to `match.leave`. The seat is given up. */
  "match.left": {
    /** The match's id. */
    match: string;
  };
  /** Answer to `match.detach`. The session no longer follows the match, and the player keeps the seat. */
  "match.detached": {
    /** The match's id. */
    match: string;
  };
  /** Answer to `match.send`. The input was applied. A repeated input is answered like the first. */
  "match.applied": {
    /** The match's id. */
    match: string;
    /** The number of the input, if it had one. */
    n?: number;
    /** Reserved, and always absent: outputs of the match logic arrive as `match.data`. */
    data?: Payload;
  };
  /** Answer to `queue.join`. The player waits in the queue. */
  "queue.joined": {
    /** The player's ticket. */
    ticket: string;
    /** Members of the party who are not connected. The party waits until they are. */
    absent?: string[];
  };
  /** Answer to `queue.leave`. The ticket is cancelled. */
  "queue.left": {
    /** The ticket. */
    ticket: string;
  };
  /** Answer to `queue.status`. The state of a ticket. Also pushed when a formed match fails or is lost before the player joins it: the ticket returns to the queue with its waiting time, and another `queue.matched` follows. */
  "queue.state": {
    /** The ticket. */
    ticket: string;
    /** The queue's name. */
    queue: string;
    /** Whether the ticket still waits. */
    state: "waiting" | "matched" | "expired";
    /** How long the ticket has waited. */
    waited_ms: number;
    /** The estimated remaining wait, based on recent matches. */
    estimate_ms?: number;
  };
  /** Answer to `party.create`, `party.join`, `party.leave`, `party.kick`. The player's party. Also pushed to all members on every change, and once to a player who left or was removed, without that player in `members`. */
  "party.state": {
    /** The party's id. */
    party: string;
    /** The code by which others join. */
    code: string;
    /** The player who leads. */
    leader: string;
    /** The members in the order in which they joined, at most 16. */
    members: string[];
  };
  /** Answer to `channel.join`. The session is in the channel. */
  "channel.joined": {
    /** The channel, as the client named it. */
    channel: string;
    /** The number of the channel's last message. */
    last: number;
    /** The players who are in the channel on any node, at most 1,000. For a `dm:`, its two players. */
    members: string[];
    /** `true` when more messages were missed than are delivered. */
    truncated?: boolean;
  };
  /** Answer to `channel.send`. The message is stored. */
  "channel.sent": {
    /** The channel, as the client named it. */
    channel: string;
    /** The message's number. */
    message: number;
    /** When it was written, in Unix milliseconds. */
    at: number;
  };
  /** Answer to `channel.history`. A page of a channel's history. */
  "channel.messages": {
    /** The channel, as the client named it. */
    channel: string;
    /** The messages, in the order of their numbers. */
    messages: ChatLine[];
  };
  /** Answer to `channel.leave`. The session is not in the channel. */
  "channel.left": {
    /** The channel, as the client named it. */
    channel: string;
  };
  /** Answer to `presence.set`, `presence.watch`, `presence.unwatch`. The presence of the requesting player, or of the watched players. */
  "presence.state": {
    /** The players. */
    players: PlayerPresence[];
  };
  /** Answer to `storage.get`. The value that was asked for. */
  "storage.value": {
    /** The collection that the request named. */
    collection: string;
    /** The value's key. */
    key: string;
    /** The value. If a module with the codec `binary` stored it, it is base64 text in JSON and raw bytes in MessagePack. */
    value: Payload;
    /** The value's version, for `version` of `storage.put` and `storage.delete`. */
    version: string;
  };
  /** Answer to `storage.put`. The value is written. */
  "storage.stored": {
    /** The value's new version. */
    version: string;
  };
  /** Answer to `storage.delete`. The value is gone. */
  "storage.deleted": Record<never, never>;
  /** Answer to `storage.list`. The values that were asked for. */
  "storage.listed": {
    /** The collection that the request named. */
    collection: string;
    /** The values, in the order of their keys. */
    values: StoredValue[];
    /** The cursor for the next page. Absent on the last page. */
    cursor?: string;
  };
  /** Answer to `world.list`. The configured worlds. */
  "world.listed": {
    /** The worlds. */
    worlds: WorldState[];
  };
  /** Answer to `function.call`. The function returned, and its writes are committed. */
  "function.result": {
    /** The value that the function returned: JSON, whatever the module's codec. */
    data: Payload;
  };
  /** Answer to `counter.list`. The player's counters. */
  "counter.listed": {
    /** The values by name. A counter that was never changed is absent, and counts as 0. */
    counters: Record<string, number>;
  };
  /** Answer to `leaderboard.top`, `leaderboard.around`, `leaderboard.friends`. One page of a leaderboard. */
  "leaderboard.entries": {
    /** The entries, the best first. */
    entries: LeaderboardEntry[];
    /** When the period begins, in Unix milliseconds. Absent for a board without periods. */
    from?: number;
    /** When the period ends, in Unix milliseconds. Absent for a board without periods. */
    until?: number;
    /** The cursor for the next page of `leaderboard.top`. Absent on the last page. */
    cursor?: string;
  };
  /** Answer to `player.current`. The player's current seats, reservations and tickets. Join a match to take over the player's seat in it. */
  "player.places": {
    /** The matches in which the player has a seat, connected or not, the newest first. */
    seats: CurrentSeat[];
    /** The matches in which the player's grace period has run out, and whose manifests let them come back. */
    lapsed: CurrentSeat[];
    /** The matches that a queue has formed, and that the player has not joined yet. */
    reserved: ReservedSeat[];
    /** The tickets that wait for a match. */
    tickets: WaitingTicket[];
  };
  /** Answer to `player.rename`. The player's name is changed. */
  "player.renamed": {
    /** The name as others see it. */
    name: string;
  };
  /** Answer to `player.find`. The players who have the requested name. */
  "player.found": {
    /** The players found, at most 20: first the one who has registered the name, then the newest. */
    players: FoundPlayer[];
    /** Whether there may be more players with this name than are listed. */
    more: boolean;
  };
  /** Answer to `friend.add`, `friend.remove`, `block.add`, `block.remove`, `group.join`, `group.leave`, `group.add`, `group.remove`, `group.set_role`. The relation after the request. */
  "relation.state": {
    /** The relation. Its `state` is `none` if it has ended. */
    relation: Relation;
  };
  /** Answer to `relation.list`. One page of relations. */
  "relation.listed": {
    /** The relations. */
    relations: Relation[];
    /** The cursor for the next page. Absent on the last page. */
    cursor?: string;
  };
  /** Answer to `group.create`. The group exists, and the player owns it. */
  "group.created": {
    /** The new group. */
    group: Group;
  };
  /** Answer to `group.list`. One page of groups. */
  "group.listed": {
    /** The groups. */
    groups: Group[];
    /** The cursor for the next page. Absent on the last page. */
    cursor?: string;
  };
  /** Answer to `notification.list`. One page of notifications. */
  "notification.listed": {
    /** The notifications, in the order of their numbers. */
    notifications: Notification[];
    /** All notifications up to this number are marked as read. */
    read: number;
    /** The number of the player's newest notification, or 0. */
    last: number;
  };
  /** Answer to `notification.read`. The notifications are marked as read. */
  "notification.marked": {
    /** All notifications up to this number are marked as read. It never decreases. */
    read: number;
  };
  /** Answer to `region.list`. The cluster's regions. */
  "region.listed": {
    /** The regions. */
    regions: Region[];
  };
  /** Answer to `module.list`. A page of mods. */
  "module.listed": {
    /** The mods. */
    modules: ListedModule[];
    /** Present if more mods remain. */
    cursor?: string;
  };
  /** Answer to `watch.link`. A match's link. */
  "watch.linked": {
    /** The link. */
    link: string;
  };
  /** Answer to `watch.join`. The session watches the match. Clips after this message are of the new view. */
  "watch.joined": {
    /** The match's link. */
    link: string;
    /** The seat whose view the session gets, or 0 for the audience's view. */
    seat: number;
    /** The seats whose views the session may choose. Absent if it may choose any. */
    seats?: number[];
    /** How far the view is behind the match. */
    delay_ms: number;
  };
  /** Answer to `watch.leave`. The session does not watch the match any more. Pushed when the watcher has become one of its players. */
  "watch.left": {
    /** The match's link. */
    link: string;
  };
  /** Answer to `replay.open`. The recording may be read. */
  "replay.opened": {
    /** The match's link. */
    link: string;
    /** The view to begin with: the viewer's own last seat, or 0 for the audience's. */
    seat: number;
    /** The players and bots whose views may be taken. */
    players: PlayerInfo[];
    /** The moments that the match has marked, in order. */
    marks: Mark[];
    /** The first match time that can be shown. */
    start: number;
    /** The last match time that can be shown. */
    end: number;
    /** Whether the match still runs, so that `end` grows. */
    running: boolean;
    /** Whether the recording has a gap, or has stopped because it reached a limit. */
    partial: boolean;
  };
  /** Answer to `replay.read`. A part of a recording. */
  "replay.clip": {
    /** The cues: base64 in JSON, `bin` in MessagePack. There may be none. */
    data: Payload;
    /** The match time at which the clip ends, which may be earlier than requested. */
    until: number;
    /** The cursor for the next `replay.read`. It can be used once. */
    cursor: string;
    /** The last match time that can be shown, as in `replay.opened`. */
    end: number;
    /** Whether the match still runs, as in `replay.opened`. */
    running: boolean;
  };
}

/** The fields of what the server says by itself. */
export interface Pushes {
  /** Push. The node asks the client to move to another node. Resume the session on one of `nodes` within `within_ms`; the socket is then closed with 1001, unless the reason is `rebalance` or `direct`. */
  "session.going_away": {
    /** Why the client should move. `draining`: the node was told to leave. `shutdown`: it stops at once. `unreachable`: it is cut off from the other nodes. `rebalance`: another node has fewer players; a client that stays is served as before. `direct`, only after `via`: another node owns the player's matches; resume there on a second socket, and keep this one until that succeeds. */
    reason: string;
    /** The time left until the socket is closed. 0 with `direct`, which has no deadline. */
    within_ms: number;
    /** The client URLs of other nodes. */
    nodes: string[];
  };
  /** Push. A newer connection has resumed the session: do not connect again. The socket is closed with 1008. */
  "session.replaced": Record<never, never>;
  /** Push. An output of the match logic. Without `key` it is a message: each arrives once, in the order of `seq`. With `key` it is the current value of that key: the newest arrives, older ones may be skipped. */
  "match.data": {
    /** The match's id. */
    match: string;
    /** The output's sequence number. It increases within a match, with gaps where outputs went to other players. */
    seq: number;
    /** The match's clock when the output was sent, in milliseconds. */
    at: number;
    /** The payload. Absent when a key is removed. */
    data?: Payload;
    /** The key whose value this is. */
    key?: string;
    /** `true` when the key has no value any more. */
    removed?: boolean;
  };
  /** Push. Players joined, left, disconnected or reconnected. Numbered like outputs without `key`. */
  "match.players": {
    /** The match's id. */
    match: string;
    /** The output's sequence number, as in `match.data`. */
    seq: number;
    /** The players who joined. */
    joined: PlayerInfo[];
    /** The seats that were freed. */
    left: Departure[];
    /** Seats whose players disconnected. They are kept for the match's grace period. */
    away: number[];
    /** Seats whose players are connected again. */
    back: number[];
  };
  /** Push. This session has no seat in the match any more. */
  "match.kicked": {
    /** The match's id. */
    match: string;
    /** The output's sequence number, as in `match.data`. */
    seq: number;
    /** The reason that the match logic or the operator gave, or one of these. `replaced`: another session of the player has the seat. `restored`: the match was restored from a save older than the seat, and may be joined again. `gone`: the player was transferred to a match that ended before the client learned of the transfer; that match's end follows. */
    reason: string;
  };
  /** Push. An input was lost or refused. Resend all inputs from this number, in order. */
  "match.resend": {
    /** The match's id. */
    match: string;
    /** The number of the next expected input. */
    n: number;
  };
  /** Push. The match is paused. Keep unacknowledged inputs. If the match continues where it stopped, every player gets `match.ack`, even one who has sent nothing. Otherwise `match.reset`, `match.lost` or another final message follows. */
  "match.waiting": {
    /** The match's id. */
    match: string;
    /** The reason for the wait. `owner`: the match's node is being replaced. `backup`: its backup is being replaced. `store`: the match's node is waiting for the database. `parked`: the server is restarting, and the match continues after it. `transfer`: the match runs, but this player has waited for 2 s on their way to another; `match.moved` follows. */
    why: string;
  };
  /** Push. Inputs up to `n` were applied, and their results are in the outputs up to `seq`. The client may discard those inputs. Sent before the next `match.data` to this client, and within 100 ms. */
  "match.ack": {
    /** The match's id. */
    match: string;
    /** The last input that was applied. */
    n: number;
    /** The last output that those inputs affected. */
    seq: number;
  };
  /** Push. Missed outputs are no longer available, or the match was restored from its last save. Discard all published values: the current ones follow, and then a full view from the match logic. */
  "match.reset": {
    /** The match's id. */
    match: string;
    /** The client will receive the outputs with a `seq` above this one. */
    seq: number;
    /** The number of the seat's last applied input: continue with the next number. After a restore it may be lower than an acknowledged one, because everything after the last save is lost. */
    n: number;
    /** The current players. Absent if there are none. */
    players?: PlayerInfo[];
  };
  /** Push. The match transferred the player to another match or zone, and the session followed. The old match sends nothing more. `to` and the following fields describe the new seat, as in `match.joined`; published values and messages for that seat follow. If the target refused the player, was full or had ended, `to` is the old match, with a new seat. The input that caused the transfer is applied and answered normally. Later inputs to the old match are dropped: with `id` they are refused with `match.not_joined`, without it there is no answer. The new seat's inputs are numbered from 1. Joining the old match again is `unavailable` until the transfer is decided. A disconnected player is moved too, and has the new match's grace period to return. If the old match is lost with its node, `match.lost` may arrive for it first. A player whose transfer is refused is moved to a new seat in the same match, after an `error` without `id` that has the code `match.refused`, and `match` and `reason` in its details. */
  "match.moved": {
    /** The match that the player was in. */
    match: string;
    /** The match's id. */
    to: string;
    /** The match's module. */
    module: string;
    /** The player's seat. */
    seat: number;
    /** The client will receive the outputs with a `seq` above this one. */
    seq: number;
    /** The number of the seat's last applied input: continue with the next number. */
    n: number;
    /** The match's clock, in milliseconds. */
    at: number;
    /** The players in the match. */
    players: PlayerInfo[];
    /** How payloads of the match are written. */
    codec: "json" | "binary";
    /** The tick rate, in calls a second; 0 for a match that does not tick. */
    tick_hz: number;
    /** `true` if the module has synced state; absent otherwise. */
    synced: boolean;
    /** `true` if the seat outlives the session, because the match can sleep and has a grace period of over five minutes; absent otherwise. A client should then use `match.detach` rather than leave, unless the player wants to give the seat up. */
    lasting?: boolean;
  };
  /** Push. The match is over. */
  "match.ended": {
    /** The match's id. */
    match: string;
    /** The outcome, as the match logic gave it. */
    result: Payload;
    /** Absent if the match's last commits are written, or if it has none. `refused`: one of them was refused. `unconfirmed`: they, or the match's end, are not yet stored in the database. */
    commits?: "refused" | "unconfirmed";
    /** Present when `commits` is `unconfirmed`: a `match.settled` will follow. A client that reconnects before then sends this number in `resume.unconfirmed`. */
    receipt?: number;
  };
  /** Push. Reports the final outcome of a result that `match.ended` announced as `unconfirmed`. */
  "match.settled": {
    /** The match's id. */
    match: string;
    /** `written`: the result and its commits count. `refused`: the result counts, but one of its commits was refused. `lost`: the result does not count, and the match will grant no further rewards. A match that is restored from a save is settled when it has ended again. */
    commits: "written" | "refused" | "lost";
  };
  /** Push. The match was lost with its node. */
  "match.lost": {
    /** The match's id. */
    match: string;
  };
  /** Push. The match ended because its logic failed. */
  "match.failed": {
    /** The match's id. */
    match: string;
    /** The kind of failure. */
    reason: string;
  };
  /** Answer to `queue.status`. The state of a ticket. Also pushed when a formed match fails or is lost before the player joins it: the ticket returns to the queue with its waiting time, and another `queue.matched` follows. */
  "queue.state": {
    /** The ticket. */
    ticket: string;
    /** The queue's name. */
    queue: string;
    /** Whether the ticket still waits. */
    state: "waiting" | "matched" | "expired";
    /** How long the ticket has waited. */
    waited_ms: number;
    /** The estimated remaining wait, based on recent matches. */
    estimate_ms?: number;
  };
  /** Push. A match was formed, and a seat is reserved for the player for `queues.reserve`: join it now. Pushed again after each `session.open` until the player has joined, never twice on one connection. */
  "queue.matched": {
    /** The ticket. It is used up when the player joins. */
    ticket: string;
    /** The match to join. */
    match: string;
    /** The player's team. */
    team: number;
    /** The players who were matched. */
    players: MatchedPlayer[];
  };
  /** Push. The ticket expired: no match was found in time, the seat was not taken in time, the match ended first, a player joined or left the party, the party was matched in another queue, or a deploy changed or removed the queue. */
  "queue.expired": {
    /** The ticket. */
    ticket: string;
  };
  /** Answer to `party.create`, `party.join`, `party.leave`, `party.kick`. The player's party. Also pushed to all members on every change, and once to a player who left or was removed, without that player in `members`. */
  "party.state": {
    /** The party's id. */
    party: string;
    /** The code by which others join. */
    code: string;
    /** The player who leads. */
    leader: string;
    /** The members in the order in which they joined, at most 16. */
    members: string[];
  };
  /** Answer to `channel.leave`. The session is not in the channel. */
  "channel.left": {
    /** The channel, as the client named it. */
    channel: string;
  };
  /** Push. A message in a channel that the session has joined. It is sent after it is stored. */
  "channel.message": {
    /** The channel, as this player names it. */
    channel: string;
    /** The message's number in the channel, from 1 without gaps. */
    message: number;
    /** The sender: a player's id, or `match:<id>` for a match. Outside of its own channel a private match is `match:private`. */
    from: string;
    /** The text. */
    text: string;
    /** When it was written, in Unix milliseconds by the database's clock. */
    at: number;
  };
  /** Push. Players joined or left the channel. Sent for channels of up to 200 members, in batches of 100 ms. Members listed in `channel.joined` are not reported again. */
  "channel.members": {
    /** The channel, as this player names it. */
    channel: string;
    /** The players who joined. */
    joined: string[];
    /** The players who left. */
    left: string[];
  };
  /** Push. A player who is watched came online, went offline or changed their status. */
  "presence.changed": {
    /** The player's id. */
    player: string;
    /** Whether the player is online, as in `presence.state`. */
    online: boolean;
    /** The player's status, as in `presence.state`. */
    status: string | null;
  };
  /** Push. One of the player's relations has changed. Changes are not kept for a player who is not connected: list the relations after `session.open`. */
  "relation.changed": {
    /** The relation. Its `state` is `none` if it has ended. */
    relation: Relation;
  };
  /** Push. A new notification. Those not yet read are pushed again after each `session.open`: skip the numbers that you have seen. */
  "notification.received": {
    /** The notification's number among the player's, from 1. */
    number: number;
    /** The kind that the sender gave it, such as `gift`. */
    kind: string;
    /** The JSON that the sender gave it. */
    data?: Payload;
    /** The module that sent it, if one did. */
    module?: string;
    /** When it was sent, in Unix milliseconds. */
    at: number;
  };
  /** Push. What has happened in a watched match since the last clip. */
  "watch.clip": {
    /** The match's link. */
    link: string;
    /** The cues: base64 in JSON, `bin` in MessagePack. There may be none. */
    data: Payload;
    /** The size of the audience, on all nodes. */
    watchers: number;
    /** The time between two clips. Show cues that much later, so that they follow each other evenly. */
    every_ms: number;
  };
  /** Answer to `watch.leave`. The session does not watch the match any more. Pushed when the watcher has become one of its players. */
  "watch.left": {
    /** The match's link. */
    link: string;
  };
}
