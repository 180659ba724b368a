# shellcheck shell=bash disable=SC2034,SC2154
# Reads of a leaderboard with a million scores, beside one with 1,000. A program of its own starts the nodes and the players.

bench_boards() {
    local name round text read scores=1000000 before=()
    compare rookery
    : "${rounds:=1}" "${write:=yes}"
    [[ -z $short ]] || scores=100000
    for name in $(chosen sqlite postgres); do
        case $name in
            sqlite) before=() text=SQLite ;;
            postgres) before=(scripts/with-postgres) text=PostgreSQL ;;
            *) die "boards has the scenarios sqlite and postgres" ;;
        esac
        for ((round = 1; round <= rounds; round++)); do
            say "$name, round $round: $scores scores"
            ROOKERY_BIN=$(realpath "$rookery") "${before[@]}" "$binaries/boards" "$name" "$scores" >"$scratch/rookery.$name.$round" ||
                complaints=$((complaints + 1))
        done
        head_of_rows "$text, $scores scores"
        while IFS=: read -r read text; do
            row "$text: p50" "$name" "${read}_many_ms" ms
            row "$text: × with 1,000 scores" "$name" "${read}_ratio" '' most:10
        done <<'END'
top:the top 100
first:around the first
exact:around rank 9,999
middle:around the middle
last:around the last
END
        row 'ranks that are inexact up to 10,000, or wrongly marked' "$name" wrong '' most:0
        row 'greatest error beyond, skewed scores' "$name" skewed_error_percent % most:1
        row 'greatest error beyond, five different scores' "$name" tied_error_percent % most:1
        row 'scores submitted a second, 500 in a commit' "$name" submitted_per_s ''
        echo
    done >"$scratch/table"
    {
        machine | grep '^Machine'
        echo "Run: $(date -u +%F), with the profile \`$profile\`."
    } >>"$scratch/table"
    publish boards <"$scratch/table"
}
