-- Finding players, bans and mutes, and erasure.

-- When the player last had a session. Null if they have had none since `seen_since`.
alter table players add column seen_at bigint;
create table seen_since (
    at bigint not null
);
insert into seen_since (at) select now_ms from clock;

-- A name in ASCII is found by its lower case. Any other gets a key from a node, which counts while the name is `keyed_name`. So names
-- that earlier versions store or change are found too.
alter table players add column name_key text;
alter table players add column keyed_name text;
create index players_name on players (((case when keyed_name = name then name_key else lower(name collate "C") end) collate "C"), id);
create index players_unkeyed on players (id) where name !~ '^[ -~]*$' and keyed_name is distinct from name;

-- A player's last ban and last mute. `until` is null for one without an end, and 0 for one that was lifted.
create table sanctions (
    player     text not null,
    kind       text not null check (kind in ('ban', 'mute')),
    reason     text not null,
    author     text not null,
    at         bigint not null,
    until      bigint,
    -- Rises with each change of the row.
    changed_at bigint not null,
    primary key (player, kind)
);
create index sanctions_changed on sanctions (kind, changed_at, player);

-- Tombstones: nothing is stored for these ids any more.
create table erased_players (
    player    text primary key,
    cause     text not null check (cause in ('operator', 'player', 'expiry')),
    erased_at bigint not null,
    -- When all tables had been walked for the first time.
    done_at   bigint,
    -- When a node walks them again. Null after the last time.
    due_at    bigint
);
create index erased_players_time on erased_players (erased_at) where cause <> 'expiry';
create index erased_players_due on erased_players (due_at) where due_at is not null;

-- Matches of erased players, whose records are emptied when they have ended. `due_at` is 0 before the first of two times.
create table erased_matches (
    match_id text primary key references matches (id) on delete cascade,
    due_at   bigint not null
);
create index erased_matches_due on erased_matches (due_at);

-- The player whose call of a function has written the row, which may hold their words.
alter table commit_keys add column player text;
alter table jobs add column player text;
alter table ledger add column author text;
alter table notifications add column author text;
create index commit_keys_player on commit_keys (player, namespace, key) where player is not null;
create index jobs_player on jobs (player, id) where player is not null;
create index ledger_author on ledger (author) where author is not null;
create index notifications_author on notifications (author) where author is not null;

-- The player who has named the group.
alter table player_groups add column founder text;
update player_groups set founder = (
    select min(player) from relations where target = player_groups.id and kind <> 'friend' and role = 'owner');
create index player_groups_founder on player_groups (founder) where founder is not null;

create index channel_lines_sender on channel_lines (sender, at, channel, number);
create index storage_owner on storage (owner, module, collection, key);
create index counters_owner on counters (owner, namespace, name);
create index board_scores_owner on board_scores (owner, namespace, board, period, bucket);
create index matches_over_creator on matches (creator) where creator is not null and ended_at is not null;
create index matches_live_digest on matches (digest, ended_at) where ended_at is null;
