-- The images of matches that a node parked when it stopped. One counts only while its match's row is live and has this epoch; that row then
-- has 0 as its owner's generation. `players` and `bytes` order and batch the resuming, and `region` is that of the node.
create table parked (
    match_id  text primary key references matches (id) on delete cascade,
    epoch     bigint not null,
    parked_at bigint not null,
    players   bigint not null,
    region    text,
    bytes     bigint not null,
    image     bytea not null
);

-- Images are compressed already.
alter table parked alter column image set storage external;
