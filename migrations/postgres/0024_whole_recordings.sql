-- Matches that are recorded from start to end. No row references its match: a recording is too large to go with it in one statement,
-- and the total must follow what is deleted.

create table recorded_matches (
    match_id   text primary key,
    -- The epoch of its first piece. A recording that is deleted and begun again has another.
    epoch      bigint not null,
    pieces     bigint not null,
    bytes      bigint not null,
    -- The setting at whose bound it has stopped.
    stopped    text,
    -- 0 once it is void and only waits to be deleted.
    written_at bigint not null
);

create index recorded_matches_written on recorded_matches (written_at);

create table recording_pieces (
    match_id text not null,
    number   bigint not null,
    epoch    bigint not null,
    -- The version of the module, if the piece begins a chapter.
    digest   text,
    piece    bytea not null,
    primary key (match_id, number)
);

create index recording_pieces_digest on recording_pieces (digest) where digest is not null;

-- The sum of `recorded_matches.bytes`.
create table recordings_total (
    one   integer primary key check (one = 1),
    bytes bigint not null
);
