# shellcheck shell=bash disable=SC2034,SC2154
# What the way between nodes and a backup cost. Three nodes share the server's core, and the players are spread over them.

scenario+=(
    [busy]='echo --connections 1000 --numbered'
    [paced]='echo --connections 500 --numbered --rate 10'
)
heading[alone]='one node' heading[memory]="\`memory\`"

# start_cluster BINARY MODULE_FILE: leaves the last node in `server` and `url`, and the others in `companions` and `options`.
start_cluster() {
    local number
    local -x ROOKERY_CLUSTER__SECRET='the secret of a cluster on loopback' ROOKERY_CLUSTER__SEEDS=''
    local -x ROOKERY_STORE__URL=sqlite://$scratch/shared.db
    rm -f "$scratch"/shared.db*
    for number in 1 2 3; do
        [[ -z $server ]] || companions+=("$server") options+=(--url "$url" --server-pid "$server")
        rm -f "$scratch/server.out"
        start_node "$1" 60s "bench-$number"
        ROOKERY_CLUSTER__SEEDS=$peer
    done
    "$1" module publish "$2" --ops "$ops" >/dev/null || die "$2 cannot be published"
    options+=(--module "$(basename "$2" .wasm)")
    # Three rounds of gossip, so that each has seen the others ready.
    sleep 1.5
}

bench_replication() {
    local names
    compare alone memory rookery
    heading[rookery]="\`replicated\`"
    : "${rounds:=6}" "${seconds:=4}" "${warmup:=2}" "${write:=yes}"
    mapfile -t names < <(chosen busy paced)
    play_rounds "${names[@]}"
    {
        compare memory rookery
        head_of_rows 'three nodes together'
        row '1,000 players, as fast as it goes: CPU a message' busy server_cpu_us_per_message µs memory:1.7 before:cost
        row '500 players at 10 Hz: CPU a message' paced server_cpu_us_per_message µs memory:1.7 before:cost
        row '500 players at 10 Hz: p50' paced p50_ms ms memory:3.5 before:latency
        row '500 players at 10 Hz: p99' paced p99_ms ms before:latency
        row '500 players at 10 Hz: UDP packets a message' paced packets_per_message ''
        if played paced; then
            echo
            judged=memory contenders=(alone memory) columns=(alone memory) heading[memory]='three nodes'
            head_of_rows "500 players at 10 Hz, \`memory\`"
            row 'CPU a message' paced server_cpu_us_per_message µs
            row p50 paced p50_ms ms
            row p99 paced p99_ms ms
            row 'UDP packets a message' paced packets_per_message ''
        fi
        machine
    } >"$scratch/table"
    publish replication <"$scratch/table"
}
