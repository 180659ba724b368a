# shellcheck shell=bash disable=SC2034,SC2154
# A step of Rapier in a script beside Node.js (tests/games/packages), and what packages with a large memory cost.

heading[nodejs]=Node.js
packages=tests/games/packages
scene_steps=600

# run_scene WHO PACKAGE: the first third of the steps is not counted.
run_scene() {
    local command=("$binaries/messages" "$scratch/$2/steps.wasm" "$scratch/rookery/engines" same)
    [[ $1 != nodejs ]] || command=(node "$packages/steps.mjs" "@dimforge/$2")
    seq $scene_steps | taskset -c "$server_cores" "${command[@]}" | tail -n +2 >"$scratch/lines"
    grep -o '"outputs":\[[^]]*\]' "$scratch/lines" >"$scratch/$2/$1.outputs"
    tail -n +$((scene_steps / 3 + 1)) "$scratch/lines" | sed 's/.*"us":\([0-9.e]*\).*/\1/' |
        awk '{ sum += $1 } END { printf "{\"ms\":%f}\n", sum / NR / 1000 }' >"$scratch/$1.$2.$round"
}

play_scenes() {
    local who name names=(rapier2d rapier3d)
    npm install --prefix $packages --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
    : "${rounds:=4}"
    compare rookery nodejs
    for name in "${names[@]}"; do
        say "$name"
        node "$packages/steps.mjs" "@dimforge/$name" "$scratch/$name"
        build_script rookery "$scratch/$name/match.js" "$scratch/$name/steps.wasm"
        for ((round = 1; round <= rounds; round++)); do
            for who in $(in_turn "$round" rookery nodejs); do run_scene "$who" "$name"; done
        done
        cmp -s "$scratch/$name/"{rookery,nodejs}.outputs || die "$name has other results than in Node.js"
    done
    head_of_rows 'a step of 100 bodies'
    row 'Rapier 2D' rapier2d ms ms nodejs:2
    row 'Rapier 3D' rapier3d ms ms nodejs:2
    echo
}

bench_physics() {
    case ${only:-steps} in
        steps) play_scenes ;;
        memory)
            npm install --prefix tests/games --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
            node tests/games/toolchains/costs.mjs "$(binary_of rookery)"
            ;;
        *) die "there is no scenario $only, only steps and memory; \`scripts/bench game\` plays the template" ;;
    esac
}
