-- What matches have logged, a row for the lines of some seconds. The newest rows of each are kept, and go with the row of the match.

create table match_logs (
    match_id text not null references matches (id) on delete cascade,
    -- When the last of the lines was written, in Unix microseconds.
    last_us  bigint not null,
    bytes    bigint not null,
    -- JSON: the lines, and the last failed call that they tell of.
    lines    text not null,
    failure  text,
    primary key (match_id, last_us)
);
