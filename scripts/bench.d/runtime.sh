# shellcheck shell=bash disable=SC2034,SC2154
# Match logic without a node, on one core: a program of its own.

bench_runtime() {
    local line empty journal
    build -p rookery-tests --bin runtime
    line=$(taskset -c 1 "$binaries/runtime") || say "the runtime failed"
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "$line"
    empty=$(json_figure "$line" empty_call_us)
    # runtime_row WHAT VALUE UNIT LIMIT [SCALE_TO_US]
    runtime_row() {
        local held=yes ratio='—'
        at_most "$2" "$4" || held='**no**'
        [[ -z ${5-} ]] || ratio=$(awk -v value="$2" -v scale="$5" -v empty="$empty" 'BEGIN { if (empty > 0) printf "%.1f", value * scale / empty }')
        printf '| %s | %s %s | %s | at most %s %s | %s |\n' "$1" "${2:-none}" "$3" "$ratio" "$4" "$3" "$held"
        [[ $held == yes ]] || failed=$((failed + 1))
    }
    echo "| match logic on one core (an empty call of wasmtime: $empty µs) | | of an empty call | limit | held |"
    echo '| --- | --- | --- | --- | --- |'
    runtime_row 'a message of 64 bytes that comes back' "$(json_figure "$line" message_us)" µs 1.5 1
    runtime_row 'a tick of 100 movers, 1,200 bytes to all' "$(json_figure "$line" tick_us)" µs 3 1
    runtime_row 'create and start a match, and drop it' "$(json_figure "$line" create_us)" µs 100 1
    journal=$(awk -v with="$(json_figure "$line" message_with_journal_us)" -v without="$(json_figure "$line" message_us)" \
        'BEGIN { if (without > 0) printf "%.4f", with - without }')
    # A tenth of what an echo through a node costs (docs/benchmarks.md).
    runtime_row 'a journal: more a message' "$journal" µs 0.78 1
    runtime_row 'image of 1 MiB, every page changed' "$(json_figure "$line" image_full_ms)" ms 3 1000
    runtime_row 'image of 1 MiB, 16 pages changed since the last' "$(json_figure "$line" image_incremental_ms)" ms 0.5 1000
    runtime_row 'a match of 1 MiB made from its image' "$(json_figure "$line" restore_ms)" ms 2 1000
    runtime_row 'idle match (of 10,000): memory' "$(json_figure "$line" kib_per_match)" KiB 40
    runtime_row '10,000 such matches at 10 Hz' "$(json_figure "$line" core_for_10000_at_10_hz)" cores 1
}
