# shellcheck shell=bash disable=SC2034,SC2154
# Match logic that means harm. The cases are the table of the runtime's own tests, which writes them as components.

bench_hostile() {
    local line code=0 cases=$scratch/cases
    mkdir -p "$cases"
    ROOKERY_WRITE_HOSTILE=$cases cargo test --quiet -p rookery-runtime --lib -- the_cases_can_be_written_for_a_node_to_play >&2 ||
        die "the cases cannot be written"
    start_node "$rookery" 1h
    publish_modules "$rookery"
    line=$(taskset -c 0 "$binaries/hostile" "${url#http://}" "${ops#http://}" "$server" "$cases" 500 "${seconds:=2}") || code=$?
    stop_server
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "$line"
    # hostile_row WHAT VALUE UNIT LIMIT
    hostile_row() {
        local held=yes
        at_most "$2" "$4" || held='**no**'
        printf '| %s | %s %s | at most %s %s | %s |\n' "$1" "${2:-none}" "$3" "$4" "$3" "$held"
        [[ $held == yes ]] || failed=$((failed + 1))
    }
    echo "| 500 matches at 20 Hz beside $(json_figure "$line" cases) ways to misbehave, one core | | limit | held |"
    echo '| --- | --- | --- | --- |'
    hostile_row 'cases that came to something else' "$(json_figure "$line" wrong)" '' 0
    hostile_row 'tick lateness, p99, nobody misbehaving' "$(json_figure "$line" quiet_p99_ms)" ms 10
    hostile_row 'tick lateness, p99, over all cases' "$(json_figure "$line" p99_ms)" ms 10
    printf '| tick lateness, p99, during the worst case (%s) | %s ms | | |\n' \
        "$(sed -n 's/.*"worst":"\([^"]*\)".*/\1/p' <<<"$line")" "$(json_figure "$line" worst_p99_ms)"
    hostile_row 'tick lateness, p99, beside 25 matches whose inputs loop' "$(json_figure "$line" beside_loops_p99_ms)" ms 10
    hostile_row 'from a cut to the answer to the next input, p99' "$(printf %.1f "$(json_figure "$line" played_on_p99_ms)")" ms 100
    hostile_row 'memory: more than before' "$(json_figure "$line" rss_grown_kib)" KiB 32768
    ((code == 0)) || failed=$((failed + 1))
}
