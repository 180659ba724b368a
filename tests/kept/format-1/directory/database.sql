pragma foreign_keys = off;
begin;
CREATE TABLE meta (
        one            integer primary key check (one = 1),
        schema_version bigint not null,
        min_build      bigint not null
    );
CREATE VIEW clock as select cast(round(unixepoch('subsec') * 1000) as integer) as now_ms;
CREATE TABLE nodes (
    name          text primary key,
    generation    integer not null,
    client        text not null,
    peer          text not null,
    version       text not null,
    registered_at integer not null,
    renewed_at    integer not null
) strict;
CREATE TABLE matches (
    id                text primary key,
    kind              text not null check (kind in ('match', 'zone')),
    name              text,
    module            text not null,
    digest            text not null,
    durability        text not null check (durability in ('memory', 'replicated', 'stored')),
    params            blob not null,
    seed              integer not null,
    limits            text not null,
    invited           text not null,
    creator           text,
    private           integer not null,
    owner             text not null,
    owner_generation  integer not null,
    backup            text,
    backup_generation integer,
    epoch             integer not null,
    incarnation       integer not null,
    status            text not null check (status in ('starting', 'running', 'ended', 'failed', 'lost')),
    outcome           blob,
    reason            text,
    quick_key         text,
    created_at        integer not null,
    started_at        integer,
    ended_at          integer,
    check ((ended_at is null) = (status in ('starting', 'running'))),
    check ((backup is null) = (backup_generation is null))
) strict;
CREATE UNIQUE INDEX matches_live_name on matches (name) where name is not null and ended_at is null;
CREATE UNIQUE INDEX matches_live_quick on matches (quick_key) where quick_key is not null and ended_at is null;
CREATE INDEX matches_live_owner on matches (owner, status) where ended_at is null;
CREATE INDEX matches_live_backup on matches (backup) where backup is not null and ended_at is null;
CREATE INDEX matches_live_creator on matches (creator) where creator is not null and ended_at is null;
CREATE INDEX matches_over on matches (ended_at) where ended_at is not null;
CREATE TABLE names (
    name       text primary key,
    match_id   text not null references matches (id) on delete cascade,
    claimed_at integer not null
) strict;
CREATE INDEX names_match on names (match_id);
CREATE TABLE players (
    id         text primary key,
    name       text not null,
    created_at integer not null
) strict;
CREATE TABLE credentials (
    kind       text not null check (kind in ('device', 'password', 'external')),
    key        text not null,
    player     text not null references players (id) deferrable initially deferred,
    secret     text,
    created_at integer not null,
    primary key (kind, key)
) strict;
CREATE INDEX credentials_player on credentials (player);
CREATE TABLE refresh_tokens (
    family     text primary key,
    player     text not null references players (id) deferrable initially deferred,
    hash       text not null,
    previous   text,
    rotated_at integer not null,
    expires_at integer not null,
    created_at integer not null
) strict;
CREATE INDEX refresh_tokens_player on refresh_tokens (player);
CREATE INDEX refresh_tokens_expiry on refresh_tokens (expires_at);
CREATE TABLE revocations (
    family     text primary key,
    revoked_at integer not null
) strict;
CREATE INDEX revocations_time on revocations (revoked_at);
CREATE TABLE modules (
    digest       text primary key,
    name         text not null,
    version      text not null,
    manifest     text not null,
    component    blob not null,
    published_at integer not null
) strict;
CREATE INDEX modules_name on modules (name, published_at);
CREATE TABLE module_heads (
    name         text primary key,
    digest       text not null references modules (digest),
    published_at integer not null
) strict;
CREATE TABLE channels (
    name text primary key,
    last integer not null
) strict;
CREATE TABLE channel_lines (
    channel text not null references channels (name),
    number  integer not null,
    sender  text not null,
    text    text not null,
    at      integer not null,
    primary key (channel, number)
) strict;
CREATE TABLE applied_effects (
    match_id    text not null references matches (id) on delete cascade,
    incarnation integer not null,
    event       integer not null,
    idx         integer not null,
    answer      text,
    applied_at  integer not null,
    primary key (match_id, incarnation, event, idx)
) strict;
CREATE TABLE storage (
    module     text not null,
    owner      text not null,
    collection text not null,
    key        text not null,
    value      blob not null,
    version    text not null,
    updated_at integer not null,
    primary key (module, owner, collection, key)
) strict;
CREATE TABLE leases (
    name              text primary key,
    holder            text not null,
    holder_generation integer not null,
    epoch             integer not null,
    until             integer not null
) strict;
CREATE TABLE tickets (
    id         text primary key,
    queue      text not null,
    player     text not null,
    -- The player's name as others read it.
    name       text not null,
    -- Whoever queued together plays together: so many tickets have this party.
    party      text,
    party_size integer not null,
    properties text not null,
    query      text not null,
    state      text not null check (state in ('waiting', 'matched', 'expired')),
    match_id   text,
    team       integer,
    created_at integer not null,
    -- When the player was last known to be connected.
    seen_at    integer not null,
    expires_at integer not null,
    matched_at integer,
    check ((state = 'matched') = (match_id is not null))
) strict;
CREATE UNIQUE INDEX tickets_live on tickets (queue, player) where state in ('waiting', 'matched');
CREATE INDEX tickets_waiting on tickets (queue, created_at) where state = 'waiting';
CREATE INDEX tickets_expiry on tickets (expires_at) where state <> 'matched';
CREATE INDEX tickets_player on tickets (player);
CREATE INDEX tickets_match on tickets (match_id) where match_id is not null;
CREATE INDEX tickets_party on tickets (party) where party is not null;
CREATE TABLE formed_matches (
    match_id  text primary key,
    players   text not null,
    formed_at integer not null
) strict;
CREATE INDEX formed_matches_time on formed_matches (formed_at);
CREATE TABLE queue_waits (
    queue   text primary key,
    wait_ms integer not null
) strict;
CREATE TABLE parties (
    id         text primary key,
    code       text not null unique,
    leader     text not null,
    -- Counts the changes, so that what is heard late is known to be old.
    version    integer not null,
    created_at integer not null
) strict;
CREATE TABLE party_members (
    player  text primary key,
    party   text not null references parties (id) on delete cascade,
    name    text not null,
    -- Its place in the order of joining.
    number  integer not null,
    seen_at integer not null
) strict;
CREATE INDEX party_members_party on party_members (party, number);
CREATE INDEX party_members_seen on party_members (seen_at);
CREATE TABLE content (
    collection   text not null,
    key          text not null,
    content_type text not null,
    value        blob,
    version      integer not null,
    updated_at   integer not null,
    primary key (collection, key)
) strict;
CREATE UNIQUE INDEX content_version on content (version);
CREATE TABLE content_state (
    one   integer primary key check (one = 1),
    last  integer not null,
    swept integer not null,
    bytes integer not null
) strict;
CREATE TABLE match_players (
    match_id text not null references matches (id) on delete cascade,
    player   text not null,
    primary key (match_id, player)
) strict;
CREATE INDEX match_players_player on match_players (player);
CREATE TABLE saves (
    match_id    text primary key references matches (id) on delete cascade,
    epoch       integer not null,
    incarnation integer not null,
    event       integer not null,
    saved_by    text not null,
    state       blob not null,
    part        blob not null,
    saved_at    integer not null
) strict;
CREATE INDEX matches_leased on matches (owner, owner_generation)
    where ended_at is null and (kind = 'zone' or name is not null or durability = 'stored');
CREATE TABLE module_signatures (
    digest    text not null references modules (digest) on delete cascade,
    signature text not null,
    key_id    text,
    signed_at integer not null,
    primary key (digest, signature)
) strict;
insert into meta values (1, 6, 1);
insert into nodes values ('rook', 1798260063580, 'http://127.0.0.1:10250', '127.0.0.1:10251', '0.1.0', 1798260063579, 0);
insert into matches values ('01marae5y4mzh762w2trr6jak0', 'match', NULL, 'hostile', '579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 'memory', x'', -875335118216809587, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01marae5kg790aa1830f0133h1', 0, 'rook', 1798260063579, NULL, NULL, 1, 0, 'failed', NULL, 'trap', NULL, 1798260070344, 1798260070353, 1798260072879);
insert into players values ('01marae5kg790aa1830f0133h1', 'guest-0133h1', 1798260070304);
insert into refresh_tokens values ('EVs2_djznji78zUCuN7xwA', '01marae5kg790aa1830f0133h1', 'q0uEB0loP-lZ2LOH_66ftkHMrJZb5Bc7qV-GfW432TU', NULL, 1798260070308, 1800852070308, 1798260070308);
insert into modules values ('579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 'hostile', '0.1.0', '{"name":"hostile","version":"0.1.0","codec":"json","durability":"memory","tick_hz":20,"min_players":1,"max_players":100,"max_spectators":10,"grace_ms":15000,"quick_play":false,"listed":true,"extra":[]}', x'<components/hostile-579c9c8e.wasm>', 1798260070296);
insert into module_heads values ('hostile', '579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 1798260070297);
insert into leases values ('leader', 'rook', 1798260063579, 1, 0);
insert into content_state values (1, 0, 0, 0);
insert into match_players values ('01marae5y4mzh762w2trr6jak0', '01marae5kg790aa1830f0133h1');
commit;
