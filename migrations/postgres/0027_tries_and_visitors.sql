-- Until when each invitation of a relation counts, as a JSON array. A row holds while `state`, `tries` and `at` equal the relation's:
-- earlier versions change those alone. It is no column of `relations`, of which they have prepared `select *`.
create table relation_tries (
    player text not null,
    kind   text not null check (kind in ('friend', 'block', 'member')),
    target text not null,
    state  text not null,
    tries  bigint not null,
    at     bigint not null,
    times  text not null,
    primary key (player, kind, target),
    foreign key (player, kind, target) references relations (player, kind, target) on delete cascade
);

-- The spectator or the refused player whose calls have logged these lines.
alter table match_logs add column visitor text;

create index match_logs_visitor on match_logs (visitor) where visitor is not null;
