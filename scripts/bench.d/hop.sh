# shellcheck shell=bash disable=SC2034,SC2154
# What the way between nodes costs at the pace of a game: the same players on three nodes that share the server's core, and on one.

scenario+=(
    [hop-memory]='echo --connections 500 --numbered --rate 10'
    [hop-replicated]='echo --connections 500 --numbered --rate 10'
)
heading[alone]='one node'

# start_hop WHO SCENARIO
start_hop() {
    case $1.$2 in
        alone.*) start_node "$rookery" 60s && publish_modules "$rookery" ;;
        *.hop-memory) start_cluster "$(binary_of "$1")" examples/echo/echo.wasm ;;
        *.hop-replicated) start_cluster "$(binary_of "$1")" tests/guests/mirror/mirror.wasm ;;
    esac
}

# The UDP packets that this machine has sent.
udp_packets() { awk '/^Udp: [0-9]/ { print $5 }' /proc/net/snmp; }

# play_hop WHO SCENARIO: and adds the packets a message to its figures.
play_hop() {
    local file=$scratch/$1.$2.$round before sent
    before=$(udp_packets)
    play "$1" "$2"
    sent=$(json_figure "$(<"$file")" sent)
    awk -v packets=$(($(udp_packets) - before)) -v sent="${sent:-0}" \
        'BEGIN { if (sent > 0) printf "{\"packets_per_message\":%.3f}\n", packets / sent }' >>"$file"
}

bench_hop() {
    local name who
    compare alone rookery
    heading[rookery]='three nodes'
    : "${rounds:=6}" "${seconds:=4}" "${warmup:=2}" "${write:=yes}"
    for ((round = 1; round <= rounds; round++)); do
        say "round $round of $rounds"
        for name in $(chosen hop-memory hop-replicated); do
            [[ $name == hop-* && -n ${scenario[$name]-} ]] || die "there is no scenario $name, only hop-memory and hop-replicated"
            for who in $(in_turn "$round" "${contenders[@]}"); do
                # One node has no backups.
                [[ $who.$name == alone.hop-replicated ]] || play_hop "$who" "$name"
            done
        done
    done
    {
        head_of_rows '500 players at 10 Hz'
        for name in memory replicated; do
            row "\`$name\`: CPU a message" "hop-$name" server_cpu_us_per_message µs before:cost
            row "\`$name\`: p50" "hop-$name" p50_ms ms before:latency
            row "\`$name\`: p99" "hop-$name" p99_ms ms before:latency
            row "\`$name\`: UDP packets a message" "hop-$name" packets_per_message ''
        done
        machine
    } >"$scratch/table"
    publish hop <"$scratch/table"
}
