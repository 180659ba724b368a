-- Leaderboards: their definitions, their scores, and the counts from which ranks are worked out.

-- At most 1,000 in a namespace. Publishing never removes one; an operator does.
create table boards (
    namespace text not null,
    board     text not null,
    keep      text not null,
    ordering  text not null,
    period    text,
    initial   integer,
    primary key (namespace, board)
) strict, without rowid;

-- Scores of old periods are deleted. The others stay until an operator removes them.
create table board_scores (
    namespace text not null,
    board     text not null,
    owner     text not null,
    -- When the period begins; 0 on a board without periods.
    period    integer not null,
    bucket    text not null,
    score     integer not null,
    at        integer not null,
    data      text,
    -- All of the above but `data`, as bytes that sort by rank. Null only within a transaction that locks an absent score.
    place     blob,
    primary key (namespace, board, owner, period, bucket)
) strict;

create index board_scores_place on board_scores (place) where place is not null;

-- A mark about every thousand places. `size` plus the moves up to the next mark is the number of scores up to that mark.
create table board_marks (
    place blob primary key,
    size  integer not null
) strict, without rowid;

insert into board_marks (place, size) values (x'00', 0);

-- Places that were taken (1) or left (-1) in the last moments. Nodes add them to the marks and delete them.
create table board_moves (
    place  blob not null,
    -- A random number that tells the moves of one place apart.
    tag    integer not null,
    change integer not null,
    primary key (place, tag)
) strict, without rowid;
