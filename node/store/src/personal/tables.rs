//! Lists all database tables, with what a player's data export shows of each and what a player's erasure does to it. A test fails when a
//! table is missing.
//!
//! An erasure takes the steps in the order of the list. It removes the player's own rows, and the text that they wrote from other rows.
//! Their id may stay in rows of others.

use super::listing::Column::{Json, Newest, Number, Payload, Secret, Text};
use super::listing::{Column, Listing};
use super::marks::in_list;
use crate::recorded::removal::VOID;
use crate::sql::Sql;

/// A table of the database.
pub struct Table {
    pub name: &'static str,
    pub(super) export: Option<&'static Listing>,
    pub(super) erase: &'static [Step],
}

/// One step of a player's erasure. In each variant, `find` selects the player's remaining work, and the step repeats until none is left.
pub(super) enum Step {
    /// An erasure step that runs once, in the transaction that writes the tombstone. The statement takes the player's id.
    Account(Sql),
    /// An erasure step that deletes or updates a player's rows in batches. `change` takes the player's id, and handles a bounded batch.
    Rows { find: Sql, change: Sql },
    /// An erasure step that removes a player's scores in batches, like `Rows`. `change` returns their sort keys (`place`).
    Scores { find: Sql, change: Sql },
    /// An erasure step that removes the player from their party. The leader is then chosen as when any member leaves.
    Party { find: Sql },
    /// An erasure step that ends the relations selected by `find` through the normal rules, so that other players are notified and groups
    /// keep an owner. `delete` takes the key of one relation.
    Relations { find: Sql, delete: Sql },
    /// An erasure step that marks the matches selected by `find` (column `id`), so that their records are emptied. `release` takes the list
    /// of these matches and the player, and unlinks the player from them.
    Matches { find: Sql, release: Sql },
    /// An erasure step that removes the player from the JSON list in the column `players`. If the row's `id` is a match, that match is
    /// marked so that its record is emptied. `write` takes the id and the new list.
    Lineup { find: Sql, write: Sql },
    /// An erasure step that empties the payloads of webhooks. `find` selects their `id` and `data`.
    Webhooks { find: Sql },
    /// An erasure step that empties match records. The statement takes a list of ended matches that were marked for an erased player. Their
    /// webhooks in `jobs` are emptied at the same time.
    Record(Sql),
}

/// Builds an erasure step that deletes or updates 500 rows of a table at a time.
macro_rules! rows {
    ($step:ident, $table:literal by $key:literal, $which:literal, [$($change:literal),+], $returning:literal) => {
        Step::$step {
            find: Sql::both(concat!("select 1 from ", $table, " where ", $which, " limit 1")),
            change: Sql {
                sqlite: concat!(
                    $($change),+, " where (", $key, ") in (select ", $key, " from ", $table, " where ", $which, " limit 500)", $returning
                ),
                postgres: concat!(
                    $($change),+, " where ctid = any (array(select ctid from ", $table, " where ", $which, " limit 500))", $returning
                ),
            },
        }
    };
    (delete $table:literal by $key:literal where $which:literal) => {
        rows!(Rows, $table by $key, $which, ["delete from ", $table], "")
    };
    (update $table:literal by $key:literal set $set:literal where $which:literal) => {
        rows!(Rows, $table by $key, $which, ["update ", $table, " set ", $set], "")
    };
}

const fn table(name: &'static str, export: Option<&'static Listing>, erase: &'static [Step]) -> Table {
    Table { name, export, erase }
}

/// Declares a table that holds no players' names or text, so it is neither exported nor erased.
const fn impersonal(name: &'static str) -> Table {
    table(name, None, &[])
}

const fn account(sql: &'static str) -> Step {
    Step::Account(Sql::both(sql))
}

#[rustfmt::skip]
pub const TABLES: &[Table] = &[
    // The account, whose sign-ins are revoked.
    table("revocations", None, &[account(
        "insert into revocations (family, revoked_at) select family, now_ms from refresh_tokens, clock where player = $1
         on conflict do nothing",
    )]),
    table("refresh_tokens", Some(&SIGN_INS), &[account("delete from refresh_tokens where player = $1")]),
    table("provider_tokens", None, &[account(
        "update provider_tokens set player = '', revoke_at = (select now_ms from clock) where player = $1",
    )]),
    table("credentials", Some(&CREDENTIALS), &[account("delete from credentials where player = $1")]),
    table("password_events", Some(&PASSWORD_EVENTS), &[account("delete from password_events where player = $1")]),
    table("sanctions", Some(&SANCTIONS), &[account("delete from sanctions where player = $1")]),
    // An export begins with this row.
    table("players", None, &[account("delete from players where id = $1")]),

    // Matchmaking. The tickets of a party all have the properties that its leader gave.
    table("party_members", Some(&PARTY), &[Step::Party { find: Sql::both("select 1 from party_members where player = $1") }]),
    impersonal("parties"),
    table("tickets", Some(&TICKETS), &[
        rows!(update "tickets" by "id" set "properties = '{}', query = '{}'"
              where "party in (select party from tickets where player = $1) and state = 'expired' and properties || query <> '{}{}'"),
        rows!(delete "tickets" by "id" where "player = $1"),
        Step::Lineup {
            find: Sql::both("select id, backfill_players as players from tickets where backfill_players like '%\"player\":\"' || $1 || '\"%' limit 50"),
            write: Sql::both("update tickets set backfill_players = $2 where id = $1"),
        },
    ]),
    table("formed_matches", None, &[Step::Lineup {
        find: Sql::both("select match_id as id, players from formed_matches where players like '%\"player\":\"' || $1 || '\"%' limit 50"),
        write: Sql::both("update formed_matches set players = $2 where match_id = $1"),
    }]),

    // Chat and relations. No key of a name ends with a space, so the new one is free.
    table("channel_lines", Some(&CHAT), &[rows!(delete "channel_lines" by "channel, number" where "sender = $1")]),
    impersonal("channels"),
    table("relations", Some(&RELATIONS), &[
        Step::Relations {
            find: Sql::both("select kind, target from relations where player = $1 limit 20"),
            delete: Sql::both("delete from relations where player = $1 and kind = $2 and target = $3"),
        },
        rows!(delete "relations" by "player, kind, target" where "target = $1 and kind <> 'friend'"),
    ]),
    // Its rows go with their relations.
    table("relation_tries", None, &[]),
    table("player_groups", Some(&GROUPS), &[
        rows!(update "player_groups" by "id" set "name = 'group-' || id, name_key = 'group-' || id || ' ', founder = null"
              where "founder = $1"),
    ]),
    table("relation_changes", None, &[rows!(delete "relation_changes" by "player, number" where "player = $1")]),
    table("notifications", Some(&NOTIFICATIONS), &[
        rows!(delete "notifications" by "player, number" where "player = $1"),
        rows!(update "notifications" by "player, number" set "data = null, author = null" where "author = $1"),
    ]),
    table("inboxes", None, &[rows!(delete "inboxes" by "player" where "player = $1")]),
    table("mod_inboxes", None, &[rows!(delete "mod_inboxes" by "player" where "player = $1")]),

    // The backend. The key of a `once` stays, or a receipt could be redeemed again.
    table("storage", Some(&STORAGE), &[rows!(delete "storage" by "module, owner, collection, key" where "owner = $1")]),
    table("ledger", Some(&LEDGER), &[
        rows!(delete "ledger" by "namespace, owner, name, number"
              where "owner = $1 and namespace in (select namespace from counters where owner = $1)"),
        rows!(update "ledger" by "namespace, owner, name, number" set "reason = null, author = null" where "author = $1"),
    ]),
    table("counters", Some(&COUNTERS), &[rows!(delete "counters" by "namespace, owner, name" where "owner = $1")]),
    table("board_scores", Some(&SCORES), &[
        rows!(Scores, "board_scores" by "rowid", "owner = $1", ["delete from board_scores"], " returning place"),
    ]),
    table("mod_players", Some(&MODS), &[rows!(delete "mod_players" by "module, player" where "player = $1")]),
    table("receipt_accounts", None, &[rows!(delete "receipt_accounts" by "player" where "player = $1")]),
    table("commit_keys", Some(&ANSWERS), &[
        rows!(update "commit_keys" by "namespace, key" set "answer = '{\"data\":\"null\"}', player = null"
              where "player = $1 and substr(key, 1, 5) = 'once/'"),
        rows!(delete "commit_keys" by "namespace, key" where "player = $1"),
    ]),
    table("jobs", Some(&JOBS), &[rows!(delete "jobs" by "id" where "player = $1")]),
    table("audit", None, &[
        rows!(update "audit" by "id" set "path = route, detail = null" where "player = $1 and (path <> route or detail is not null)"),
    ]),

    // Matches.
    table("sleepers", None, &[Step::Account(crate::sleepers::ROUSE)]),
    table("match_players", Some(&PLAYED), &[Step::Matches {
        find: Sql::both("select match_id as id from match_players where player = $1 limit 200"),
        release: in_list!("delete from match_players where match_id", "and player = $2"),
    }]),
    table("matches", Some(&CREATED), &[
        Step::Matches {
            find: Sql::both(
                "select id from matches where creator = $1 and ended_at is null
                 union all select id from matches where creator = $1 and ended_at is not null limit 200",
            ),
            release: in_list!("update matches set creator = null where id", "and creator = $2"),
        },
        Step::Record(Sql {
            sqlite: "update matches set name = null, params = x'', invited = '[]', outcome = null, reason = null
                     where id in (select value from json_each($1))",
            postgres: "update matches set name = null, params = '', invited = '[]', outcome = null, reason = null
                       where id = any (array(select jsonb_array_elements_text($1::jsonb)))",
        }),
    ]),
    table("names", None, &[Step::Record(in_list!("delete from names where match_id"))]),
    table("saves", None, &[Step::Record(in_list!("delete from saves where match_id"))]),
    table("parked", None, &[Step::Record(in_list!("delete from parked where match_id"))]),
    table("images", None, &[Step::Record(in_list!("delete from images where match_id"))]),
    table("journals", None, &[Step::Record(in_list!("delete from journals where match_id"))]),
    table("last_receipts", None, &[Step::Record(in_list!("delete from last_receipts where match_id"))]),
    table("places", None, &[rows!(delete "places" by "player, world" where "player = $1")]),
    table("recordings", None, &[Step::Record(in_list!("delete from recordings where match_id"))]),
    table("recorded_matches", None, &[Step::Record(VOID)]),
    table("recording_marks", None, &[Step::Record(in_list!("delete from recording_marks where match_id"))]),
    // The pieces of void recordings are deleted after the last step.
    table("recording_pieces", None, &[]),
    table("match_logs", None, &[
        Step::Record(in_list!("delete from match_logs where match_id")),
        rows!(delete "match_logs" by "match_id, last_us" where "visitor = $1"),
    ]),
    table("applied_effects", None, &[Step::Record(in_list!("delete from applied_effects where match_id"))]),
    // After the matches, whose players move here when a record is deleted.
    table("webhook_players", None, &[Step::Webhooks {
        find: Sql::both("select job as id, (select data from jobs where id = job) as data from webhook_players where player = $1 limit 20"),
    }]),

    impersonal("acme_state"),
    impersonal("board_marks"),
    impersonal("board_moves"),
    impersonal("boards"),
    impersonal("content"),
    impersonal("content_state"),
    impersonal("erased_matches"),
    impersonal("erased_players"),
    impersonal("group_sizes"),
    impersonal("leases"),
    impersonal("meta"),
    impersonal("mod_state"),
    impersonal("modders"),
    impersonal("mods"),
    impersonal("module_heads"),
    impersonal("module_signatures"),
    impersonal("modules"),
    impersonal("node_samples"),
    impersonal("write_marks"),
    impersonal("write_losses"),
    impersonal("lineage"),
    impersonal("nodes"),
    impersonal("run_times"),
    impersonal("operator_tokens"),
    impersonal("queue_waits"),
    impersonal("recordings_total"),
    impersonal("release_chunks"),
    impersonal("release_contents"),
    impersonal("release_modules"),
    impersonal("release_requests"),
    impersonal("release_state"),
    impersonal("releases"),
    impersonal("schedules"),
    impersonal("sleeper_upgrades"),
    impersonal("seen_since"),
];

/// The lists of an export, in their order.
pub fn listings() -> Vec<&'static Listing> {
    TABLES.iter().filter_map(|table| table.export).collect()
}

const fn listing(name: &'static str, sql: &'static str, key: &'static [Column], others: &'static [Column]) -> Listing {
    Listing {
        name,
        page_len_max: 1_000,
        sql: Sql::both(sql),
        key,
        others,
    }
}

/// Shortens the pages of a listing whose rows may have a megabyte.
const fn large(listing: Listing) -> Listing {
    Listing {
        page_len_max: 25,
        ..listing
    }
}

/// Lists a player's sign-ins for the data export, newest first.
pub const SIGN_INS: Listing = listing(
    "sign_ins",
    "select created_at, family, rotated_at as refreshed_at, expires_at from refresh_tokens
     where player = $1 and (created_at, family) < ($3, $4) order by created_at desc, family desc limit $2",
    &[Newest("created_at"), Secret("family")],
    &[Number("refreshed_at"), Number("expires_at")],
);

/// Lists a player's credentials for the data export. `account` is the registered name, or the provider or issuer, a space and the subject.
pub const CREDENTIALS: Listing = listing(
    "credentials",
    "select kind, key, created_at, case when kind <> 'device' then replace(replace(key, 'provider\n', ''), '\n', ' ') end as account
     from credentials where player = $1 and (kind, key) > ($3, $4) order by kind, key limit $2",
    &[Text("kind"), Secret("key")],
    &[Text("account"), Number("created_at")],
);

/// Lists a player's password events for the data export, newest first. `expires_at` is the expiry time of a reset code.
pub const PASSWORD_EVENTS: Listing = listing(
    "password_events",
    "select at, event, author, until as expires_at from password_events
     where player = $1 and (at, event) < ($3, $4) order by at desc, event desc limit $2",
    &[Newest("at"), Text("event")],
    &[Text("author"), Number("expires_at")],
);

const SANCTIONS: Listing = listing(
    "sanctions",
    "select kind, reason, at, until from sanctions where player = $1 and kind > $3 and coalesce(until, 1) > 0 order by kind limit $2",
    &[Text("kind")],
    &[Text("reason"), Number("at"), Number("until")],
);

const PARTY: Listing = listing(
    "parties",
    "select party, name from party_members where player = $1 and party > $3 limit $2",
    &[Text("party")],
    &[Text("name")],
);

const TICKETS: Listing = listing(
    "tickets",
    "select id as ticket, queue, state, properties, query, regions, created_at from tickets
     where player = $1 and id > $3 order by id limit $2",
    &[Text("ticket")],
    &[
        Text("queue"),
        Text("state"),
        Json("properties"),
        Json("query"),
        Json("regions"),
        Number("created_at"),
    ],
);

/// The player's own lines, the newest first.
pub const CHAT: Listing = listing(
    "chat",
    "select at, channel, number as message, text from channel_lines
     where sender = $1 and (at, channel, number) < ($3, $4, $5) order by at desc, channel desc, number desc limit $2",
    &[Newest("at"), Text("channel"), Newest("message")],
    &[Text("text")],
);

const RELATIONS: Listing = listing(
    "relations",
    "select kind, target, state, role, at from relations
     where player = $1 and (kind, target) > ($3, $4) and state <> 'none' order by kind, target limit $2",
    &[Text("kind"), Text("target")],
    &[Text("state"), Text("role"), Number("at")],
);

const GROUPS: Listing = listing(
    "founded_groups",
    "select id, name, created_at from player_groups where founder = $1 and id > $3 order by id limit $2",
    &[Text("id")],
    &[Text("name"), Number("created_at")],
);

const NOTIFICATIONS: Listing = listing(
    "notifications",
    "select number, kind, data, module, at from notifications where player = $1 and number > $3 order by number limit $2",
    &[Number("number")],
    &[Text("kind"), Json("data"), Text("module"), Number("at")],
);

/// The player's own values, whose `module` is empty, and those that modules keep for them.
pub const STORAGE: Listing = large(listing(
    "storage",
    "select module, collection, key, version, updated_at, value from storage
     where owner = $1 and (module, collection, key) > ($3, $4, $5) order by module, collection, key limit $2",
    &[Text("module"), Text("collection"), Text("key")],
    &[Text("version"), Number("updated_at"), Payload("value")],
));

/// Lists the changes of a player's counters for the data export. The `ledger` table has no index by owner, so a page continues in one
/// namespace, and then in the next one in which the player has a counter with ledger lines. The id of a live private match is hidden,
/// because the match may pay an outsider and its id would admit them.
const LEDGER: Listing = listing(
    "ledger",
    "select namespace, name, number, amount, value, reason, at,
         case when (select private and ended_at is null from matches where id = substr(l.source, 7)) then 'match:private'
             else source end as source
     from (select * from (
         select * from ledger where namespace = $3 and owner = $1 and (name, number) > ($4, $5) order by name, number limit $2) as a
     union all select * from (
         select * from ledger where owner = $1 and namespace = (
             select min(c.namespace) from counters c where c.owner = $1 and c.namespace > $3
                 and exists (select 1 from ledger l where l.namespace = c.namespace and l.owner = $1))
         order by name, number limit $2) as b) as l
     order by namespace, name, number limit $2",
    &[Text("namespace"), Text("name"), Number("number")],
    &[
        Number("amount"),
        Number("value"),
        Text("reason"),
        Text("source"),
        Number("at"),
    ],
);

/// The player's counters in all namespaces.
pub const COUNTERS: Listing = listing(
    "counters",
    "select namespace, name, value from counters where owner = $1 and (namespace, name) > ($3, $4) order by namespace, name limit $2",
    &[Text("namespace"), Text("name")],
    &[Number("value")],
);

/// The player's scores on all boards.
pub const SCORES: Listing = listing(
    "scores",
    "select namespace, board, period, bucket, score, at, data from board_scores
     where owner = $1 and (namespace, board, period, bucket) > ($3, $4, $5, $6) order by namespace, board, period, bucket limit $2",
    &[Text("namespace"), Text("board"), Number("period"), Text("bucket")],
    &[Number("score"), Number("at"), Json("data")],
);

/// The mods that the player has joined, whose modders know their id and name.
const MODS: Listing = listing(
    "mods",
    "select module from mod_players where player = $1 and module > $3 order by module limit $2",
    &[Text("module")],
    &[],
);

/// Lists stored function answers for the data export. It includes only the answers that the player received themselves.
const ANSWERS: Listing = large(listing(
    "function_answers",
    "select namespace, key, answer, expires_at from commit_keys
     where player = $1 and (namespace, key) > ($3, $4) and substr(key, 1, 7) = 'player/' order by namespace, key limit $2",
    &[Text("namespace"), Text("key")],
    &[Json("answer"), Number("expires_at")],
));

/// Lists a player's jobs for the data export. Their payload is omitted: it is for the game's code, and may hold what players must not know.
const JOBS: Listing = listing(
    "jobs",
    "select id as job, kind, module, created_at, due_at from jobs where player = $1 and id > $3 order by id limit $2",
    &[Text("job")],
    &[Text("kind"), Text("module"), Number("created_at"), Number("due_at")],
);

const PLAYED: Listing = large(listing(
    "matches",
    "select m.id, m.module, m.name, m.status, m.outcome, m.created_at, m.ended_at,
         (select bytes from recorded_matches r where r.match_id = m.id and r.written_at <> 0) as recording_bytes
     from (select match_id from match_players where player = $1 and match_id > $3 order by match_id limit $2) as p
     join matches m on m.id = p.match_id order by m.id",
    &[Text("id")],
    &[
        Text("module"),
        Text("name"),
        Text("status"),
        Payload("outcome"),
        Number("created_at"),
        Number("ended_at"),
        Number("recording_bytes"),
    ],
));

const CREATED: Listing = large(listing(
    "created_matches",
    "select id, module, name, params, created_at from matches where id in (
         select id from matches where creator = $1 and ended_at is null and id > $3
         union all select id from matches where creator = $1 and ended_at is not null and id > $3 order by id limit $2)
     order by id",
    &[Text("id")],
    &[Text("module"), Text("name"), Payload("params"), Number("created_at")],
));
