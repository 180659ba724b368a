-- Work that follows a commit. A job is deleted when it is done, and `jobs.keep_failed` after it has failed.

create table jobs (
    id         text primary key,
    -- Jobs of one lane share a limit of how many run at a time: there is one for each endpoint and each function.
    lane       text not null,
    kind       text not null,
    module     text not null,
    -- The function, the endpoint or the match.
    target     text not null,
    -- Of a webhook.
    event      text,
    path       text,
    -- JSON.
    data       text not null,
    created_at integer not null,
    due_at     integer not null,
    -- When a node may claim it: its due time, the time of its next attempt, or the end of the lease of the running one.
    run_at     integer not null,
    attempts   integer not null,
    -- Drawn by the node that runs it. Only that node may write what came of the attempt.
    claim      integer,
    error      text,
    failed_at  integer
) strict;

create index jobs_due on jobs (lane, run_at) where failed_at is null;
create index jobs_failed on jobs (failed_at) where failed_at is not null;

-- How far each schedule of the modules' current versions has got. A row goes with its declaration or its module.
create table schedules (
    module     text not null references module_heads (name) on delete cascade,
    name       text not null,
    -- The cron expression and the time zone.
    rule       text not null,
    -- Every due time up to this one has got its job or was skipped. It never falls.
    done_until integer not null,
    primary key (module, name)
) strict;
