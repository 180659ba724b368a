# shellcheck shell=bash disable=SC2034,SC2154
# Match logic that means harm. The cases are the table of the runtime's own tests, which writes them as components.

# play_hostile WHO: every case on one node. A case with an unexpected outcome is in the figures; a run without figures is void.
play_hostile() {
    local line
    start_node "$(binary_of "$1")" 1h
    publish_modules "$(binary_of "$1")"
    line=$(taskset -c 0 "$binaries/hostile" "${url#http://}" "${ops#http://}" "$server" "$scratch/cases" 500 "$seconds") || true
    stop_server
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "  $1 $line"
    [[ -n $line ]] || complaints=$((complaints + 1))
    echo "$line" >"$scratch/$1.hostile.1"
}

bench_hostile() {
    local who line
    compare rookery
    rounds=1
    : "${seconds:=2}"
    mkdir -p "$scratch/cases"
    ROOKERY_WRITE_HOSTILE=$scratch/cases cargo test --quiet -p rookery-runtime --lib -- the_cases_can_be_written_for_a_node_to_play >&2 ||
        die "the cases cannot be written"
    for who in "${contenders[@]}"; do play_hostile "$who"; done
    line=$(<"$scratch/rookery.hostile.1")
    head_of_rows "500 matches at 20 Hz beside $(json_figure "$line" cases) hostile cases, one core"
    row 'cases with an unexpected outcome' hostile wrong '' most:0
    row 'tick lateness, p99, with no hostile match' hostile quiet_p99_ms ms before:latency
    # A promise rather than a speed: at p99, hostile matches delay their neighbours by at most the time after which a call gives way.
    row 'tick lateness, p99, over all cases' hostile p99_ms ms most:10
    row "tick lateness, p99, during the worst case ($(sed -n 's/.*"worst":"\([^"]*\)".*/\1/p' <<<"$line"))" hostile worst_p99_ms ms
    row 'tick lateness, p99, beside 25 matches whose inputs loop' hostile beside_loops_p99_ms ms most:10
    row 'from an interrupted call to the answer to the next input, p99' hostile played_on_p99_ms ms before:latency
    row 'growth of memory from the first pass to the second' hostile rss_grown_kib KiB most:32768
}
