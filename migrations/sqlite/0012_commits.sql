-- Commits: the keys under which they count once, counters, and the ledger of these.

create table commit_keys (
    namespace  text not null,
    key        text not null,
    -- JSON: the answer that a repeat gets.
    answer     text not null,
    expires_at integer not null,
    primary key (namespace, key)
) strict, without rowid;
create index commit_keys_expiry on commit_keys (expires_at);

create table counters (
    namespace text not null,
    -- Empty for the namespace's own.
    owner     text not null,
    name      text not null,
    value     integer not null,
    -- The number of its last line in the ledger.
    lines     integer not null,
    primary key (namespace, owner, name)
) strict, without rowid;

-- One line for each change of a counter, numbered from 1 without gaps. `value` is the counter after the change.
create table ledger (
    namespace text not null,
    owner     text not null,
    name      text not null,
    number    integer not null,
    amount    integer not null,
    value     integer not null,
    reason    text,
    source    text not null,
    at        integer not null,
    primary key (namespace, owner, name, number)
) strict, without rowid;
create index ledger_age on ledger (at);
