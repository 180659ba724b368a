// An operator deploys, rolls back, stops and restores while bots play and things fail. Exit codes, `rookery status`, `/readyz` and the
// alerts of a real Prometheus must agree with what the players and the database show. docs/internals/chaos.md says what is checked.
//
//     scripts/chaos operator --seed N | --seeds A..B [OPTION...]
//
//     --only sqlite,postgres    the setups: one node on SQLite, and three on PostgreSQL
//     --jobs 2                  runs at a time. A run mostly waits
//     --alerts FILE             the rules of another version, in the place of deploy/prometheus/alerts.yml
//     --linger                  at the end, also waits for the alerts that look back for over ten minutes
//     --short                   the form of the tests: a dev build, and two scenes in each setup

await import("./operator/seeds.mjs");
