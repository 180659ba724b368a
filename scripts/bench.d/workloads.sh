# shellcheck shell=bash disable=SC2034,SC2154
# The workloads of tests/games/speed as compiled and as interpreted scripts, and in V8.

heading[interpreted]=interpreted heading[v8]=V8 heading[jitless]='V8 without JIT'
games=tests/games

# The steps of each workload in a round. The first third is not counted.
declare -A speed_steps=([loops]=30 [planck]=30 [matter]=60 [chess]=24 [paths]=24 [rbush]=36 [zod]=120 [cards]=120 [immer]=24)
declare -A speed_text=(
    [loops]="the reference game's loops, 100 ticks" [planck]='planck, a step of 100 bodies' [matter]='matter-js, a step of 100 bodies'
    [chess]='chess.js, a ply with all moves' [paths]='A* across a grid' [rbush]='rbush, 500 boxes' [zod]='zod, 200 inputs'
    [cards]="hold'em, ten deals" [immer]='immer, 50 actions'
)

# build_script WHO FILE OUT
build_script() {
    local flags=()
    [[ $1 != interpreted ]] || flags=(--no-compile)
    "$(binary_of "$1")" build "$2" --out "$3" "${flags[@]}" >/dev/null 2>"$scratch/build.err" || die "$2 does not build: $(<"$scratch/build.err")"
}

# make_workload NAME: one file without imports, which all contenders get.
make_workload() {
    local dir=$scratch/$1
    mkdir -p "$dir"
    [[ -n ${has_games:-} ]] || npm install --prefix $games --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
    has_games=yes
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
}

# run_workload WHO NAME
run_workload() {
    local command=("$binaries/messages" "$scratch/$2/$1.wasm" "$scratch/rookery/engines" same) steps=${speed_steps[$2]}
    [[ $1 != v8 ]] || command=(node "$games/speed/v8.mjs" "$scratch/$2/workload.mjs" "$steps")
    [[ $1 != jitless ]] || command=(node --jitless --no-expose-wasm "$games/speed/v8.mjs" "$scratch/$2/workload.mjs" "$steps")
    seq "$steps" | sed 's/.*/"step"/' | taskset -c "$server_cores" "${command[@]}" | tail -n +2 >"$scratch/lines"
    grep -o '"outputs":\[[^]]*\]' "$scratch/lines" >"$scratch/$2/$1.outputs" || true
    (($(grep -cv '\[\]' "$scratch/$2/$1.outputs") == steps)) || complaints=$((complaints + 1))
    tail -n +$((steps / 3 + 1)) "$scratch/lines" | sed 's/.*"us":\([0-9.e]*\).*/\1/' |
        awk '{ sum += $1 } END { printf "{\"ms\":%f}\n", sum / NR / 1000 }' >"$scratch/$1.$2.$round"
}

# play_workloads NAME...
play_workloads() {
    local who name names=("$@") differing=() mean_limit=()
    compare rookery interpreted v8 jitless
    columns=(rookery)
    heading[rookery]=compiled
    for name in "${names[@]}"; do
        say "$name"
        make_workload "$name"
        for who in rookery interpreted ${against:+before}; do build_script "$who" "$scratch/$name/match.js" "$scratch/$name/$who.wasm"; done
        for ((round = 1; round <= rounds; round++)); do
            for who in $(in_turn "$round" "${contenders[@]}"); do run_workload "$who" "$name"; done
        done
        for who in interpreted v8 jitless; do
            cmp -s "$scratch/$name/"{rookery,$who}.outputs || differing+=("$name (${heading[$who]})")
        done
    done
    for ((round = 1; round <= rounds; round++)); do
        for who in "${contenders[@]}"; do
            for name in "${names[@]}"; do json_figure "$(<"$scratch/$who.$name.$round")" ms; done |
                awk '{ sum += log($1) } END { printf "{\"ms\":%f}\n", exp(sum / NR) }' >"$scratch/$who.mean.$round"
        done
    done
    {
        head_of_rows 'CPU time'
        for name in "${names[@]}"; do row "${speed_text[$name]}" "$name" ms ms interpreted:1 jitless:1.3 before:cost; done
        ((${#names[@]} < ${#speed_steps[@]})) || mean_limit=(jitless:0.55)
        row 'their geometric mean' mean ms ratios "${mean_limit[@]}" before:cost
        printf '\nMachine: %s; Node.js %s.\nRun: %s, %s rounds.\n' "$(sed -n '/^model name/{s/^[^:]*: //p;q}' /proc/cpuinfo)" \
            "$(node --version)" "$(date -u +%F)" "$rounds"
    } >"$scratch/table"
    ((${#differing[@]} == 0)) || { cat "$scratch/table" && die "other results than the compiled script's: ${differing[*]}"; }
    publish speed <"$scratch/table"
}
