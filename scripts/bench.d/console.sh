# shellcheck shell=bash disable=SC2034,SC2154
# The requests of the console's pages with a million players and 10,000 live matches, beside 1,000 and 100. A program of its own starts
# the nodes and fills their databases.

bench_console() {
    local name round text request players=1000000 before=()
    compare rookery
    : "${rounds:=1}"
    [[ -z $short ]] || players=100000
    for name in $(chosen sqlite postgres); do
        case $name in
            sqlite) before=() text=SQLite ;;
            postgres) before=(scripts/with-postgres) text=PostgreSQL ;;
            *) die "console has the scenarios sqlite and postgres" ;;
        esac
        for ((round = 1; round <= rounds; round++)); do
            say "$name, round $round: $players players"
            ROOKERY_BIN=$(realpath "$rookery") "${before[@]}" "$binaries/console" "$name" "$players" >"$scratch/rookery.$name.$round" ||
                complaints=$((complaints + 1))
        done
        head_of_rows "$text, $players players"
        for request in cluster history matches match logs records modules queues worlds players search player past storage counters \
            ledger scores chat context boards board jobs audit; do
            row "$request: p50" "$name" "${request}_many_ms" ms
            row "$request: × with 1,000 players" "$name" "${request}_ratio" '' most:3
        done
        echo
    done
}
