# shellcheck shell=bash disable=SC2034,SC2154
# What a script costs. One game (tests/guests/movers) is played as a script, in Rust, and as a room of Colyseus: without sockets, and
# through a whole server. Scripts of three sizes are published. workloads.sh has the speed of compiled code.

heading[rust]=Rust
movers=tests/guests/movers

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

# time_publishing WHO NAME FILE...: a version that the node has not seen. The first file is the script.
time_publishing() {
    local began dir=$scratch/publish-$2
    mkdir -p "$dir"
    cp "${@:3}" "$dir/"
    echo "export const version = '$2 $round';" >>"$dir/$(basename "$3")"
    began=$(date +%s%3N)
    "$(binary_of "$1")" module publish "$dir/$(basename "$3")" --ops "$ops" >/dev/null 2>&1 || die "$3 cannot be published"
    echo "{\"s\":$(awk -v ms=$(($(date +%s%3N) - began)) 'BEGIN { print ms / 1000 }')}" >"$scratch/$1.publish-$2.$round"
}

play_publishing() {
    local who copy name small=$scratch/small.js
    compare rookery
    make_workload planck
    # The three workloads that import no package, four times over.
    for copy in {1..4}; do
        for name in loops paths cards; do
            echo "export const $name$copy = (() => { $(grep -v '^import' "$games/speed/$name.js" | sed 's/^export default/return/') })();"
        done
    done | cat "$games/speed/random.js" - >"$small"
    echo 'export default class Game { static manifest = { name: "small" }; }' >>"$small"
    # The commands publish with a warm cache.
    for who in "${contenders[@]}"; do build_script "$who" $movers/match.ts "$scratch/$who.wasm"; done
    for ((round = 1; round <= rounds; round++)); do
        for who in $(in_turn "$round" "${contenders[@]}"); do
            start_node "$(binary_of "$who")" 60s
            for name in first movers; do time_publishing "$who" $name $movers/{match,movers}.ts; done
            time_publishing "$who" small "$small"
            time_publishing "$who" planck "$scratch/planck/"{match,workload}.js
            stop_server
        done
    done
    head_of_rows "\`module publish\`"
    row 'the first on a node, which compiles the engine' publish-first s s before:latency
    row 'the game of a hundred entities' publish-movers s s before:latency
    row "$(($(wc -c <"$small") / 1000)) kB" publish-small s s most:2 before:latency
    row 'with planck' publish-planck s s most:20 before:latency
}

bench_scripts() {
    local name parts=() workloads=() runtimes=(node)
    local -x XDG_CACHE_HOME=$scratch
    : "${rounds:=6}" "${seconds:=3}" "${warmup:=3}" "${write:=yes}"
    for name in $(chosen movers publishing workloads); do
        case $name in
            movers | publishing) parts+=("$name") ;;
            workloads) workloads+=(loops planck matter chess paths rbush zod cards immer) ;;
            *)
                [[ -n ${speed_steps[$name]-} ]] || die "there is no scenario $name, only movers publishing workloads ${!speed_steps[*]}"
                workloads+=("$name")
                ;;
        esac
    done
    if ((${#parts[@]})); then
        heading[rookery]='a script'
        for name in "${parts[@]}"; do "play_$name"; done >"$scratch/table"
        machine >>"$scratch/table"
        publish scripts < <(cat -s "$scratch/table")
    fi
    ((${#workloads[@]} == 0)) || play_workloads "${workloads[@]}"
}
