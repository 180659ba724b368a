# shellcheck shell=bash disable=SC2034,SC2154
# The workloads of tests/games/speed as compiled and as interpreted scripts, and in V8; what compiling costs in time and in memory.

heading[interpreted]=interpreted heading[v8]=V8 heading[jitless]='V8 without JIT'
games=tests/games

# The steps of each workload in a round. The first third is not counted.
declare -A speed_steps=([loops]=30 [planck]=30 [matter]=60 [chess]=24 [paths]=24 [rbush]=36 [zod]=120 [cards]=120)
declare -A speed_text=(
    [loops]="the reference game's loops, 100 ticks" [planck]='planck, a step of 100 bodies' [matter]='matter-js, a step of 100 bodies'
    [chess]='chess.js, a ply with all moves' [paths]='A* across a grid' [rbush]='rbush, 500 boxes' [zod]='zod, 200 inputs'
    [cards]="hold'em, ten deals"
)

# build_script WHO FILE OUT
build_script() {
    local flags=()
    [[ $1 != interpreted ]] || flags=(--no-compile)
    "$(binary_of "$1")" build "$2" --out "$3" "${flags[@]}" >/dev/null 2>"$scratch/build.err" || die "$2 does not build: $(<"$scratch/build.err")"
}

# make_workload NAME: one file without imports for all contenders, since 0.1.0 finds few packages.
make_workload() {
    local who dir=$scratch/$1
    mkdir -p "$dir"
    $games/node_modules/.bin/esbuild "$games/speed/$1.js" --bundle --format=esm --log-level=error --outfile="$dir/workload.mjs"
    cp "$dir/workload.mjs" "$dir/workload.js"
    cat >"$dir/match.js" <<END
import begin from "./workload.js";
export default class Game {
  static manifest = { name: "$1" };
  message(ctx, from, input) {
    if (input === "step") ctx.send(from, (this.step ??= begin())());
  }
}
END
    for who in "${contenders[@]}"; do
        [[ $who == v8 || $who == jitless ]] || build_script "$who" "$dir/match.js" "$dir/$who.wasm"
    done
}

# run_workload WHO NAME
run_workload() {
    local command=("$binaries/messages" "$scratch/$2/$1.wasm" "$scratch/rookery/engines" same) steps=${speed_steps[$2]}
    [[ $1 != v8 ]] || command=(node "$games/speed/v8.mjs" "$scratch/$2/workload.mjs")
    [[ $1 != jitless ]] || command=(node --jitless --no-expose-wasm "$games/speed/v8.mjs" "$scratch/$2/workload.mjs")
    seq "$steps" | sed 's/.*/"step"/' | taskset -c "$server_cores" "${command[@]}" | tail -n +2 >"$scratch/lines"
    grep -o '"outputs":\[[^]]*\]' "$scratch/lines" >"$scratch/$2/$1.outputs" || true
    (($(grep -cv '\[\]' "$scratch/$2/$1.outputs") == steps)) || complaints=$((complaints + 1))
    tail -n +$((steps / 3 + 1)) "$scratch/lines" | sed 's/.*"us":\([0-9.e]*\).*/\1/' |
        awk '{ sum += $1 } END { printf "{\"ms\":%f}\n", sum / NR / 1000 }' >"$scratch/$1.$2.$round"
}

# time_publishing NAME FILE...: a version that the node has not seen. The first file is the script.
time_publishing() {
    local began dir=$scratch/publish-$1
    mkdir -p "$dir"
    cp "${@:2}" "$dir/"
    echo "export const round = $round;" >>"$dir/$(basename "$2")"
    began=$(date +%s%3N)
    "$rookery" module publish "$dir/$(basename "$2")" --ops "$ops" >/dev/null 2>&1 || die "$2 cannot be published"
    echo "{\"s\":$(awk -v ms=$(($(date +%s%3N) - began)) 'BEGIN { print ms / 1000 }')}" >"$scratch/rookery.publish-$1.$round"
}

speed_costs() {
    local who small=$scratch/small.js
    # The three workloads that import no package, four times over.
    for who in {1..4}; do
        for name in loops paths cards; do
            echo "export const $name$who = (() => { $(grep -v '^import' "$games/speed/$name.js" | sed 's/^export default/return/') })();"
        done
    done | cat "$games/speed/random.js" - >"$small"
    echo 'export default class Game { static manifest = { name: "small" }; }' >>"$small"
    small_kb=$(($(wc -c <"$small") / 1000))
    for who in rookery interpreted; do build_script $who tests/guests/movers/match.ts "$scratch/movers-$who.wasm"; done
    start_node "$rookery" 60s
    "$rookery" module publish "$scratch/movers-interpreted.wasm" --ops "$ops" >/dev/null 2>&1
    for ((round = 1; round <= rounds; round++)); do
        time_publishing small "$small"
        time_publishing planck "$scratch/planck/"{match,workload}.js
    done
    stop_server
    for who in rookery interpreted; do
        taskset -c "$server_cores" "$binaries/runtime" "$scratch/movers-$who.wasm" "$scratch/rookery/engines" >"$scratch/$who.memory.1"
    done
}

bench_speed() {
    local who name names small_kb limit
    compare rookery interpreted v8 jitless
    columns=(rookery)
    heading[rookery]=compiled
    : "${rounds:=6}" "${write:=yes}"
    local -x XDG_CACHE_HOME=$scratch
    npm install --prefix $games --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
    read -ra names <<<"$(chosen loops planck matter chess paths rbush zod cards | xargs)"
    for name in "${names[@]}"; do
        say "$name"
        make_workload "$name"
        for ((round = 1; round <= rounds; round++)); do
            for who in $(printf '%s\n' "${contenders[@]}" | if ((round % 2)); then cat; else tac; fi); do run_workload "$who" "$name"; done
        done
        cmp -s "$scratch/$name/"{rookery,interpreted}.outputs || die "$name has other results when it is compiled"
    done
    for ((round = 1; round <= rounds; round++)); do
        for who in "${contenders[@]}"; do
            for name in "${names[@]}"; do json_figure "$(<"$scratch/$who.$name.$round")" ms; done |
                awk '{ sum += log($1) } END { printf "{\"ms\":%f}\n", exp(sum / NR) }' >"$scratch/$who.mean.$round"
        done
    done
    [[ -n $only ]] || speed_costs
    {
        head_of_rows 'CPU time'
        for name in "${names[@]}"; do
            limit=(interpreted:1 before:1)
            [[ $name != loops ]] || limit=(interpreted:1 before:0.167)
            row "${speed_text[$name]}" "$name" ms ms "${limit[@]}"
        done
        row 'their geometric mean' mean ms ratios before:0.25
        echo
        contenders=(rookery interpreted)
        head_of_rows 'what compiling costs'
        row "\`module publish\` of ${small_kb:-} kB" publish-small s s most:2
        row "\`module publish\` with planck" publish-planck s s most:20
        row 'memory of a match of 100 entities' memory kib_per_match KiB interpreted:1.25
        printf '\nMachine: %s; Node.js %s.\nRun: %s, %s rounds.\n' "$(sed -n '/^model name/{s/^[^:]*: //p;q}' /proc/cpuinfo)" \
            "$(node --version)" "$(date -u +%F)" "$rounds"
    } >"$scratch/table"
    publish speed <"$scratch/table"
}
