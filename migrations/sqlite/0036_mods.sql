-- Modders and their mods: docs/internals/mods.md. The versions of a mod are in `modules`, under a name with a dot.

-- Each change of a modder or a mod takes the next `mark` as its `changed`, so nodes read only what is new. Neither is ever deleted.
create table mod_state (
    one  integer primary key,
    mark integer not null
) strict;

-- `hash` is that of the token, `suspended` the reason, `grants` a list with commas, and `quotas` JSON.
create table modders (
    name       text primary key,
    hash       text,
    created_at integer not null,
    expires_at integer,
    suspended  text,
    grants     text not null,
    quotas     text not null,
    changed    integer not null
) strict;

create index modders_changed on modders (changed);

-- `state` is `live`, `removed` or `erased`. `stored` and `recorded` are bytes, as they were last measured.
create table mods (
    name        text primary key,
    modder      text not null,
    state       text not null,
    version     text not null,
    title       text not null,
    author      text not null,
    description text not null,
    has_match   integer not null,
    approved    integer not null,
    suspended   text,
    stored      integer not null,
    recorded    integer not null,
    changed     integer not null
) strict;

create index mods_changed on mods (changed);
create index mods_counted on mods (modder) where state <> 'erased';

-- The players who have joined a mod.
create table mod_players (
    module text not null,
    player text not null,
    primary key (module, player)
) strict;

create index mod_players_player on mod_players (player, module);

-- How many of an inbox's numbers mods have taken. They do not count against what is kept of the game's notifications.
create table mod_inboxes (
    player text primary key,
    sent   integer not null
) strict;

create index notifications_of_mods on notifications (module, player, number) where module like '%.%';
