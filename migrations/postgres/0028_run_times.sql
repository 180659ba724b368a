-- Until when a node's life, `name/generation`, is known to have run its matches, by that node's clock.
create table run_times (
    life      text primary key,
    ran_until bigint not null
);

-- The life that wrote the row.
alter table saves add column life text;

alter table images add column life text;
