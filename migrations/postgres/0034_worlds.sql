-- Worlds in which everything exists once: docs/internals/worlds.md.

-- The zone that holds a player. The place is free if `match_id` is null or names no live match. `version` rises with each new seat.
create table places (
    player   text not null,
    world    text not null,
    match_id text,
    version  bigint not null,
    primary key (player, world)
);

create index places_by_zone on places (match_id) where match_id is not null;

create index live_zones on matches ((name collate "C")) where kind = 'zone' and ended_at is null;

-- A consistent zone. The row with `after_event` 0 is its base, and each other one has the records of the events up to `last_event`.
create table journals (
    match_id    text not null references matches (id) on delete cascade,
    after_event bigint not null,
    last_event  bigint not null,
    bytes       bytea not null,
    primary key (match_id, after_event)
);

-- Bases are compressed already.
alter table journals alter column bytes set storage external;

create index journal_bases on journals (match_id) where after_event = 0;

-- What a zone that is over has received from each sender of mail.
create table last_receipts (
    match_id text primary key references matches (id) on delete cascade,
    receipts bytea not null
);

-- Of the operations of the first commit under the key. Null if that is not known.
alter table commit_keys add column ops_digest bigint;

-- A node of 0.4.0 reads no journal, and would begin the zone anew or from an older state.
create function keep_journal_known() returns trigger language plpgsql as $$
begin
    if exists (select 1 from journals j where j.match_id = old.id)
        and exists (select 1 from nodes n where substr(n.version, 1, 4) = '0.4.'
                        and (n.name = new.owner and n.generation = new.owner_generation
                             or n.name = new.backup and n.generation = new.backup_generation))
    then return null; end if;
    return new;
end $$;

create trigger journal_stays_known before update of owner, backup on matches for each row when (old.kind = 'zone')
    execute function keep_journal_known();
