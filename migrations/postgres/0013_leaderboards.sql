-- Leaderboards: their definitions, their scores, and the counts from which ranks are worked out.

-- At most 1,000 in a namespace. Publishing never removes one; an operator does.
create table boards (
    namespace text not null,
    board     text not null,
    keep      text not null,
    ordering  text not null,
    period    text,
    initial   bigint,
    primary key (namespace, board)
);

-- Scores of old periods are deleted. The others stay until an operator removes them.
create table board_scores (
    namespace text not null,
    board     text not null,
    owner     text not null,
    -- When the period begins; 0 on a board without periods.
    period    bigint not null,
    bucket    text not null,
    score     bigint not null,
    at        bigint not null,
    data      text,
    -- All of the above but `data`, as bytes that sort by rank. Null only within a transaction that locks an absent score.
    place     bytea,
    primary key (namespace, board, owner, period, bucket)
);

create index board_scores_place on board_scores (place) where place is not null;

-- A mark about every thousand places. `size` plus the moves up to the next mark is the number of scores up to that mark.
create table board_marks (
    place bytea primary key,
    size  bigint not null
);

insert into board_marks (place, size) values ('\x00', 0);

-- Places that were taken (1) or left (-1) in the last moments. Nodes add them to the marks and delete them.
create table board_moves (
    place  bytea not null,
    -- A random number that tells the moves of one place apart.
    tag    bigint not null,
    change bigint not null,
    primary key (place, tag)
);
