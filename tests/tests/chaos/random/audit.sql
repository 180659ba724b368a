-- Triggers that keep the history of what the nodes write, and a view that returns it as the JSON of `Stored` (record.rs).
create schema audit;

create table audit.rows (place bigserial, id text, "row" jsonb);
create table audit.renewals (name text, generation bigint, at bigint);
create table audit.writes (place bigserial, transaction bigint, key text, value bytea);

create function audit.json_of(bytes bytea) returns jsonb language sql as $$ select nullif(convert_from(bytes, 'utf8'), '')::jsonb $$;

create function audit.holder(name text, generation bigint) returns jsonb language sql strict as $$
    select jsonb_build_object('name', name, 'generation', generation)
$$;

create function audit.note_row() returns trigger language plpgsql as $$ begin
    insert into audit.rows (id, "row") select new.id, jsonb_build_object(
        'at', now_ms, 'is_zone', new.kind = 'zone', 'name', new.name, 'durability', new.durability,
        'owner', audit.holder(new.owner, new.owner_generation), 'backup', audit.holder(new.backup, new.backup_generation),
        'epoch', new.epoch, 'incarnation', new.incarnation, 'status', new.status, 'reason', new.reason,
        'outcome', case when new.status = 'ended' then audit.json_of(new.outcome) end) from clock;
    return null;
end $$;
create trigger audit after insert or update on matches for each row execute function audit.note_row();

create function audit.note_renewal() returns trigger language plpgsql as $$ begin
    insert into audit.renewals select new.name, new.generation, now_ms from clock;
    return null;
end $$;
-- It is deferred, because other nodes see a renewal only from its commit on.
create constraint trigger audit after update on nodes deferrable initially deferred for each row
    when (new.renewed_at > old.renewed_at) execute function audit.note_renewal();

create function audit.note_write() returns trigger language plpgsql as $$ begin
    insert into audit.writes (transaction, key, value) values (txid_current(), new.key, new.value);
    return null;
end $$;
-- A transaction may lock a key by an empty row, or by an update that keeps the version. Neither is a write.
create trigger audit_new after insert on storage for each row
    when (new.key not like '%/last' and new.value <> '') execute function audit.note_write();
create trigger audit_changed after update on storage for each row
    when (new.key not like '%/last' and new.version <> old.version) execute function audit.note_write();

create view audit.stored as select jsonb_build_object(
    'rows', (select coalesce(jsonb_object_agg(id, list), '{}') from (
        select id, jsonb_agg("row" order by place) as list from audit.rows group by id) as each),
    'renewals', (select coalesce(jsonb_agg(jsonb_build_array(audit.holder(name, generation), list)), '[]') from (
        select name, generation, jsonb_agg(at order by at) as list from audit.renewals group by name, generation) as each),
    'writes', (select coalesce(jsonb_object_agg(id, list), '{}') from (
        select split_part(key, '/', 1) as id,
            jsonb_agg(jsonb_build_object('transaction', transaction, 'stamp', audit.json_of(value)) order by place) as list
        from audit.writes group by 1) as each),
    'last', (select coalesce(jsonb_object_agg(split_part(key, '/', 1), audit.json_of(value)), '{}') from storage where key like '%/last'),
    'lines', (select coalesce(jsonb_object_agg(id, list), '{}') from (
        select split_part(channel, ':', 2) as id, jsonb_agg(text::jsonb order by number) as list from channel_lines group by 1) as each),
    'names', (select coalesce(jsonb_agg(name), '[]') from names)
)::text as stored;
