-- The players and the creator of a match whose record is deleted while its webhook `match.ended` still waits or has failed. An erasure
-- finds the webhook by these rows.
create table webhook_players (
    player text not null,
    job    text not null references jobs (id) on delete cascade,
    primary key (player, job)
) strict, without rowid;

create index webhook_players_job on webhook_players (job);
