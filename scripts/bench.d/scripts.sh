# shellcheck shell=bash disable=SC2034,SC2154
# One game (tests/guests/movers) as a script, in Rust, and as a room of Colyseus: without sockets, and through a whole server.

heading[rust]=Rust
movers=tests/guests/movers

# publish_movers WHO: on the node that is up. The first time, for which the node compiles the engine, and a version that it has not seen.
publish_movers() {
    local began between binary
    binary=$(binary_of "$1")
    options=(--module movers)
    [[ $1 != rust ]] || { "$binary" module publish $movers/movers.wasm --ops "$ops" >/dev/null; return; }
    cp $movers/*.ts "$scratch/"
    echo "export const round = $round;" >>"$scratch/match.ts"
    began=$(date +%s%3N)
    "$binary" module publish $movers/match.ts --ops "$ops" >/dev/null
    between=$(date +%s%3N)
    "$binary" module publish "$scratch/match.ts" --ops "$ops" >/dev/null
    echo "{\"first_ms\":$((between - began)),\"next_ms\":$(($(date +%s%3N) - between))}" >"$scratch/$1.publish.$round"
}

bench_scripts() {
    local runtimes=(node)
    compare rookery rust colyseus
    columns=(rookery)
    heading[rookery]='a script'
    : "${rounds:=6}" "${seconds:=3}" "${warmup:=3}" "${write:=yes}"
    install_peers node
    local -x XDG_CACHE_HOME=$scratch
    "$rookery" build $movers/match.ts --out "$scratch/script.wasm" >/dev/null
    # Both builds publish with a warm cache.
    [[ -z $against ]] || "$against" build $movers/match.ts --out "$scratch/before.wasm" >/dev/null
    for ((round = 1; round <= rounds; round++)); do
        taskset -c 1 "$binaries/runtime" "$scratch/script.wasm" "$scratch/rookery/engines" >"$scratch/rookery.alone.$round"
        taskset -c 1 "$binaries/runtime" $movers/movers.wasm >"$scratch/rust.alone.$round"
        (cd "$peers_dir/node" && NODE_ENV=production GAME=measure taskset -c 1 "node_modules/$peer_node/bin/node" colyseus.ts) \
            >"$scratch/colyseus.alone.$round"
    done
    GAME=movers play_rounds echo
    {
        head_of_rows 'a hundred entities'
        row 'create and start a match' alone create_us ratios rust:6
        row 'a message of JSON, read and sent back' alone message_us µs rust:5
        row 'a tick' alone tick_us µs rust:50
        row 'memory of a match (of 500) that has ticked' alone kib_per_match KiB most:320
        row 'its RSS, which counts shared pages for each match' alone rss_kib KiB
        row 'echo of 1,000 players through the server: CPU a message' echo server_cpu_us_per_message ratios before:cost
        row "\`module publish\`" publish next_ms ms before:latency
        row "the first publish on a node, which compiles the engine" publish first_ms ms before:latency
        peer_versions
        machine
    } >"$scratch/table"
    publish scripts <"$scratch/table"
}
