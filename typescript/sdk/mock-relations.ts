// Friends, blocks and groups in the mock backend, as far as a module changes and reads them (docs/social.md).

import { type Fields, pageOf, type Rows, reject } from "./mock-rows.ts";
import type { Relation } from "./rookery.d.ts";

interface Group {
  name: string;
  maxMembers: number;
}

const MEMBERS_MAX = 100;
const LIMIT = 100;

export function relate(rows: Rows, change: Fields): object {
  const { kind, player, other, remove } = change;
  if (kind === "member") return relateMember(rows, change);
  if (player === other) reject("invalid", "a player has no relation to themselves");
  const set = (kind: string, from: string, to: string, isOn: boolean): void => {
    const row = rows.get([kind, from], to) ?? { kind, player: to, name: to, state: "active", at: rows.nowMs };
    rows.set([kind, from], to, isOn ? row : undefined);
  };
  const isFriend = kind === "friend" && !remove;
  if (isFriend && (rows.get(["block", player], other) || rows.get(["block", other], player)))
    reject("blocked", "one has blocked the other");
  if (kind === "block") set(kind, player, other, !remove);
  if (kind === "friend" || !remove) {
    set("friend", player, other, isFriend);
    set("friend", other, player, isFriend);
  }
  return {};
}

function relateMember(rows: Rows, change: Fields): object {
  const { player, name, remove } = change;
  const id: string = change.group ?? found(rows, change);
  const group = rows.get<Group>(["groups"], id) ?? reject("not_found", `there is no group ${id}`);
  const before = rows.get<Relation>(["members", id], player);
  if (!remove && !before && rows.values(["members", id]).length >= group.maxMembers) reject("full", `the group ${group.name} is full`);
  const role = name === undefined ? (change.role ?? before?.role ?? "member") : "owner";
  const row = {
    kind: "member",
    player,
    name: player,
    group: id,
    group_name: group.name,
    state: "active",
    role,
    at: before?.at ?? rows.nowMs,
  };
  rows.set(["members", id], player, remove ? undefined : row);
  rows.set(["member", player], id, remove ? undefined : row);
  if (rows.values(["members", id]).length === 0) rows.set(["groups"], id, undefined);
  return name === undefined ? {} : { group: id };
}

/** Returns the id of a new group. */
function found(rows: Rows, { name, max_members: maxMembers = MEMBERS_MAX }: Fields): string {
  if (rows.values<Group>(["groups"]).some((group) => group.name.toLowerCase() === name.toLowerCase())) reject("taken", `${name} is taken`);
  const id = `group-${rows.next()}`;
  rows.set(["groups"], id, { name, maxMembers });
  return id;
}

export function relations(rows: Rows, { kind, player, group, limit = LIMIT, cursor }: Fields): { relations: Relation[]; cursor?: string } {
  const all = rows.values<Relation>(group === undefined ? [kind, player] : ["members", group]);
  const wanted = group === undefined || player === undefined ? all : all.filter((one) => one.player === player);
  const [page, more] = pageOf(wanted, limit, cursor);
  return { relations: page, ...more };
}

export function friendsOf(rows: Rows, player: string): string[] {
  return rows.entries(["friend", player]).map(([friend]) => friend);
}
