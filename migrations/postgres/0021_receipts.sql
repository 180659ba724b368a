-- What the receipts of each player's calls take, so that `backend.receipts_per_player` costs no counting.
create table receipt_accounts (
    player       text primary key,
    -- Each key adds to it, and it falls by the time that passes. This is its value at `at`.
    debt_ms      bigint not null,
    at           bigint not null,
    -- The bytes of all long answers that the player has ever got.
    answer_bytes bigint not null
);

-- Of a long answer that is still kept: its player's `answer_bytes` just after it.
alter table commit_keys add column answer_end bigint;
create index commit_keys_answers on commit_keys (player, answer_end) where answer_end is not null;

-- The code with which the first of a match's last commits was refused, if one was.
alter table matches add column commit_refused text;
