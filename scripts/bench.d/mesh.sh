# shellcheck shell=bash disable=SC2034,SC2154
# The mesh is measured by programs of its own, on all cores: no server and no generator.

# mesh_row WHAT VALUE LIMIT
mesh_row() {
    local held=yes
    at_most "$2" "$3" || held='**no**'
    printf '| %s | %s | at most %s | %s |\n' "$1" "${2:-none}" "$3" "$held"
    [[ $held == yes ]] || failed=$((failed + 1))
}
bench_mesh() {
    local line size pace
    mesh_run() { cargo bench --quiet --profile "$profile" -p rookery-gossip --bench mesh -- "$@"; }
    line=$(mesh_run --nodes 100 --profile default --idle 30 --data) || say "the mesh of 100 nodes failed"
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "$line"
    echo '| 100 mesh nodes in one process, default profile | | limit | held |'
    echo '| --- | --- | --- | --- |'
    mesh_row 'all see all ready, s' "$(json_figure "$line" live_s)" 5
    mesh_row 'idle: processor, % of a core a node' "$(json_figure "$line" idle_cpu_percent_per_node)" 1.5
    mesh_row 'idle: memory, MB a node' "$(json_figure "$line" idle_mb_per_node)" 15
    mesh_row 'all data connections open: memory, MB a node' "$(json_figure "$line" data_mb_per_node)" 30
    mesh_row 'suspicions' "$(json_figure "$line" suspicions)" 0
    echo
    echo '| idle processor of a node, % of a core | 10 nodes | 50 nodes | 100 nodes |'
    echo '| --- | --- | --- | --- |'
    for pace in default lan; do
        printf '| %s |' "$pace"
        for size in 10 50 100; do
            line=$(mesh_run --nodes "$size" --profile "$pace" --idle 20) || line=
            printf ' %s |' "$(json_figure "$line" idle_cpu_percent_per_node)"
        done
        echo
    done
    echo
    ROOKERY_SCALE=full cargo test --quiet --profile "$profile" -p rookery-mesh-tests --test mesh -- --test-threads 1 --nocapture \
        scale::measured || failed=$((failed + 1))
}
