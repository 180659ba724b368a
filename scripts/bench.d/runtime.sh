# shellcheck shell=bash disable=SC2034,SC2154
# Match logic without a node, on one core: a program of its own.

# runtime_row TEXT VALUE UNIT US_PER_UNIT LIMIT: a time, with its limit in empty calls (`empty`). Without a unit only the ratio is shown.
runtime_row() {
    local held=yes shown='—' calls
    calls=$(awk -v value="$2" -v scale="$4" -v empty="$empty" 'BEGIN { if (value != "" && empty > 0) printf "%.1f", value * scale / empty }')
    at_most "$calls" "$5" || held='**no**' failed=$((failed + 1))
    [[ -z $3 ]] || shown="${2:-none} $3"
    echo "| $1 | $shown | ${calls:-none} | at most $5 × | $held |"
}

bench_runtime() {
    local line empty journal kib held=yes
    build -p rookery-tests --bin runtime
    line=$(taskset -c 1 "$binaries/runtime") || die "the runtime failed"
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "$line"
    empty=$(json_figure "$line" empty_call_us)
    journal=$(awk -v with="$(json_figure "$line" message_with_journal_us)" -v without="$(json_figure "$line" message_us)" \
        'BEGIN { if (with > 0 && without > 0) printf "%.4f", with - without }')
    echo "| match logic on one core | measured | × an empty call ($empty µs) | limit | held |"
    echo '| --- | --- | --- | --- | --- |'
    runtime_row 'a message of 64 bytes that comes back' "$(json_figure "$line" message_us)" µs 1 12
    runtime_row 'recording that message, in addition' "$journal" µs 1 6
    runtime_row 'a tick of 100 movers, 1,200 bytes to all' "$(json_figure "$line" tick_us)" µs 1 24
    runtime_row 'create and start a match, and drop it' "$(json_figure "$line" create_us)" '' 1 800
    runtime_row 'snapshot of 1 MiB, every page changed' "$(json_figure "$line" image_full_ms)" ms 1000 24000
    runtime_row 'snapshot of 1 MiB, 16 pages changed since the last' "$(json_figure "$line" image_incremental_ms)" ms 1000 4000
    runtime_row 'restoring a match of 1 MiB from its snapshot' "$(json_figure "$line" restore_ms)" ms 1000 16000
    # One core for 100,000 ticks a second is 10 µs a tick.
    runtime_row '10,000 recorded matches at 10 Hz; the ratio is of one tick' "$(json_figure "$line" core_for_10000_at_10_hz)" cores 10 80
    kib=$(json_figure "$line" kib_per_match)
    at_most "$kib" "$idle_match_kib" || held='**no**' failed=$((failed + 1))
    echo "| memory of one of these matches | ${kib:-none} KiB | — | at most $idle_match_kib KiB | $held |"
}
