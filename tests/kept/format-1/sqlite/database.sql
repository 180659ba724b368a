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
insert into nodes values ('node-1', 1798260015743, 'http://127.0.0.1:10241', '127.0.0.1:10242', '0.1.0', 1798260015742, 0);
insert into matches values ('01maradgyp7eq03vc34kfsnhz8', 'zone', 'town/mill', 'counter', '25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 'stored', x'', 6300751434656286929, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', NULL, 0, 'node-1', 1798260015742, NULL, NULL, 1, 0, 'running', NULL, NULL, NULL, 1798260048867, 1798260048889, NULL);
insert into matches values ('01maradgyp2z5d62n87mpxc7e8', 'zone', 'town/square', 'counter', '25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 'stored', x'', 6247515757738763170, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', NULL, 0, 'node-1', 1798260015742, NULL, NULL, 1, 0, 'running', NULL, NULL, NULL, 1798260048879, 1798260048899, NULL);
insert into matches values ('01maradq4wqfzpb9wfvfwkbx65', 'match', 'the-ledger', 'ledger', 'e395aee5c290cd8f26403081c68d860eafba5da98a13d5014c31da0cfcb754f5', 'stored', x'', 8100923167621937044, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01marachv80jj6wgqges3atykw', 0, 'node-1', 1798260015742, NULL, NULL, 1, 0, 'running', NULL, NULL, NULL, 1798260055202, 1798260055216, NULL);
insert into matches values ('01maradq6kxcwd1d4skr0dvqfa', 'match', NULL, 'duel', '1891bcf4754444f68ce16fa38e01c6baa40376c795db0fd6221643bad6180d68', 'replicated', x'', -2575896461238485026, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01marachv80jj6wgqges3atykw', 0, 'node-1', 1798260015742, NULL, NULL, 1, 0, 'ended', x'7b226475656c6c69737473223a5b7b226865616c7468223a31302c2273656174223a327d5d2c22776879223a226c656674222c2277696e6e6572223a327d', NULL, NULL, 1798260055261, 1798260055273, 1798260055311);
insert into matches values ('01maradq84zw760d6cypr0jf46', 'match', 'the-trap', 'hostile', '579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 'memory', x'', -6869128279520932057, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01marachv80jj6wgqges3atykw', 0, 'node-1', 1798260015742, NULL, NULL, 1, 0, 'failed', NULL, 'trap', NULL, 1798260055304, 1798260055320, 1798260057826);
insert into matches values ('01maradsqfxhgxr313q9ch4fvx', 'match', 'mill', 'courier', 'bb41f01a7b490fffff9012ccb47b010af0de4e8a150b4fac4885f4c12182c6bd', 'memory', x'', -8976248043241531132, '{"call_cpu_us":10000,"memory_bytes":67108864,"table_elements":100000,"instances":64,"host_calls":10000,"bytes_out":1048576,"save_bytes":16777216,"log_lines":100,"published_keys":1024,"published_bytes":1048576,"outbox":256,"outbox_bytes":4194304,"timers":1024,"traps_max":50,"traps_window_ms":60000,"wasm_stack_bytes":524288}', '[]', '01marachv80jj6wgqges3atykw', 0, 'node-1', 1798260015742, NULL, NULL, 1, 0, 'failed', NULL, 'draining', NULL, 1798260057840, 1798260057844, 1798260059699);
insert into players values ('01marachv80jj6wgqges3atykw', 'Ana', 1798260017341);
insert into players values ('01maracksrekpqpt0tr0rt2nr0', 'ben', 1798260019225);
insert into players values ('01maracksr89ay4j89xswf9trt', 'Cid', 1798260019264);
insert into players values ('01maracksrs1mr08pqt2ahrkth', 'Eve', 1798260019272);
insert into credentials values ('device', 'vbW7NsCWhKzIS6QGL1bRkXv2baOneOpe_de93HhHZmw', '01marachv80jj6wgqges3atykw', NULL, 1798260017341);
insert into credentials values ('password', 'ben', '01maracksrekpqpt0tr0rt2nr0', '$argon2id$v=19$m=19456,t=2,p=1$4dldivOggEj1/MQwy6hdBA$6cW90aorad8kcLM83a/GY0piUSymlC2e8bdRRpOgIxQ', 1798260019220);
insert into refresh_tokens values ('8bNiz2T4WpyYa3nfEYW4SA', '01marachv80jj6wgqges3atykw', 'ciCvI5MPTZHKsN25hts2p6AhgiWscbAcQ0wf2Z4EGqg', 'j61nMZXoC2Y8tYHGxlivd16omcDUoWydZPK4UldGWoA', 1798260057924, 1800852057924, 1798260017341);
insert into refresh_tokens values ('zRFQeAgBXW7XYMKkmjX0uA', '01maracksrekpqpt0tr0rt2nr0', 'sy0DBPsY1a11TDgH8gae07jDOFWO_Mu_Hz7gMjRS2vc', NULL, 1798260019225, 1800852019225, 1798260019225);
insert into refresh_tokens values ('kgMCezSXmSBBijcoNNyuHQ', '01maracksr89ay4j89xswf9trt', 'BYFxWmUo8Ed4T5DmoEBxJvi-YhK1lrUNfpMbtagTenA', NULL, 1798260019264, 1800852019264, 1798260019264);
insert into refresh_tokens values ('v-S8sQ9-HU-93RzctMjTag', '01marachv80jj6wgqges3atykw', 'eboQA7KqJuCN4rvO7bOOcNPrewc1DC36Bk6yjbYiiiU', NULL, 1798260057932, 1800852057932, 1798260057932);
insert into refresh_tokens values ('x6RTDNGIPGlXKDHEfrKXrg', '01maracksrekpqpt0tr0rt2nr0', 'Uid3zHthIYqHOph81ucIs8iEKHVNl3Uyv1dUv3JGPD0', NULL, 1798260059304, 1800852059304, 1798260059304);
insert into revocations values ('cE7ZcrwHJulkOBjZNBrZNg', 1798260019284);
insert into modules values ('1891bcf4754444f68ce16fa38e01c6baa40376c795db0fd6221643bad6180d68', 'duel', '0.1.0', '{"name":"duel","version":"0.1.0","codec":"json","durability":"replicated","tick_hz":0,"min_players":2,"max_players":2,"max_spectators":50,"grace_ms":30000,"quick_play":true,"listed":true,"extra":[]}', x'<components/duel-1891bcf4.wasm>', 1798260026068);
insert into modules values ('e395aee5c290cd8f26403081c68d860eafba5da98a13d5014c31da0cfcb754f5', 'ledger', '0.1.0', '{"name":"ledger","version":"0.1.0","codec":"json","durability":"stored","tick_hz":10,"min_players":1,"max_players":50,"max_spectators":0,"grace_ms":30000,"quick_play":false,"listed":true,"extra":[]}', x'<components/ledger-e395aee5.wasm>', 1798260034520);
insert into modules values ('bb41f01a7b490fffff9012ccb47b010af0de4e8a150b4fac4885f4c12182c6bd', 'courier', '0.1.0', '{"name":"courier","version":"0.1.0","codec":"json","durability":"memory","tick_hz":0,"min_players":1,"max_players":60,"max_spectators":5,"grace_ms":20000,"quick_play":false,"listed":true,"extra":[]}', x'<components/courier-bb41f01a.wasm>', 1798260043937);
insert into modules values ('25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 'counter', '0.1.0', '{"name":"counter","version":"0.1.0","codec":"json","durability":"stored","tick_hz":5,"min_players":1,"max_players":200,"max_spectators":0,"grace_ms":15000,"quick_play":false,"listed":true,"extra":[]}', x'<components/counter-25fd55c1.wasm>', 1798260048844);
insert into modules values ('579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 'hostile', '0.1.0', '{"name":"hostile","version":"0.1.0","codec":"json","durability":"memory","tick_hz":20,"min_players":1,"max_players":100,"max_spectators":10,"grace_ms":15000,"quick_play":false,"listed":true,"extra":[]}', x'<components/hostile-579c9c8e.wasm>', 1798260055114);
insert into module_heads values ('duel', '1891bcf4754444f68ce16fa38e01c6baa40376c795db0fd6221643bad6180d68', 1798260026071);
insert into module_heads values ('ledger', 'e395aee5c290cd8f26403081c68d860eafba5da98a13d5014c31da0cfcb754f5', 1798260034520);
insert into module_heads values ('courier', 'bb41f01a7b490fffff9012ccb47b010af0de4e8a150b4fac4885f4c12182c6bd', 1798260043937);
insert into module_heads values ('counter', '25fd55c14276b7f069441c2e1974affdbbf81cbbaab666a64557d10d704fb1ae', 1798260048845);
insert into module_heads values ('hostile', '579c9c8e3ff0338a20fe8d9a396a1b0e2c06a57fa6328c95ab1f70bf81856619', 1798260055115);
insert into channels values ('room:hall', 2);
insert into channels values ('room:porch', 1);
insert into channels values ('dm:01marachv80jj6wgqges3atykw:01maracksrekpqpt0tr0rt2nr0', 1);
insert into channel_lines values ('room:hall', 1, '01marachv80jj6wgqges3atykw', 'good day', 1798260057863);
insert into channel_lines values ('room:hall', 2, '01maracksrekpqpt0tr0rt2nr0', 'hällo', 1798260057868);
insert into channel_lines values ('room:porch', 1, '01maracksrekpqpt0tr0rt2nr0', 'rain', 1798260057871);
insert into channel_lines values ('dm:01marachv80jj6wgqges3atykw:01maracksrekpqpt0tr0rt2nr0', 1, '01maracksrekpqpt0tr0rt2nr0', 'between us', 1798260057875);
insert into applied_effects values ('01maradq4wqfzpb9wfvfwkbx65', 0, 7, 0, '{"stored":{"version":"4dcfebcc199ec5f7"}}', 1798260055251);
insert into applied_effects values ('01maradsqfxhgxr313q9ch4fvx', 0, 3, 0, '{"stored":{"version":"c613fb54a67f09eb"}}', 1798260057854);
insert into storage values ('ledger', '', 'ledger', 'total', x'3432', '4dcfebcc199ec5f7', 1798260055255);
insert into storage values ('', '01marachv80jj6wgqges3atykw', 'deck', 'one', x'7b226361726473223a5b312c322e352c227472c3aa73225d7d', 'e5a2cce873a6f1a0', 1798260057833);
insert into storage values ('', '01marachv80jj6wgqges3atykw', 'deck', 'two', x'6e756c6c', '96cee1ef5742dbac', 1798260057835);
insert into storage values ('courier', '01marachv80jj6wgqges3atykw', 'keepsakes', 'coin', x'35', 'c613fb54a67f09eb', 1798260057854);
insert into leases values ('leader', 'node-1', 1798260015742, 1, 0);
insert into leases values ('queue/duel', 'node-1', 1798260015742, 1, 0);
insert into tickets values ('01maradss8b0377pf717dytc6x', 'duel', '01maracksr89ay4j89xswf9trt', 'Cid', NULL, 1, '{"mode":"ranked"}', '{}', 'waiting', NULL, NULL, 1798260057900, 1798260057900, 1798263657900, NULL);
insert into parties values ('01maradsrwb5vtg0szs4eyha02', 'R722LS', '01marachv80jj6wgqges3atykw', 2, 1798260057888);
insert into party_members values ('01marachv80jj6wgqges3atykw', '01maradsrwb5vtg0szs4eyha02', 'Ana', 1, 1798260057888);
insert into party_members values ('01maracksrekpqpt0tr0rt2nr0', '01maradsrwb5vtg0szs4eyha02', 'ben', 2, 1798260057892);
insert into content values ('items', 'sword', 'application/json', x'7b2264616d616765223a337d', 1, 1798260055139);
insert into content values ('items', 'shield', '', NULL, 3, 1798260055184);
insert into content_state values (1, 3, 0, 150);
insert into match_players values ('01maradq6kxcwd1d4skr0dvqfa', '01marachv80jj6wgqges3atykw');
insert into match_players values ('01maradq6kxcwd1d4skr0dvqfa', '01maracksrekpqpt0tr0rt2nr0');
insert into match_players values ('01maradq4wqfzpb9wfvfwkbx65', '01marachv80jj6wgqges3atykw');
insert into match_players values ('01maradq4wqfzpb9wfvfwkbx65', '01maracksrekpqpt0tr0rt2nr0');
insert into match_players values ('01maradq84zw760d6cypr0jf46', '01marachv80jj6wgqges3atykw');
insert into match_players values ('01maradsqfxhgxr313q9ch4fvx', '01marachv80jj6wgqges3atykw');
insert into match_players values ('01maradgyp7eq03vc34kfsnhz8', '01marachv80jj6wgqges3atykw');
insert into saves values ('01maradgyp7eq03vc34kfsnhz8', 1, 0, 70, '0.1.0', x'7b22636f756e74223a35352c226c69766573223a307d', x'01de0017a57374617274de0013a86d617463685f6964ba30316d617261646779703765713033766333346b66736e687a38a66d6f64756c65a7636f756e746572a6646967657374d94032356664353563313432373662376630363934343163326531393734616666646262663831636262616162363636613634353537643130643730346662316165a5636f646563a46a736f6eaa6475726162696c697479a673746f726564a77469636b5f687a05ab6d696e5f706c617965727301ab6d61785f706c6179657273ccc8ae6d61785f737065637461746f727300a867726163655f6d73cd3a98aa717569636b5f706c6179c2a66c6973746564c3a46e616d65a9746f776e2f6d696c6ca6706172616d73c400a473656564cf5770c40c08b888d1a66c696d697473de0010ab63616c6c5f6370755f7573cd2710ac6d656d6f72795f6279746573ce04000000ae7461626c655f656c656d656e7473ce000186a0a9696e7374616e63657340aa686f73745f63616c6c73cd2710a962797465735f6f7574ce00100000aa736176655f6279746573ce01000000a96c6f675f6c696e657364ae7075626c69736865645f6b657973cd0400af7075626c69736865645f6279746573ce00100000a66f7574626f78cd0100ac6f7574626f785f6279746573ce00400000a674696d657273cd0400a974726170735f6d617832af74726170735f77696e646f775f6d73cdea60b07761736d5f737461636b5f6279746573ce00080000a7696e766974656490ad756e69785f73746172745f6d73cf000001a2b0a6c3e3ab696e6361726e6174696f6e00a86576656e745f6e6f46a66e6f775f6d73cd2b24a672616e646f6d81a17394cfa62bf55ded1efa72cf533c5b729239a90ccf8a682e0c1e154ff3cfea8b34042b106805a76f75747075747371a472696e67927190a57365617473810189a6706c61796572ba30316d61726163687638306a6a36776771676573336174796b77a46e616d65a3416e61a4726f6c65a6706c61796572a47465616dc0aa6174746163686d656e7484a66e756d626572cf000001a2b0a6e754a773657373696f6eba30316d6172616473746d6276726679377874626b796474683236a46e6f6465a66e6f64652d31aa67656e65726174696f6ecf000001a2b0a6427ea66c6173745f6e00ad617761795f73696e63655f6d73cd2a34aa6a6f696e65645f7365716cac69735f756e636c61696d6564c2a96e6578745f7365617402a674696d65727380a97075626c6973686564929184a36b6579a5636f756e74a373657171a561745f6d73cd2afba464617461c402353580a56c6162656c90a86a6f696e61626c65c3ac7265736572766174696f6e7390a86261636b66696c6cc0a66f7574626f7880a770656e64696e6790a5696e626f7880a6706f7374656480a66d61696c656400a966696e697368696e67c0ab636f6c6c656374696f6e7390a5747261707380ac6c6173745f7469636b5f6d73cd2afb', 1798260059919);
insert into saves values ('01maradgyp2z5d62n87mpxc7e8', 1, 0, 68, '0.1.0', x'7b22636f756e74223a35352c226c69766573223a307d', x'01de0017a57374617274de0013a86d617463685f6964ba30316d61726164677970327a356436326e38376d707863376538a66d6f64756c65a7636f756e746572a6646967657374d94032356664353563313432373662376630363934343163326531393734616666646262663831636262616162363636613634353537643130643730346662316165a5636f646563a46a736f6eaa6475726162696c697479a673746f726564a77469636b5f687a05ab6d696e5f706c617965727301ab6d61785f706c6179657273ccc8ae6d61785f737065637461746f727300a867726163655f6d73cd3a98aa717569636b5f706c6179c2a66c6973746564c3a46e616d65ab746f776e2f737175617265a6706172616d73c400a473656564cf56b3a27b1caca3a2a66c696d697473de0010ab63616c6c5f6370755f7573cd2710ac6d656d6f72795f6279746573ce04000000ae7461626c655f656c656d656e7473ce000186a0a9696e7374616e63657340aa686f73745f63616c6c73cd2710a962797465735f6f7574ce00100000aa736176655f6279746573ce01000000a96c6f675f6c696e657364ae7075626c69736865645f6b657973cd0400af7075626c69736865645f6279746573ce00100000a66f7574626f78cd0100ac6f7574626f785f6279746573ce00400000a674696d657273cd0400a974726170735f6d617832af74726170735f77696e646f775f6d73cdea60b07761736d5f737461636b5f6279746573ce00080000a7696e766974656490ad756e69785f73746172745f6d73cf000001a2b0a6c3efab696e6361726e6174696f6e00a86576656e745f6e6f44a66e6f775f6d73cd2b14a672616e646f6d81a17394cf617475d37436849acfbc449ce1fce279cdcfeae4e4cd9a4773b8cf2429167b4d0bd180a76f7574707574736ea472696e67926e90a5736561747380a96e6578745f7365617401a674696d65727380a97075626c6973686564929184a36b6579a5636f756e74a37365716ea561745f6d73cd2af8a464617461c402353580a56c6162656c90a86a6f696e61626c65c3ac7265736572766174696f6e7390a86261636b66696c6cc0a66f7574626f7880a770656e64696e6790a5696e626f7880a6706f7374656480a66d61696c656400a966696e697368696e67c0ab636f6c6c656374696f6e7390a5747261707380ac6c6173745f7469636b5f6d73cd2af8', 1798260059930);
insert into saves values ('01maradq4wqfzpb9wfvfwkbx65', 1, 0, 67, '0.1.0', x'7b2273756d223a34322c2261646473223a342c227469636b73223a34372c2273747562626f726e223a66616c73652c22726573756d6564223a5b5d2c226c656674223a5b5d7d', x'01de0017a57374617274de0013a86d617463685f6964ba30316d6172616471347771667a70623977667666776b62783635a66d6f64756c65a66c6564676572a6646967657374d94065333935616565356332393063643866323634303330383163363864383630656166626135646139386131336435303134633331646130636663623735346635a5636f646563a46a736f6eaa6475726162696c697479a673746f726564a77469636b5f687a0aab6d696e5f706c617965727301ab6d61785f706c617965727332ae6d61785f737065637461746f727300a867726163655f6d73cd7530aa717569636b5f706c6179c2a66c6973746564c3a46e616d65aa7468652d6c6564676572a6706172616d73c400a473656564cf706c42b34ed67794a66c696d697473de0010ab63616c6c5f6370755f7573cd2710ac6d656d6f72795f6279746573ce04000000ae7461626c655f656c656d656e7473ce000186a0a9696e7374616e63657340aa686f73745f63616c6c73cd2710a962797465735f6f7574ce00100000aa736176655f6279746573ce01000000a96c6f675f6c696e657364ae7075626c69736865645f6b657973cd0400af7075626c69736865645f6279746573ce00100000a66f7574626f78cd0100ac6f7574626f785f6279746573ce00400000a674696d657273cd0400a974726170735f6d617832af74726170735f77696e646f775f6d73cdea60b07761736d5f737461636b5f6279746573ce00080000a7696e766974656490ad756e69785f73746172745f6d73cf000001a2b0a6dca2ab696e6361726e6174696f6e00a86576656e745f6e6f43a66e6f775f6d73cd1271a672616e646f6d81a17394cf99b86f9ad83698d3cf93980319be597f4dcfca0631134e6d195ccf958163e496d33374a76f75747075747342a472696e67924290a57365617473820189a6706c61796572ba30316d61726163687638306a6a36776771676573336174796b77a46e616d65a3416e61a4726f6c65a6706c61796572a47465616dc0aa6174746163686d656e7484a66e756d626572cf000001a2b0a6e754a773657373696f6eba30316d6172616473746d6276726679377874626b796474683236a46e6f6465a66e6f64652d31aa67656e65726174696f6ecf000001a2b0a6427ea66c6173745f6e02ad617761795f73696e63655f6d73cd1172aa6a6f696e65645f73657102ac69735f756e636c61696d6564c20289a6706c61796572ba30316d617261636b7372656b70717074307472307274326e7230a46e616d65a362656ea4726f6c65a6706c61796572a47465616dc0aa6174746163686d656e7484a66e756d626572cf000001a2b0a6e760a773657373696f6eba30316d6172616473763062346d76366e39743633313968736864a46e6f6465a66e6f64652d31aa67656e65726174696f6ecf000001a2b0a6427ea66c6173745f6e01ad617761795f73696e63655f6d73cd1172aa6a6f696e65645f73657104ac69735f756e636c61696d6564c2a96e6578745f7365617403a674696d65727380a97075626c6973686564929184a36b6579a57469636b73a373657142a561745f6d73cd125ca464617461c402343780a56c6162656c90a86a6f696e61626c65c3ac7265736572766174696f6e7390a86261636b66696c6cc0a66f7574626f7880a770656e64696e6790a5696e626f7880a6706f7374656480a66d61696c656400a966696e697368696e67c0ab636f6c6c656374696f6e7390a5747261707380ac6c6173745f7469636b5f6d73cd125c', 1798260059937);
commit;
