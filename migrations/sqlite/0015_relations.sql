-- Friends, blocks, groups and notifications. They belong to the cluster, not to a module. No row refers to `players`: an id
-- need not have a row there. Times are Unix milliseconds of the database's clock.

-- A friendship or an invitation to one has a row for each of its two players, a block only for the player who blocks.
create table relations (
    player  text not null,
    kind    text not null check (kind in ('friend', 'block', 'member')),
    -- The other player, or the group.
    target  text not null,
    -- `asked`: the player has asked. `invited`: the player was asked. `none`: an invitation has ended, and still counts for a day.
    state   text not null check (state in ('active', 'invited', 'asked', 'none')),
    role    text check (role in ('owner', 'admin', 'member')),
    -- The last player who invited or asked, and how often that was done without success.
    inviter text,
    tries   integer not null,
    at      integer not null,
    primary key (player, kind, target)
) strict;

create index relations_target on relations (target, kind, player) where kind <> 'friend';
create index relations_expiry on relations (state, at) where state <> 'active';

-- A group is deleted with its last member. Names that count as the same have the same `name_key`.
create table player_groups (
    id          text primary key,
    name        text not null,
    name_key    text not null unique,
    open        integer not null,
    max_members integer not null,
    created_at  integer not null
) strict;

-- One row for each player who ever had a relation or a notification. Writers lock it first, so its numbers have no gaps.
create table inboxes (
    player  text primary key,
    -- The number of the last notification, and of the last one that is read.
    last    integer not null default 0,
    read    integer not null default 0,
    -- The number of the last row in `relation_changes`.
    changes integer not null default 0,
    -- Rises with each change of a block by or of the player, and when the player is out of a group.
    access  integer not null default 0
) strict;

create table notifications (
    player text not null,
    number integer not null,
    kind   text not null,
    data   text,
    module text,
    at     integer not null,
    primary key (player, number)
) strict;

create index notifications_age on notifications (at);

-- Changes of relations that `player` is to be told, kept for some minutes. `subject`, `kind` and `target` name the relation.
create table relation_changes (
    player   text not null,
    number   integer not null,
    subject  text not null,
    kind     text not null,
    target   text not null,
    state    text not null,
    role     text,
    -- The session that has it as the answer to its request.
    answered text,
    at       integer not null,
    primary key (player, number)
) strict;

create index relation_changes_age on relation_changes (at);
