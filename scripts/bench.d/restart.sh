# shellcheck shell=bash disable=SC2034,SC2154
# All nodes are stopped and started under 500 matches. A program of its own starts the nodes and the players (tests/src/bin/restart.rs).

bench_restart() {
    local counts nodes round binary
    compare rookery
    : "${rounds:=3}"
    IFS=, read -ra counts <<<"${only:-1,3}"
    for nodes in "${counts[@]}"; do
        for ((round = 1; round <= rounds; round++)); do
            say "nodes: $nodes, round $round"
            ROOKERY_BIN=$(realpath "$rookery") "$binaries/restart" "$nodes" >"$scratch/rookery.$nodes.$round" || complaints=$((complaints + 1))
        done
        head_of_rows "500 matches, 2,000 players, nodes: $nodes"
        row 'from SIGTERM until the last exit' "$nodes" same_stop_s s
        for binary in same replaced; do
            row "$binary binary: from the start until ready" "$nodes" "${binary}_ready_s" s
            row "$binary binary: until every player has had a turn" "$nodes" "${binary}_play_s" s most:10
        done
        echo
    done
}
