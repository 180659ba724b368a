-- Matches that sleep: docs/internals/sleep.md.

-- A row for each match whose owner is `_asleep_`. `state` is packed, or empty if it is in `images`. `players` has the ids of those with a seat,
-- `awaited` of those whom quick play and queues lead back to it, and `label` is JSON.
-- `failures` counts the tries to wake it that have failed, and `trouble` says why the last one did.
create table sleepers (
    match_id text primary key references matches (id) on delete cascade,
    slept_at bigint not null,
    wake_at  bigint,
    region   text,
    players  text not null,
    awaited  text not null,
    label    text not null,
    failures bigint not null,
    trouble  text,
    state    bytea not null
);

create index sleepers_due on sleepers (wake_at) where wake_at is not null;
create index sleepers_troubled on sleepers (match_id) where trouble is not null;

-- The version that the matches of a module get when they wake, if they were asleep at `ordered_at`.
create table sleeper_upgrades (
    module     text primary key,
    digest     text not null references modules (digest) on delete cascade,
    is_forced  bigint not null,
    ordered_at bigint not null
);

-- What nodes look for by themselves must not take longer for the matches that sleep.
create index matches_owned on matches (owner_generation) where ended_at is null and owner_generation > 0;
create index zones_owned on matches (owner_generation) where kind = 'zone' and ended_at is null and owner_generation > 0;

-- A match stops sleeping by any change of its owner, and by its end.
create function forget_sleeper() returns trigger language plpgsql as $$
begin
    delete from sleepers where match_id = old.id;
    return null;
end $$;

create trigger sleeper_wakes after update of owner, ended_at on matches for each row
    when (old.owner = '_asleep_' and (new.owner <> '_asleep_' or new.ended_at is not null)) execute function forget_sleeper();

-- A version that was rolled back reaches no further sleeper.
create function spare_sleepers() returns trigger language plpgsql as $$
begin
    delete from sleeper_upgrades where module = new.name
        and (select published_at from modules where digest = sleeper_upgrades.digest)
            > (select published_at from modules where digest = new.digest);
    return null;
end $$;

create trigger rollback_spares_sleepers after update of digest on module_heads for each row execute function spare_sleepers();
