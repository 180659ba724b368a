-- The images of matches that a node parked when it stopped. One counts only while its match's row is live and has this epoch; that row then
-- has 0 as its owner's generation. `players` and `bytes` order and batch the resuming, and `region` is that of the node.
create table parked (
    match_id  text primary key references matches (id) on delete cascade,
    epoch     integer not null,
    parked_at integer not null,
    players   integer not null,
    region    text,
    bytes     integer not null,
    image     blob not null
) strict;
