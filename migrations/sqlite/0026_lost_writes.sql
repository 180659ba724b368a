-- One counter for each connection slot of each life of a node. Every writing transaction on PostgreSQL raises one, so a counter below
-- what was acknowledged shows lost writes.
create table write_marks (
    node       text not null,
    generation bigint not null,
    slot       bigint not null,
    commits    bigint not null,
    at         bigint not null,
    primary key (node, generation, slot)
);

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
