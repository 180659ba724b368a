-- What a match says about its whole recording: moments in it, and that it is to be kept.

create table recording_marks (
    match_id text not null references matches (id) on delete cascade,
    -- The match time.
    at       bigint not null,
    text     text not null,
    primary key (match_id, at, text)
);

-- For how long after its end the row is kept with its recording. It is null again when that is over, or the recording is deleted.
alter table matches add column kept_for bigint;

create index matches_over_kept on matches ((ended_at + kept_for)) where kept_for is not null;
create index matches_over_unkept on matches (ended_at) where ended_at is not null and kept_for is null;

-- Only a node of 0.3.0 deletes a row that is kept. No erasure would find its recording afterwards.
create function void_recording() returns trigger language plpgsql as $$
begin
    update recorded_matches set written_at = 0 where match_id = old.id;
    return null;
end $$;

create trigger kept_match_deleted after delete on matches for each row when (old.kept_for is not null) execute function void_recording();
