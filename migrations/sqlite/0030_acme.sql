-- Certificates by ACME, with their keys, accounts and schedule, encrypted with a key that is not in the database.
create table acme_state (
    slot       integer not null primary key,
    revision   integer not null,
    sealed     blob not null,
    written_at integer not null
) strict;
