-- Indexes for pages that had none, the sizes of groups, and what a ban has done to its player's scores.

create index relations_inviter on relations (player, inviter) where inviter is not null;
create index matches_over_module on matches (module, ended_at, id) where ended_at is not null;
create index jobs_failed_id on jobs (id) where failed_at is not null;
create index content_deleted on content (updated_at) where value is null;

-- These three make `refresh_tokens_player`, `match_players_player` and `player_groups_founder` needless.
create index refresh_tokens_player_time on refresh_tokens (player, created_at, family);
create index match_players_player_match on match_players (player, match_id);
create index player_groups_founder_id on player_groups (founder, id) where founder is not null;

-- The number of a group's members. Triggers keep it, so it holds whichever version writes. A group without a row gets one when it is read.
-- It is no column of `player_groups`: earlier versions have prepared `select *` of that table, which a new column would break.
create table group_sizes (
    id      text primary key references player_groups (id) on delete cascade,
    members integer not null
) strict, without rowid;

create trigger member_joined after insert on relations when new.kind = 'member' and new.state = 'active'
    begin update group_sizes set members = members + 1 where id = new.target; end;
create trigger member_left after delete on relations when old.kind = 'member' and old.state = 'active'
    begin update group_sizes set members = members - 1 where id = old.target; end;
create trigger member_admitted after update on relations when new.kind = 'member' and new.state = 'active' and old.state <> 'active'
    begin update group_sizes set members = members + 1 where id = new.target; end;
create trigger member_ended after update on relations when old.kind = 'member' and old.state = 'active' and new.state <> 'active'
    begin update group_sizes set members = members - 1 where id = old.target; end;

-- The `changed_at` of the ban that its player's scores were last settled for, and when they must be settled again. A ban that is older
-- than these columns, or that an earlier version has changed, is due at once.
alter table sanctions add column scores_for integer;
alter table sanctions add column scores_due_at integer;
create index sanctions_scores_due on sanctions (kind, (case when scores_for = changed_at then scores_due_at else 0 end));
