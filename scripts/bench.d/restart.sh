# shellcheck shell=bash disable=SC2034,SC2154
# All nodes are stopped and started under 500 matches. A program of its own starts the nodes and the players (tests/src/bin/restart.rs).

bench_restart() {
    local counts nodes round cache
    compare rookery
    : "${rounds:=3}"
    IFS=, read -ra counts <<<"${only:-1,3}"
    for nodes in "${counts[@]}"; do
        for ((round = 1; round <= rounds; round++)); do
            say "nodes: $nodes, round $round"
            ROOKERY_BIN=$(realpath "$rookery") "$binaries/restart" "$nodes" >"$scratch/rookery.$nodes.$round" || complaints=$((complaints + 1))
        done
        head_of_rows "500 matches, 2,000 players, nodes: $nodes"
        row 'from SIGTERM until the last exit' "$nodes" warm_stop_s s
        for cache in warm cold; do
            row "$cache code cache: from the start until ready" "$nodes" "${cache}_ready_s" s
            row "$cache code cache: until every player has seen a new move" "$nodes" "${cache}_play_s" s most:10
        done
        echo
    done
}
