-- Operators' named tokens, of which only the hashes are kept, and the log of their changes.
create table operator_tokens (
    name       text primary key,
    hash       text not null unique,
    -- Names of classes, with commas.
    classes    text not null,
    created_at bigint not null,
    expires_at bigint
);

-- A row is written before its request is carried out, and gets its status afterwards.
create table audit (
    id       text collate "C" primary key,
    at       bigint not null,
    operator text not null,
    node     text not null,
    method   text not null,
    route    text not null,
    -- The player whom the request names. Erasure sets `path` to `route` and empties `detail` in that player's rows.
    player   text,
    path     text not null,
    detail   text,
    status   bigint
);
create index audit_operator on audit (operator, id);
create index audit_player on audit (player, id) where player is not null;
