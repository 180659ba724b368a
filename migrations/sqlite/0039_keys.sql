-- The digest of the function, the player and the data of the call that used a key.
alter table commit_keys add column call_digest integer;

-- 1 for a key of `once` that names its lifetime. Any other key of `once` leaves its hash when it expires, also one of an earlier release.
alter table commit_keys add column is_brief integer;
