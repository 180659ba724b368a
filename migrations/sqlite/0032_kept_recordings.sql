-- What a match says about its whole recording: moments in it, and that it is to be kept.

create table recording_marks (
    match_id text not null references matches (id) on delete cascade,
    -- The match time.
    at       integer not null,
    text     text not null,
    primary key (match_id, at, text)
) strict;

-- For how long after its end the row is kept with its recording. It is null again when that is over, or the recording is deleted.
alter table matches add column kept_for integer;

create index matches_over_kept on matches ((ended_at + kept_for)) where kept_for is not null;
-- Without the first column, SQLite may take `matches_over` and pass over all kept rows.
create index matches_over_unkept on matches (kept_for, ended_at) where ended_at is not null and kept_for is null;

-- Only a node of 0.3.0 deletes a row that is kept. No erasure would find its recording afterwards.
create trigger kept_match_deleted after delete on matches when old.kept_for is not null
    begin update recorded_matches set written_at = 0 where match_id = old.id; end;
