-- Regions and backfill. Everything here goes with its ticket.

-- The region of the node that took the ticket, and the player's round trips, as JSON.
alter table tickets add column regions text;

-- The running match that the ticket was last sent to. The other three columns count only while `match_id` is the same: a node of
-- 0.1.0 knows none of them.
alter table tickets add column backfill_match text;
-- Who was sent to it together.
alter table tickets add column backfill_players text;
-- A later incarnation of the match may not know of the reservation.
alter table tickets add column backfill_incarnation bigint;
-- 1 if the player had been in that match before: its record then does not show whether they have come.
alter table tickets add column backfill_played bigint;
