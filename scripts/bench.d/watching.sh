# shellcheck shell=bash disable=SC2034,SC2154
# Audiences and replays. The programs of scripts/peers/watching start the nodes, the bots and the viewers, and leave the figures in `scratch`.

# Bots send nothing during a countdown, so windows with and without one could not be compared.
endless_race() { sed -i 's/^const LAPS = .*/const LAPS = 100_000;/' "$1/match.ts"; }

# The template runs at 60 Hz, and anybody may replay it from any seat.
open_to_replays() {
    endless_race "$1"
    sed -i 's/STEP_HZ = .*/STEP_HZ = 60;/' "$1"/shared/*.ts
    sed -i 's/^export const gates\b/const ownGates/' "$1/match.ts"
    echo 'export const gates = { replay: () => ({ seats: "all" }) };' >>"$1/match.ts"
}

# make_watched TEMPLATE EDIT: leaves TEMPLATE.wasm and its bot, TEMPLATE.mjs, beside the project.
make_watched() {
    local module project=$scratch/games/rookery/$1
    make_template rookery "$1" "$2"
    echo "export const name = '$1';" >"$project/name.js"
    # On a timer as long as a step, 0.1 ms of lateness decides whether a bot makes two steps at once, which its buffer takes for jitter.
    sed -i "s|}, 1000 / STEP_HZ);|}, ${ROOKERY_BENCH_BOT_TIMER_MS:-4});|" "$project/client/bot.ts"
    "$peers_dir/node/node_modules/.bin/esbuild" "$project/client/bot.ts" --bundle --format=esm --log-level=error --tsconfig-raw='{}' \
        --alias:rookery=./wasm-sdk/typescript/sdk/index.ts --alias:rookery/game="$project/name.js" \
        --alias:@rookery/client/state=./node/assets/state.js --outfile="$project.mjs"
}

# run_watching PROGRAM ARGUMENT...
run_watching() {
    "$peers_dir/node/node_modules/$peer_node/bin/node" --no-warnings "${short_pauses[@]}" "scripts/peers/watching/$1.ts" "${@:2}" \
        --binary "$(realpath "$rookery")" --scratch "$scratch" --compiled "$peers_dir/compiled/script" \
        --seconds "$seconds" --warmup "$warmup" && return
    tail -n 10 "$scratch"/node*.log >&2 || true
    complaints=$((complaints + 1))
}

# players_rows SCENARIO
players_rows() {
    beside 'players: from input to frame, median' "$1" input_p50_ms ms
    beside '… 99th percentile' "$1" input_p99_ms ms
    beside '… that × without viewers' "$1" input_p99_ratio ''
    beside 'players: a ping, median' "$1" ping_p50_ms ms
    beside '… 99th percentile' "$1" ping_p99_ms ms
    beside 'lateness of a tick, mean' "$1" tick_late_ms ms
    beside 'ticks that were skipped, or late by more than a tick' "$1" late_ticks ''
}

bench_audience() {
    local sizes size rounds=1
    : "${seconds:=20}" "${warmup:=10}" "${only:=1000,3000,10000}"
    [[ $only =~ ^[1-9][0-9]*(,[1-9][0-9]*)*$ ]] || die "--only has the numbers of watchers, such as 100,300"
    mapfile -t sizes < <(chosen | sort -nu)
    (($(ulimit -n) > sizes[-1] + 2000)) || die "${sizes[-1]} watchers need more open files than $(ulimit -n)"
    install_peers node
    make_watched realtime endless_race
    run_watching audience "${sizes[@]}"

    for size in "${sizes[@]}"; do heading["$size"]=$size; done
    heading+=([none]=0 [elsewhere]="${sizes[-1]}, none on the owner" [again]='0 again' [owner]='the owner' [gateway]='a gateway')
    compare none "${sizes[@]}" elsewhere again
    head_beside watchers
    beside 'clips received a second' audience clips_per_s ''
    beside 'frames received a second' audience frames_per_s ''
    beside '… by the watcher with the fewest' audience least_frames_per_s ''
    beside 'bytes received' audience mb_per_s MB/s
    beside 'skips' audience skips ''
    beside 'CPU of all nodes' audience cpu_percent %
    beside "… of their threads \`audience\`" audience thread_percent %
    beside '… more than without watchers, for each' audience watcher_us µs/s
    beside 'owner: events a second' audience events_per_s ''
    beside 'owner: time in events' audience event_ms_per_s ms/s
    beside 'owner: messages to peers a second' audience peer_messages_per_s ''
    beside "owner: CPU without its thread \`audience\`" audience owner_percent %
    beside 'memory of all nodes' audience rss_mib MiB
    players_rows audience
    beside "CPU of the watchers' generator" audience generator_percent %

    compare owner gateway
    head_beside "killed under ${sizes[-1]} watchers"
    beside 'watchers who watch on' kill watching ''
    beside 'watchers of that node' kill displaced ''
    beside '… their pause, median' kill displaced_p50_s s
    beside '… the longest' kill displaced_max_s s
    beside "the other watchers' pause, median" kill others_p50_s s
    beside '… the longest' kill others_max_s s
    beside 'requests that were refused and repeated' kill refusals ''

    compare rookery
    echo
    head_of_rows "${sizes[-1]} watchers"
    row "clips for each watcher, × with ${sizes[0]}" growth clips '' least:0.9 most:1.1
    row "CPU of \`audience\` for each watcher, × with ${sizes[0]}" growth cpu '' most:1.3
    row "the owner's messages to peers, × with ${sizes[0]}" growth peer_messages '' most:1.1
    row "the players' 99th percentile, × without watchers" growth input_p99 '' most:1.2
}

bench_replays() {
    local game step seeks=${rounds:-8} rounds=1
    : "${seconds:=20}" "${warmup:=10}" "${recordings:=$scratch/recordings}"
    [[ ,${only:-record} =~ ^(,(record|seeks|crowd))+$ ]] || die "--only names the steps record, seeks and crowd"
    install_peers node
    if [[ -f $recordings/matches.json ]]; then
        say "using the recordings in $recordings"
    else
        [[ ${only:-record} == *record* ]] || die "there are no recordings in $recordings: the step record makes them"
        for game in "${templates[@]}"; do make_watched "$game" open_to_replays; done
        run_watching record "$recordings" "${length:-600}" "${templates[@]}"
        ((complaints == 0)) || return 0
    fi
    for step in $(chosen seeks crowd); do
        [[ $step != record ]] || continue
        # The program pins the node to the other core.
        taskset -cp "$client_cores" $$ >/dev/null
        run_watching replays "$recordings" "$server_cores" "$step" "$seeks"
        "${step}_tables"
    done
}

seeks_tables() {
    local game name text
    for game in "${templates[@]}"; do heading["$game"]="\`$game\`"; done
    compare "${templates[@]}"
    head_beside 'one viewer'
    beside 'length of the recording' seeks length_s s
    beside 'its size' seeks size_mib MiB
    while IFS=: read -r name text; do
        beside "$text, median" seeks "${name}_p50_ms" ms
        beside '… the longest' seeks "${name}_max_ms" ms
    done <<'END'
cold_open:a cold `replay.open`
warm_open:a warm `replay.open`
cold_seek:a cold seek
warm_seek:a warm seek
seat_seek:a warm seek from a seat
END
    compare rookery
    echo
    head_of_rows recordings
    for game in "${templates[@]}"; do
        row "\`$game\`: the longest seek" limited "${game}_ms" ms most:1000
        row "… its size, within the default of \`matches.recording_size\`" limited "${game}_mib" MiB most:64
    done
}

crowd_tables() {
    heading+=([none]=0 [cold]='100, beginning cold' [warm]='100, going on' [again]='0 again')
    compare none cold warm again
    head_beside 'viewers who seek without pause'
    players_rows crowd
    beside 'CPU of the node' crowd cpu_percent %
    beside "… of its thread \`replays\`" crowd thread_percent %
    beside 'its memory' crowd rss_mib MiB
    beside 'seeks a second' crowd seeks_per_s ''
    beside 'refusals a second' crowd refusals_per_s ''
    beside 'viewers who got a picture' crowd served ''
    beside 'a modest viewer: seeks' crowd modest_seeks ''
    beside '… their median' crowd modest_p50_ms ms
    beside '… the longest' crowd modest_max_ms ms
    compare rookery
    echo
    head_of_rows "the players' 99th percentile, × without viewers"
    row 'beginning cold' delay cold '' most:1.2
    row 'going on' delay warm '' most:1.2
}
