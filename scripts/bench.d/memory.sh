# shellcheck shell=bash disable=SC2034,SC2154
# What a node keeps in memory: with nothing on it, of matches that have ticked for minutes, and after ten minutes of traffic.

# Longer than until the first base of a match that only ticks (`JOURNAL_BYTES_IDLE` in node/runtime/src/matches/history.rs).
scenario[matches-old]='idle --matches 2000 --module ticker'

rss_kib() { awk '/^VmRSS/ { print $2 }' "/proc/$server/status"; }

# play_memory WHO: one node, first left alone, then under echo. The early figure is of a tenth of the time.
play_memory() {
    local empty early late code=0 generator settle=$((seconds < 100 ? 2 : 15))
    start_node "$(binary_of "$1")" 60s
    sleep "$settle"
    empty=$(rss_kib)
    publish_modules "$(binary_of "$1")"
    # Unquoted: a word an argument.
    # shellcheck disable=SC2086
    taskset -c "$client_cores" "$rookery" load ${scenario[echo]} --warmup 0 --seconds "$seconds" --url "$url" --server-pid "$server" \
        --json >"$scratch/load.out" &
    generator=$!
    # The players need some two seconds to come.
    sleep $((seconds / 10 + 2))
    early=$(rss_kib)
    wait "$generator" || code=$?
    late=$(json_figure "$(<"$scratch/load.out")" server_rss_kib)
    stop_server
    ((code == 0)) || {
        complaints=$((complaints + 1))
        say "  echo on $1 FAILED: $(<"$scratch/load.out")"
    }
    awk -v empty="$empty" -v early="$early" -v late="$late" 'BEGIN {
        printf "{\"empty_mib\":%.1f,\"early_mib\":%.1f,", empty / 1024, early / 1024
        printf "\"late_mib\":%.1f,\"grown\":%.3f}\n", late / 1024, late / early
    }' >"$scratch/$1.memory.$round"
}

bench_memory() {
    local who
    compare rookery
    : "${rounds:=1}" "${seconds:=600}"
    warmup=0
    ((seconds >= 20)) || seconds=20
    for ((round = 1; round <= rounds; round++)); do
        say "round $round of $rounds"
        weigh_machine
        for who in $(in_turn "$round" "${contenders[@]}"); do
            play_memory "$who"
            seconds=$((seconds < 80 ? seconds : 80)) warmup=2 play "$who" matches-old
        done
    done
    head_of_rows 'resident memory'
    row 'a node with nothing on it' memory empty_mib MiB most:40
    row "1,000 players, after $((seconds / 10)) s of echo" memory early_mib MiB
    row "after $seconds s" memory late_mib MiB
    # Resident memory is never quite the same twice.
    row 'the later figure over the earlier one' memory grown × most:1.03
    row 'a match of 2,000 that have ticked for longer than a minute, at 20 Hz' matches-old kib_per_match KiB "most:$idle_match_kib"
    row 'its tick, with recording: CPU' matches-old server_cpu_us_per_tick µs before:cost
    machine
}
