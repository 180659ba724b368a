-- The digest that the module's name meant before this version was last published, for `rookery module rollback`. That version may have
-- been removed since. Null for a first version, and for one that a node of an earlier release stored.
alter table modules add column previous text;
