# shellcheck shell=bash disable=SC2034,SC2154
# Writes of matches to PostgreSQL. A program of its own starts the node, the proxy and the players.

# play_writes WHO SCENARIO ARGUMENT ROUND
play_writes() {
    local line
    say "$2, round $4: ${heading[$1]}"
    line=$(ROOKERY_BIN=$(realpath "$(binary_of "$1")") scripts/with-postgres "$binaries/writes" "$2" "$3") ||
        complaints=$((complaints + 1))
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "  $1 $line"
    echo "$line" >"$scratch/$1.$2.$4"
}

bench_writes() {
    local who name round
    compare rookery
    : "${rounds:=3}" "${seconds:=10}"
    for name in $(chosen rate zone); do
        case $name in
            rate)
                for ((round = 1; round <= rounds; round++)); do
                    for who in "${contenders[@]}"; do play_writes "$who" rate "$seconds" "$round"; done
                done
                ;;
            # An hour's worth at 100 writes a second. A build that writes one value at a time would need much of an hour.
            zone) play_writes rookery zone 360000 1 ;;
            *) die "writes has the scenarios rate and zone" ;;
        esac
    done
    head_of_rows 'one node on PostgreSQL'
    # The round trips decide this rate, not the machine, so its limit is no ratio.
    row '20 matches, 2 ms to the database: writes a second' rate writes_per_s '' least:2000 before:rate
    row 'a lone write, 2 ms to the database: p50' rate lone_p50_ms ms before:latency
    row 'a zone: most effects that the database remembers' zone rows_max ''
    row 'a zone: the database after 360,000 writes' zone mib MiB
    row 'a zone: its growth during 180,000 more' zone grown_mib MiB most:2
}
