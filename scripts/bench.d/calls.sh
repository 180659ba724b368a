# shellcheck shell=bash disable=SC2034,SC2154
# A function that reads and commits, beside `storage.put`. A program of its own starts the node and the players.

bench_calls() {
    local name round text before=()
    compare rookery
    : "${rounds:=3}" "${seconds:=5}"
    for name in $(chosen sqlite postgres); do
        case $name in
            sqlite) before=() text=SQLite ;;
            postgres) before=(scripts/with-postgres) text=PostgreSQL ;;
            *) die "calls has the scenarios sqlite and postgres" ;;
        esac
        for ((round = 1; round <= rounds; round++)); do
            say "$name, round $round"
            ROOKERY_BIN=$(realpath "$rookery") "${before[@]}" "$binaries/calls" "$name" "$seconds" >"$scratch/rookery.$name.$round" ||
                complaints=$((complaints + 1))
        done
        head_of_rows "one node on $text"
        row 'a lone put: p50' "$name" put_ms ms
        row 'a lone call: p50' "$name" call_ms ms
        row 'a lone call: × a put' "$name" time_ratio '' most:2
        row '64 players: puts a second' "$name" puts_per_s ''
        row '64 players: calls a second' "$name" calls_per_s ''
        row '64 players: calls × puts' "$name" rate_ratio '' least:0.5
        echo
    done
}
