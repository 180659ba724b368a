-- The figures of each node for the console's plots, a row for ten seconds. Rows go after an hour.
create table node_samples (
    at      bigint not null,
    node    text not null,
    -- JSON.
    figures text not null,
    primary key (at, node)
);
