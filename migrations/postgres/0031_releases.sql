-- The releases of a game, and the chunks of their manifests, modules and files.

create table release_state (
    one       integer primary key check (one = 1),
    -- Rises with each change of the releases. It follows the clock, so that none is given twice after lost writes.
    mark      bigint not null,
    -- The mark of the last activation.
    activated bigint not null,
    active    bigint,
    -- The highest number so far.
    last      bigint not null,
    -- What all chunks cost.
    bytes     bigint not null,
    -- The modules of which clients create no matches, as a JSON array. A module outlives its release, and so does this rule.
    guarded   text
);

insert into release_state (one, mark, activated, last, bytes) values (1, 0, 0, 0, 0);

create table releases (
    number      bigint primary key,
    digest      text not null,
    -- The chunks of the manifest, as a JSON array.
    manifest    text not null,
    signatures  text,
    -- The release to which a rollback returns.
    previous    bigint,
    author      text not null,
    created_at  bigint not null,
    -- When it was last active; null while it is.
    replaced_at bigint
);

-- The outcomes of the last deploys and rollbacks, for requests that are repeated.
create table release_requests (
    id      text primary key,
    mark    bigint not null,
    outcome text not null
);

create table release_chunks (
    digest    text primary key,
    bytes     bigint not null,
    -- When a deploy has last uploaded it or asked for it.
    wanted_at bigint not null
);

-- Apart from `release_chunks`, because SQLite writes a whole row anew when one column changes.
create table release_contents (
    digest  text primary key references release_chunks (digest) on delete cascade,
    content bytea not null
);

-- The versions that releases alone have published. They are removed when nothing needs them.
create table release_modules (
    digest text primary key references modules (digest) on delete cascade
);
