-- Every saved match has a write log: docs/internals/saving.md.

-- 1 if nothing has left the match that its journal or its saved state lacks. With neither, it may start anew.
alter table matches add column is_logged bigint not null default 0;

-- The node process that wrote the piece, as in `saves`.
alter table journals add column life text;

-- A node of 0.5.0 reads journals only for zones. It would start any other such match anew, or mark it as lost.
create function keep_log_known() returns trigger language plpgsql as $$
begin
    if new.status = 'lost'
        or exists (select 1 from nodes n where n.name in (new.owner, new.backup) and substr(n.version, 1, 4) = '0.5.'
                       and (n.name = new.owner and n.generation = new.owner_generation
                            or n.name = new.backup and n.generation = new.backup_generation))
    then return null; end if;
    return new;
end $$;

create trigger log_stays_known before update of owner, backup, status on matches for each row
    when (old.is_logged = 1 and old.kind = 'match' and (new.status = 'lost'
        or (new.owner, new.owner_generation, new.backup) is distinct from (old.owner, old.owner_generation, old.backup)))
    execute function keep_log_known();
