-- One counter for each connection slot of each life of a node. Every writing transaction on PostgreSQL raises one, so a counter below
-- what was acknowledged shows lost writes.
create table write_marks (
    node       text not null,
    generation bigint not null,
    slot       bigint not null,
    commits    bigint not null,
    at         bigint not null,
    primary key (node, generation, slot)
) with (fillfactor = 20);

-- The spans of time whose writes the database has lost.
create table write_losses (
    number   bigint primary key,
    found_at bigint not null,
    from_at  bigint not null,
    to_at    bigint not null
);

-- A database and its copies have the same origin, until an operator declares one as restored. Of two that take writes, nodes keep the
-- one that an operator has chosen last.
create table lineage (
    one       integer primary key check (one = 1),
    origin    bigint not null,
    chosen_at bigint not null
);

-- Returns the new count, or null if the transaction has not written. The row is ahead of `known` if answers to commits were lost.
create function raise_mark(of_node text, of_generation bigint, of_slot bigint, known bigint) returns bigint language plpgsql as $$
declare
    raised bigint;
    now_ms bigint := date_part('epoch', clock_timestamp()) * 1000;
begin
    if txid_current_if_assigned() is null then
        return null;
    end if;
    if known = 0 then
        insert into write_marks values (of_node, of_generation, of_slot, 0, 0) on conflict do nothing;
    end if;
    update write_marks set commits = commits + 1, at = now_ms
    where node = of_node and generation = of_generation and slot = of_slot and commits >= known
    returning commits into raised;
    if not found then
        raise 'the database lacks commits that it has acknowledged' using errcode = 'RK001';
    end if;
    return raised;
end $$;
