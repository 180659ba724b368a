# shellcheck shell=bash disable=SC2034,SC2154
# One node beside the baseline and other servers, and with --against beside another build of itself.

bench_node() {
    local names who runtimes=()
    [[ -z $short$only$against ]] || : "${with:=baseline}"
    IFS=, read -ra names <<<"${with:-$all_servers}"
    for who in "${names[@]}"; do
        [[ ,$all_servers, == *,$who,* ]] || die "there is no server $who, only $all_servers"
        [[ $who == baseline || " ${runtimes[*]} " == *" $(runtime_of "$who") "* ]] || runtimes+=("$(runtime_of "$who")")
    done
    ((${#runtimes[@]} == 0)) || install_peers "${runtimes[@]}"
    compare "${names[@]}" rookery
    # The absolute figures of all servers would make the first table too wide.
    mapfile -t columns < <(printf '%s\n' "${contenders[@]}" | grep -xE 'baseline|rookery|before')
    : "${rounds:=6}" "${seconds:=5}" "${warmup:=5}" "${write:=yes}"
    mapfile -t names < <(chosen echo echo-msgpack echo-tls fanout crowd players connections matches create)
    play_rounds "${names[@]}"
    {
        head_of_rows 'scenario'
        row 'echo, 1,000 players: CPU a message' echo server_cpu_us_per_message µs baseline:1.6 colyseus:0.6 before:cost
        row 'echo in MessagePack' echo-msgpack server_cpu_us_per_message µs baseline:1.6 colyseus:0.6 before:cost
        row 'echo over TLS, on the baseline too' echo-tls server_cpu_us_per_message µs baseline:1.6 before:cost
        row "$fanout_players players at 10 Hz in rooms of 10, all to all: p50" fanout p50_ms ms baseline:2 before:latency
        row "$fanout_players players in rooms of 10: CPU a delivery" fanout server_cpu_us_per_delivery µs
        row '500 players in one room, 50,000 deliveries/s: CPU a delivery' crowd server_cpu_us_per_delivery µs \
            baseline:1 colyseus:0.6 before:cost
        row '2,000 players at 10 Hz in rooms of 10, all to all: p99' players p99_ms ms baseline:1.3 before:latency
        row '2,000 players: CPU a delivery' players server_cpu_us_per_delivery µs baseline:1.05 before:cost
        row 'idle connection (of 5,000): memory' connections kib_per_connection KiB most:7
        row 'idle match (of 2,000, 20 Hz): memory' matches kib_per_match KiB "most:$idle_match_kib"
        row 'idle match: CPU an empty tick' matches server_cpu_us_per_tick µs before:cost
        row 'create and join, 128 workers' create created_and_joined_per_s /s before:rate
        head_beside 'further medians'
        beside 'echo: messages' echo delivered_per_s /s
        beside 'echo: p50' echo p50_ms ms
        beside 'echo: p99' echo p99_ms ms
        beside 'echo: p999' echo p999_ms ms
        beside "echo: the server's core" echo server_cpu_percent %
        beside "echo: the generator's core" echo client_cpu_percent %
        beside 'echo: memory of the server' echo server_rss_kib KiB
        beside 'echo over TLS: messages' echo-tls delivered_per_s /s
        beside "echo over TLS: the generator's core" echo-tls client_cpu_percent %
        beside 'rooms of 10: deliveries' fanout delivered_per_s /s
        beside 'rooms of 10: p99' fanout p99_ms ms
        beside 'rooms of 10: p999' fanout p999_ms ms
        beside "rooms of 10: the server's core" fanout server_cpu_percent %
        beside 'one room: p99' crowd p99_ms ms
        beside '2,000 players: deliveries' players delivered_per_s /s
        beside '2,000 players: p50' players p50_ms ms
        beside "2,000 players: the server's core" players server_cpu_percent %
        beside "2,000 players: the generator's core" players client_cpu_percent %
        beside 'connection: CPU to open a session' connections open_cpu_us_each µs
        beside 'connection: the core while 5,000 idle' connections idle_cpu_percent %
        beside 'match: ticks run' matches ticks_per_s /s
        beside 'create and join: CPU each' create server_cpu_ms_each ms
        beside 'create and join: p50' create p50_ms ms
        beside 'create and join: p99' create p99_ms ms
        beside "create and join: the server's core" create server_cpu_percent %
        ((${#runtimes[@]} == 0)) || peer_versions
        machine
    } >"$scratch/table"
    publish node <"$scratch/table"
}
