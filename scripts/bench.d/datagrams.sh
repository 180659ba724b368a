# shellcheck shell=bash disable=SC2034,SC2154
# The reference game over WebSockets and over datagrams, between two network namespaces. tests/src/bin/datagrams is the line and the players.

round_trip_ms=150

# play_over_line SCENARIO TRANSPORT LOSS_PERCENT SECONDS: keeps the figures as TRANSPORT.SCENARIO.ROUND. The scenario `tls` has encrypted sockets.
play_over_line() {
    local line
    [[ $1 != tls ]] || local -x ROOKERY_TLS__CERT=$scratch/cert.pem ROOKERY_TLS__KEY=$scratch/key.pem NODE_CERT=$scratch/cert.pem
    say "$1: $2, round $round"
    rm -rf "$scratch/data"/rookery.db*
    ip netns exec "$far" env ROOKERY_NODE__DATA_DIR="$scratch/data" ROOKERY_LISTEN__CLIENT=0.0.0.0:7700 ROOKERY_LISTEN__DATAGRAMS=0.0.0.0:7700 \
        ROOKERY_ADVERTISE__CLIENT=10.77.0.1:7700 ROOKERY_LIMITS__ACCOUNTS='1000000/s burst 1000000' \
        taskset -c "$server_cores" "$rookery" node >"$scratch/server.out" 2>"$scratch/server.err" &
    server=$!
    ready_line rookery >/dev/null
    ip netns exec "$far" "$rookery" module publish tests/guests/wanderers/paced.ts >/dev/null 2>&1 || die "the reference game cannot be published"
    if [[ $1 == strangers ]]; then
        # They begin when the players are there, and take only the time that those leave.
        ip netns exec "$far" taskset -c "$client_cores" chrt --idle 0 sh -c "sleep $warmup; exec \"\$0\" strangers" "$binaries/datagrams" &
        companions=($!)
    fi
    ip netns exec "$near" taskset -c "$client_cores" "$binaries/datagrams" "$far" "$server" "$2" $round_trip_ms "$3" "$warmup" "$4" \
        >"$scratch/lines" || complaints=$((complaints + 1))
    [[ $1 != strangers ]] || ip netns exec "$far" curl -fsS http://127.0.0.1:7702/metrics |
        awk -F '[" ]' '/^rookery_datagram_connections_total/ { printf "{\"%s\":%s}\n", $2, $4 }
            /^rookery_datagram_unused_connections_total/ { printf "{\"unused\":%s}\n", $2 }' >"$scratch/node.strangers.$round"
    stop_server
    while read -r line; do
        [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "  $line"
        [[ $line =~ \"transport\":\"([a-z]+) ]] && echo "$line" >"$scratch/${BASH_REMATCH[1]}.$1.$round"
    done <"$scratch/lines"
}

# line_row TEXT SCENARIO FIGURE UNIT [LIMIT]: the limit is of the ratio to the WebSocket, whose scenario is `beside` if that is set.
line_row() {
    local times
    times=$(ratios datagrams "$2" websocket "${beside:-$2}" "$3" | spread)
    echo -n "| $1 | $(figures websocket "${beside:-$2}" "$3" | spread | show "$4") | $(figures datagrams "$2" "$3" | spread | show "$4") |"
    echo -n " $(show '' <<<"$times") |"
    line_limit "${times%% *}" "${5:-}"
}
line_limit() {
    local held=yes
    [[ -n $2 ]] || { echo ' — | — |' && return; }
    holds "$1" "$2" most || held='**no**' failed=$((failed + 1))
    echo " at most $2 × | $held |"
}

line_tables() {
    local name text unit rule='| --- | --- | --- | --- | --- | --- |' head='WebSocket | datagrams | ratio | limit | held |' times
    if played clean; then
        printf '%s\n' "| without loss | $head" "$rule"
        line_row 'CPU a tick of a room' clean tick_us µs 1.25
        beside=tls line_row 'the same, beside a WebSocket with TLS' clean tick_us µs 1.25
        line_row 'bytes a tick and player, both ways, with all headers' clean bytes '' 1.6
        beside=tls line_row 'the same, beside a WebSocket with TLS' clean bytes '' 1.6
        line_row 'packets a tick and player' clean packets ''
        line_row 'from an input to its frame, p50' clean input_p50_ms ms 1.02
        line_row 'from an input to its frame, p99' clean input_p99_ms ms 1.02
        echo
    fi
    if played strangers && played clean; then
        printf '%s\n' '| datagrams without loss | alone | beside 1,000 strangers | ratio |' '| --- | --- | --- | --- |'
        while IFS='|' read -r text name unit; do
            echo "| $text | $(figures datagrams clean "$name" | spread | show "$unit") | $(figures datagrams strangers "$name" | spread |
                show "$unit") | $(relative datagrams strangers datagrams clean "$name") |"
        done <<<$'from an input to its frame, p50|input_p50_ms|ms\nfrom an input to its frame, p99|input_p99_ms|ms\nthe longest time between frames|gap_max_ms|ms'
        echo "| connections closed without a ticket, and turned away, in a round | — |" \
            "$(figures node strangers unused | median), $(figures node strangers turned_away | median) | — |"
        echo
    fi
    for name in lossy bad; do
        played $name || continue
        printf '%s\n' "| ${loss_of[$name]} % loss each way | $head" "$rule"
        line_row 'freezes of over 150 ms, a minute and player' $name freezes '' "$([[ $name == bad ]] || echo 0.05)"
        line_row 'time in freezes' $name frozen_percent %
        line_row 'the longest freeze' $name gap_max_ms ms
        line_row 'from an input to its frame, p50' $name input_p50_ms ms
        line_row 'from an input to its frame, p99' $name input_p99_ms ms
        if played clean; then
            times=$(relative datagrams $name datagrams clean input_p99_ms)
            echo -n "| that p99 × the one without loss | $(relative websocket $name websocket clean input_p99_ms) | $times | — |"
            line_limit "$times" "$([[ $name == bad ]] || echo 1.5)"
        fi
        echo "| changes of transport, of 100 players | — | $(figures datagrams $name switches | median) | — | — | — |"
        echo
    done
    echo "Machine: $(sed -n '/^model name/{s/^[^:]*: //p;q}' /proc/cpuinfo), $(nproc) cores; Linux $(uname -r); TCP with" \
        "$(ip netns exec "$far" cat /proc/sys/net/ipv4/tcp_congestion_control)."
    echo "Run: $(date -u +%F), profile \`$profile\`; without loss $rounds rounds of $((seconds / 30)) s, with loss $seconds s."
}

bench_datagrams() {
    local name round turn order=(clean:websocket clean:datagrams tls:websocket)
    local -A loss_of=([lossy]=2 [bad]=10)
    : "${rounds:=6}" "${seconds:=300}" "${warmup:=8}"
    near=rookery-bench-$$-players far=rookery-bench-$$-node
    trap 'stop_server; ip netns delete "$near"; ip netns delete "$far"; rm -rf "$scratch"' EXIT
    for name in "$near" "$far"; do
        { ip netns add "$name" && ip -n "$name" link set lo up; } || die "datagrams needs root, and \`ip\` of iproute2"
    done
    for name in $(chosen clean strangers lossy bad); do
        case $name in
            clean)
                "$baseline" --make-certificate "$scratch"
                for ((round = 1; round <= rounds; round++)); do
                    for turn in "${order[@]}"; do play_over_line "${turn%:*}" "${turn#*:}" 0 $((seconds / 30)); done
                    order=("${order[2]}" "${order[1]}" "${order[0]}")
                done
                ;;
            strangers)
                ip -n "$far" route add local 10.78.0.0/16 dev lo
                for ((round = 1; round <= (rounds + 1) / 2; round++)); do play_over_line strangers datagrams 0 $((seconds / 30)); done
                ;;
            lossy | bad) round=1 && play_over_line "$name" both "${loss_of[$name]}" "$seconds" ;;
            *) die "datagrams has the scenarios clean, strangers, lossy and bad" ;;
        esac
    done
    line_tables >"$scratch/tables"
    publish datagrams <"$scratch/tables"
}
