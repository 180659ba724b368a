# shellcheck shell=bash disable=SC2034,SC2154
# Plays games with synced state on a node and on Colyseus: three templates, and tests/guests/{wanderers,swarm}. The players and Colyseus'
# rooms are in scripts/peers/game, and the tables in game-tables.sh.

templates=(realtime arena physics)
# A whole run plays the first list in every round, and the second one once.
main_games=("${templates[@]}" paced rooms sparse)
further_games=("${templates[@]/%/-backups}" physics-ten "${templates[@]/%/-bot}" paced-backups zone rows-1000 rows-10000 bytes)

# The rooms of the templates. They are meant to take about three quarters of a core with 0.3.0, on one node or three.
declare -A game_rooms=(
    [realtime]=40 [arena]=3 [physics]=8
    [realtime-backups]=30 [arena-backups]=2 [physics-backups]=5 [physics-ten]=10
    [realtime-bot]=8 [arena-bot]=1 [physics-bot]=2
)
declare -A game_seats=([realtime]=8 [arena]=34 [physics]=8)

# A full garbage collection stops all players for up to 60 ms, which would count as latency, and as jitter for which a node delays inputs.
short_pauses=(--max-semi-space-size=4 --initial-old-space-size=1024 --single-threaded-gc --no-memory-reducer)

takes_part() { [[ " ${contenders[*]} " == *" $1 "* ]]; }
has_backups() { [[ $1 == *-backups || $1 == physics-ten ]]; }
is_template() { [[ " ${templates[*]} " == *" ${1%%-*} "* ]]; }

# plays_game WHO SCENARIO. The other build plays the games of tests/guests only where --only names them.
plays_game() {
    case $1.$2 in
        script.* | rust.rooms | rust.zone | rust.bytes | rust.rows-*) ;;
        before.*) is_template "$2" || [[ -n $only && $2 != bytes ]] ;;
        rust.* | *-backups | *-ten | *-bot) return 1 ;;
    esac
}

# make_template WHO TEMPLATE [EDIT]: leaves its component in `module`. Each build makes its own project, once. The command EDIT gets its folder.
make_template() {
    local dir=$scratch/games/$1 program
    module=$dir/$2.wasm
    [[ ! -f $module ]] || return 0
    mkdir -p "$dir"
    program=$(realpath "$(binary_of "$1")")
    (cd "$dir" && "$program" new "$2" --template "$2" --lang ts) &>"$scratch/new.log" || die "$(<"$scratch/new.log")"
    [[ ! -f $dir/$2/package-lock.json ]] ||
        (cd "$dir/$2" && npm ci --prefer-offline --ignore-scripts --no-audit --no-fund --loglevel error >/dev/null)
    "${3:-true}" "$dir/$2"
    build_script "$1" "$dir/$2/match.ts" "$module"
}

# start_nodes WHO SCENARIO: with the scenario's module.
start_nodes() {
    local module shared_code
    # `arena` and `physics` have the gate `replay`, but Colyseus records nothing.
    local -x ROOKERY_MATCHES__RECORD=failed
    case $1.$2 in
        rust.rooms) module=tests/guests/wanderers/wanderers.wasm ;;
        rust.*) module=tests/guests/swarm/swarm.wasm ;;
        *.rooms) module=tests/guests/wanderers/match.ts ;;
        *.paced) module=tests/guests/wanderers/paced.ts ;;
        *.paced-backups) module=tests/guests/wanderers/paced-replicated.ts ;;
        *.zone | *.bytes | *.rows-* | *.sparse) module=tests/guests/swarm/match.ts ;;
        *) make_template "$1" "${2%%-*}" ;;
    esac
    shared_code=$peers_dir/compiled/$1
    # A single node comes before a cluster too. It compiles the module, so that none of the three does while they are measured.
    start_node "$(binary_of "$1")" 60s
    "$(binary_of "$1")" module publish "$module" --ops "$ops" &>"$scratch/publish.log" || die "$module: $(<"$scratch/publish.log")"
    has_backups "$2" || return 0
    stop_server
    ROOKERY_CLUSTER__REBALANCE=false ROOKERY_CLUSTER__DIRECT=true start_cluster "$(binary_of "$1")" "$module"
}

# start_game WHO SCENARIO: leaves in `nodes` the players' options for all processes of the server.
start_game() {
    local index
    options=()
    if [[ $1 == colyseus* ]]; then start_peer "$1" colyseus.js node; else start_nodes "$1" "$2"; fi
    nodes=(--url "$url" --pid "$server" "${companions[@]/#/--pid=}" "${all_ops[@]/#/--ops=}")
    for index in "${!options[@]}"; do [[ ${options[index]} != --url ]] || nodes+=(--url "${options[index + 1]}"); done
}

# run_players WHO SCENARIO: prints the line of figures.
run_players() {
    local protocol=rookery game=${2%-backups} count=${rooms:-${game_rooms[$2]:-}} seats=${game_seats[${2%%-*}]:-} measured=$seconds
    [[ $1 != colyseus* ]] || protocol=colyseus
    case $2 in
        *-bot)
            run_bots "$1" "${2%-bot}" $((count * seats))
            return
            ;;
        # Its limit is a 99th percentile, so it has to meet rare stalls.
        physics-ten) game=physics seats=4 measured=$((5 * seconds)) ;;
    esac
    taskset -c "$client_cores" "$nodejs" "${short_pauses[@]}" "$peers_dir/node/players.js" $protocol "$game" "${nodes[@]}" \
        ${count:+--rooms "$count"} ${seats:+--seats "$seats"} --warmup "$warmup" --seconds "$measured"
}

# run_bots WHO TEMPLATE PLAYERS: the template's own bot, on that build's client. bots.ts judges the run, which need not hold.
run_bots() {
    {
        taskset -c "$client_cores" "$(binary_of "$1")" load game --bot "$scratch/games/$1/$2/client/bot.ts" --players "$3" --processes 1 \
            --nodejs "$nodejs" --ops "$ops" --warmup $((warmup + 12)) --seconds $((3 * seconds)) --late 1m --slow 1m --json || true
    } | "$nodejs" --no-warnings scripts/peers/game/bots.ts
}

# play_game WHO SCENARIO: keeps the line of figures as WHO.SCENARIO.ROUND.
play_game() {
    local line busy own began nodes
    start_game "$1" "$2"
    busy=$(busy_ticks) own=$(server_ticks) began=$(date +%s%3N)
    line=$(run_players "$1" "$2" 2>"$scratch/load.err") || {
        # Three nodes of the other build may break down on one core. That leaves its column empty, and the other figures valid.
        { [[ $1 == before ]] && has_backups "$2"; } || complaints=$((complaints + 1))
        say "  $2 on $1 FAILED: $(head -n 30 "$scratch/load.err")"
        tail -n 5 "$scratch/server.err" >&2
    }
    note_others "${busy:-0}" "$own" "$began"
    stop_server
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "  $SECONDS s: $1 $2 $line"
    printf '%s\n' "$line" >"$scratch/$1.$2.$round"
}

# Sets `contenders`, `ours`, `runtimes` and `names` from --with and --only.
choose_games() {
    local who name all="${main_games[*]} ${further_games[*]}"
    IFS=, read -ra contenders <<<"${with:-rust,script,colyseus,colyseus-bun}"
    for who in "${contenders[@]}"; do
        case $who in
            rust | script) ours+=("$who") ;;
            colyseus) ;;
            colyseus-bun) runtimes+=(bun) ;;
            *) die "there is no server $who, only rust, script, colyseus and colyseus-bun" ;;
        esac
    done
    mapfile -t names < <(chosen "${main_games[@]}" "${further_games[@]}" | sed 's/^rows$/rows-1000\nrows-10000/')
    for name in "${names[@]}"; do
        [[ " $all " == *" $name "* ]] || die "there is no scenario $name, only $all"
        takes_part script || { takes_part rust && takes_part colyseus && plays_game rust "$name"; } || die "$name needs script in --with"
        [[ $name != bytes ]] || takes_part colyseus || die "bytes needs colyseus in --with"
    done
}

bench_game() {
    local runtimes=(node) ours=() names name who nodejs=$peers_dir/node/node_modules/$peer_node/bin/node
    : "${rounds:=3}" "${seconds:=3}" "${warmup:=3}" "${write:=yes}"
    heading+=([script]=script [colyseus]=Colyseus)
    [[ -z $against ]] || heading[before]="the build $("$against" --version | cut -d' ' -f2)"
    choose_games
    install_peers "${runtimes[@]}"
    "$nodejs" --no-warnings scripts/peers/game/bundle.ts "$peers_dir/node"
    for ((round = 1; round <= rounds; round++)); do
        say "round $round of $rounds"
        weigh_machine
        for name in "${names[@]}"; do
            # The bytes are the same in every round.
            ((round == 1)) || [[ " ${main_games[*]} " == *" $name "* || (-n $only && $name != bytes) ]] || continue
            for who in $(in_turn "$round" "${contenders[@]}" ${against:+before}); do
                if plays_game "$who" "$name"; then play_game "$who" "$name"; fi
            done
        done
    done
    game_tables >"$scratch/table"
    publish game < <(cat -s "$scratch/table")
    [[ -n $only$with ]] || publish game README.md < <(game_headline)
}
