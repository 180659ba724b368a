-- Tokens that a sign-in provider wants revoked when its player leaves (Apple's). Unlinking and erasure empty `player` and set
-- `revoke_at`. A node then revokes the token and deletes the row.
create table provider_tokens (
    id        text primary key,
    provider  text not null,
    player    text not null,
    token     text not null,
    client_id text not null default '',
    attempts  bigint not null default 0,
    revoke_at bigint
);
create index provider_tokens_player on provider_tokens (player);
create index provider_tokens_due on provider_tokens (revoke_at) where revoke_at is not null;
