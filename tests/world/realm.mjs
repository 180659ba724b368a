// Bots play the template `zone` while nodes, zones and the database fail. Then each item must exist exactly once.
// docs/internals/chaos.md says what is checked.
//
//     scripts/chaos realm --seed N | --seeds A..B [OPTION...]
//
//     --only sqlite,postgres    the setups: one node on SQLite, and three on PostgreSQL
//     --jobs 1                  runs at a time
//     --bots 100                the players, except with --short
//     --faults 3                the faults of nodes and the database in a run, except with --short
//     --sleep                   zones fall asleep as soon as they are alone, and are put to sleep under their players all the time
//     --short                   the form of the tests: a dev build, 30 bots, two faults, and both setups at once
//
//     scripts/chaos realm --doors [OPTION...]
//
// Measures how long a transfer through a door between zones takes, how late ticks are, and the load on PostgreSQL.
//
//     --against PATH            another server to measure first, such as the released one
//     --players 500             each passes a door every 10 s
//     --seconds 20              of each case
//     --only small,large        the worlds: with little state, and with a zone of 5 MB

await import(process.argv.includes("--doors") ? "./realm/doors.mjs" : "./realm/seeds.mjs");
