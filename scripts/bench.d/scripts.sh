# shellcheck shell=bash disable=SC2034,SC2154
# What a script costs. One game (tests/guests/movers) is played as a script, in Rust, and as a room of Colyseus: without sockets, and
# through a whole server.

heading[rust]=Rust heading[interpreted]=interpreted
movers=tests/guests/movers

# build_script WHO FILE OUT
build_script() {
    local flags=()
    [[ $1 != interpreted ]] || flags=(--no-compile)
    "$(binary_of "$1")" build "$2" --out "$3" "${flags[@]}" >/dev/null 2>"$scratch/build.err" || die "$2 does not build: $(<"$scratch/build.err")"
}

# publish_movers WHO: on the node that is up.
publish_movers() {
    local file=match.ts
    [[ $1 != rust ]] || file=movers.wasm
    "$(binary_of "$1")" module publish $movers/$file --ops "$ops" >/dev/null
    options=(--module movers)
}

play_movers() {
    local who
    compare rookery rust colyseus
    install_peers node
    for who in rookery interpreted; do build_script $who $movers/match.ts "$scratch/$who.wasm"; done
    cp $movers/movers.wasm "$scratch/rust.wasm"
    for ((round = 1; round <= rounds; round++)); do
        for who in rookery interpreted rust; do
            taskset -c 1 "$binaries/runtime" "$scratch/$who.wasm" "$scratch/rookery/engines" >"$scratch/$who.alone.$round"
        done
        (cd "$peers_dir/node" && NODE_ENV=production GAME=measure taskset -c 1 "node_modules/$peer_node/bin/node" colyseus.ts) \
            >"$scratch/colyseus.alone.$round"
    done
    GAME=movers play_rounds echo
    contenders+=(interpreted) columns=(rookery)
    head_of_rows 'a hundred entities'
    row 'create and start a match' alone create_us ratios rust:6
    row 'a message of JSON, read and sent back' alone message_us µs rust:5
    row 'a tick' alone tick_us µs rust:50
    row 'memory of a match (of 500) that has ticked' alone kib_per_match KiB most:320 interpreted:1.25
    row 'its RSS, which counts shared pages for each match' alone rss_kib KiB
    row 'echo of 1,000 players through the server: CPU a message' echo server_cpu_us_per_message ratios before:cost
    peer_versions
    echo
}

bench_scripts() {
    local runtimes=(node)
    local -x XDG_CACHE_HOME=$scratch
    [[ -z $only ]] || die 'scripts has one scenario: leave out --only'
    : "${rounds:=6}" "${seconds:=3}" "${warmup:=3}" "${write:=yes}"
    heading[rookery]='a script'
    play_movers >"$scratch/table"
    machine >>"$scratch/table"
    publish scripts < <(cat -s "$scratch/table")
}
