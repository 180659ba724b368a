-- What a node reports with each renewal of its row, and what its witnesses say of it (node/ownership/src/quorum.rs).

-- The number of the last renewal. A node that finds a lower one than it wrote knows that the database has lost writes.
alter table nodes add column renewal integer not null default 0;
-- JSON: the generation that wrote it, whether it hears other nodes, and the names of its witnesses.
alter table nodes add column report text;
-- JSON: the witnesses that have given the node up since its last renewal.
alter table nodes add column votes text not null default '[]';
-- Equals `renewed_at` while these votes have ended the node's lease.
alter table nodes add column given_up_at integer;
