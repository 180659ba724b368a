-- Commits: the keys under which they count once, counters, and the ledger of these.

create table commit_keys (
    namespace  text not null,
    key        text not null,
    -- JSON: the answer that a repeat gets.
    answer     text not null,
    expires_at bigint not null,
    primary key (namespace, key)
);
create index commit_keys_expiry on commit_keys (expires_at);

create table counters (
    namespace text not null,
    -- Empty for the namespace's own.
    owner     text not null,
    name      text not null,
    value     bigint not null,
    -- The number of its last line in the ledger.
    lines     bigint not null,
    primary key (namespace, owner, name)
);

-- One line for each change of a counter, numbered from 1 without gaps. `value` is the counter after the change.
create table ledger (
    namespace text not null,
    owner     text not null,
    name      text not null,
    number    bigint not null,
    amount    bigint not null,
    value     bigint not null,
    reason    text,
    source    text not null,
    at        bigint not null,
    primary key (namespace, owner, name, number)
);
create index ledger_age on ledger (at);
