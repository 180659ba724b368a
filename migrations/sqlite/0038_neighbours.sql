-- Nodes before 0.5.0 cannot start on the database any more. This ends the lives of those that did not stop in order: one that was only
-- suspended or cut off finds itself superseded at its next renewal and exits.
update nodes set generation = generation + 1, renewed_at = 0
where renewed_at > 0 and substr(version, 1, 4) = '0.4.';

-- It kept consistent zones from those nodes.
drop trigger journal_stays_known;
