-- Fills a database in the released schema, in which the module `cards` is published. psql's variable `players` is a multiple of
-- 100. players.mjs knows the id, the device and the gold of player `i` too.

set jit = off;
set work_mem = '256MB';
-- Spares a million checks of foreign keys.
set session_replication_role = replica;
select now_ms - 86400000 as past from clock \gset
select :players / 10 as groups, greatest(1, :players / 10000) as large \gset

create temporary table people as
    select i, '01j0' || lpad(i::text, 10, '0') || left(md5(i::text), 12) as id, 10 + i % 5 * 20 as gold
    from generate_series(0::bigint, :players - 1) as i;

insert into players (id, name, created_at, seen_at) select id, 'Player ' || i * 7919 % 1000003, :past, :past from people;

insert into credentials (kind, key, player, created_at)
    select 'device', translate(encode(sha256('device\000'::bytea || convert_to('device-of-player-' || i, 'utf8')), 'base64'), '+/=', '-_'), id, :past
    from people order by 2;

-- Ten values each: nine of the player's own, and the shop's.
insert into storage (module, owner, collection, key, value, version, updated_at)
    select case when n = 0 then 'cards' else '' end, id, case when n = 0 then 'shop' else 'decks' end,
        case when n = 0 then 'look' else 'deck-' || n end,
        case when n = 0 then '{"owned":["red"],"worn":"red"}'::bytea else '{"cards":["8S","QH"]}'::bytea end, right(id, 16), :past
    from (select id, generate_series(0, 9) as n from people) as ten;

insert into counters (namespace, owner, name, value, lines) select 'cards', id, 'gold', gold, 1 from people;
insert into ledger (namespace, owner, name, number, amount, value, reason, source, at)
    select 'cards', id, 'gold', 1, gold, gold, 'start', 'operator', :past from people;

-- A place is `namespace 0 board 0 period bucket 0 score time owner`, with numbers that sort as bytes, and the highest score first.
create function pg_temp.sorting(number bigint) returns bytea language sql immutable as 'select int8send(number # (1::bigint << 63))';
insert into board_scores (namespace, board, owner, period, bucket, score, at, place)
    select 'cards', 'rating', id, 0, '', score, :past - i,
        'cards\000rating\000'::bytea || pg_temp.sorting(0) || '\x00'::bytea || pg_temp.sorting(~score) || pg_temp.sorting(:past - i)
            || convert_to(id, 'utf8')
    from (select i, id, 600 + i * 7919 % 401 + i * 104729 % 397 as score from people) as rated;
insert into board_marks (place, size)
    select place, least(1000, :players - ahead)
    from (select place, row_number() over (order by place) - 1 as ahead from board_scores) as ranked where ahead % 1000 = 0;

-- Everybody is in a group of ten. One group in a thousand has up to 990 more members.
create temporary table clans as select i, '01j1' || right(id, 22) as id, id as founder from people where i < :groups;
insert into player_groups (id, name, name_key, open, max_members, created_at, founder)
    select id, 'Group ' || lpad(i::text, 7, '0'), 'group ' || lpad(i::text, 7, '0'), 1, 1000, :past, founder from clans;
insert into relations (player, kind, target, state, role, tries, at)
    select p.id, 'member', c.id, 'active', case when p.i = c.i then 'owner' else 'member' end, 0, :past
    from people p join clans c on c.i = p.i % :groups order by p.id;
insert into relations (player, kind, target, state, role, tries, at)
    select p.id, 'member', c.id, 'active', 'member', 0, :past
    from people p join clans c on c.i = p.i % :large where p.i >= :players - 990 * :large on conflict do nothing;
insert into inboxes (player) select id from people;

insert into group_sizes (id, members) select target, count(*) from relations group by target;

vacuum (freeze, analyze) players, credentials, storage, counters, ledger, board_scores, board_marks, player_groups, relations, inboxes,
    group_sizes;
