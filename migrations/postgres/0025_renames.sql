-- When the player's name was last changed. Nodes follow it, because tokens and sessions have copies of the name.
alter table players add column renamed_at bigint;
create index players_renamed on players (renamed_at, id) where renamed_at is not null;

-- When the player may again change their name as often as at first. Null if they have never done so themselves.
alter table players add column renames_until bigint;
