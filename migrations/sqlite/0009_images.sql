-- The last image of a match that is to come back after its owner died. It counts unless the match's row of `saves` is newer, by epoch and
-- event. `image` is the guest's memory, `part` what the host keeps beside it. Versions without this table resume from `saves`.
create table images (
    match_id text primary key references matches (id) on delete cascade,
    epoch    integer not null,
    event    integer not null,
    saved_at integer not null,
    part     blob not null,
    image    blob not null
) strict;
