# shellcheck shell=bash disable=SC2034,SC2154
# The mesh is measured by programs of its own, on all cores: no server and no generator.

# mesh_row TEXT VALUE UNIT [LIMIT]: a figure that is missing fails even without a limit.
mesh_row() {
    local held='—' limit='—'
    [[ -z ${4-} ]] || held=yes limit="at most $4${3:+ $3}"
    at_most "$2" "${4:-$2}" || held='**no**' failed=$((failed + 1))
    echo "| $1 | ${2:-none}${3:+ $3} | $limit | $held |"
}

mesh_run() { cargo bench --quiet --profile "$profile" -p rookery-gossip --bench mesh -- "$@"; }

# quotient A B: nothing unless both were measured.
quotient() { awk -v a="$1" -v b="$2" 'BEGIN { if (a != "" && b > 0) printf "%.2f", a / b }'; }

bench_mesh() {
    local line size pace growth held
    local -A idle
    line=$(mesh_run --nodes 100 --profile default --idle 30 --data) || say "the mesh of 100 nodes failed"
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "$line"
    echo '| 100 nodes in one process, default profile | measured | limit | held |'
    echo '| --- | --- | --- | --- |'
    mesh_row 'until every node sees all others ready' "$(json_figure "$line" live_s)" s
    mesh_row 'idle: CPU a node' "$(json_figure "$line" idle_cpu_percent_per_node)" '% of a core'
    mesh_row 'idle: memory a node' "$(json_figure "$line" idle_mb_per_node)" MB 15
    mesh_row 'until a first message has opened every data connection' "$(json_figure "$line" data_opened_s)" s
    mesh_row 'all data connections open: CPU a node' "$(json_figure "$line" data_cpu_percent_per_node)" '% of a core'
    mesh_row 'all data connections open: memory a node' "$(json_figure "$line" data_mb_per_node)" MB 30
    mesh_row 'nodes suspected' "$(json_figure "$line" suspicions)" '' 0
    for pace in default lan; do
        for size in 10 50 100; do
            line=$(mesh_run --nodes "$size" --profile "$pace" --idle 20) || line=
            idle[$pace.$size]=$(json_figure "$line" idle_cpu_percent_per_node)
        done
    done
    echo
    echo "| idle CPU a node, relative to 100 nodes of \`default\` | 10 nodes | 50 | 100 | growth from 10 to 100 | limit | held |"
    echo '| --- | --- | --- | --- | --- | --- | --- |'
    for pace in default lan; do
        line="| \`$pace\` |" held=yes
        for size in 10 50 100; do line+=" $(quotient "${idle[$pace.$size]}" "${idle[default.100]}") |"; done
        # A node's cost may grow with the number of its peers, and no faster.
        growth=$(quotient "${idle[$pace.100]}" "${idle[$pace.10]}")
        at_most "$growth" 10 || held='**no**' failed=$((failed + 1))
        echo "$line ${growth:-none} × | at most 10 × | $held |"
    done
    echo
    ROOKERY_SCALE=full cargo test --quiet --profile "$profile" -p rookery-mesh-tests --test mesh -- --test-threads 1 --nocapture \
        scale::measured || failed=$((failed + 1))
}
