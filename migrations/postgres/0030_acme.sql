-- Certificates by ACME, with their keys, accounts and schedule, encrypted with a key that is not in the database.
create table acme_state (
    slot       bigint not null primary key,
    revision   bigint not null,
    sealed     bytea not null,
    written_at bigint not null
);
