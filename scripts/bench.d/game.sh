# shellcheck shell=bash disable=SC2034,SC2154
# Games with synced state in Rust, as scripts and on Colyseus. The games are tests/guests/{wanderers,swarm}; Colyseus' rooms and the players
# are in scripts/peers/game, and players.ts there has the scenarios.

# start_game WHO SCENARIO: leaves the URLs and processes of all nodes in `urls` and `pids`, with commas.
start_game() {
    local guest=swarm file=match.ts index
    [[ $2 != rooms && $2 != many && $2 != paced ]] || guest=wanderers
    [[ $2 != paced* ]] || file=paced.ts
    [[ $1 != rust* ]] || file=$guest.wasm
    options=() ops=''
    case $1.$2 in
        colyseus*) start_peer "$1" scripts/peers/game/colyseus.ts node ;;
        *.hop | *direct)
            local -x ROOKERY_CLUSTER__REBALANCE=false ROOKERY_CLUSTER__DIRECT=false
            [[ $2 == hop ]] || ROOKERY_CLUSTER__DIRECT=true
            if [[ $2 == paced* ]]; then file=paced-replicated.ts; else file=replicated.ts; fi
            start_cluster "$rookery" tests/guests/wanderers/$file
            ;;
        *)
            start_node "$rookery" 60s
            "$rookery" module publish "tests/guests/$guest/$file" --ops "$ops" >/dev/null || die "tests/guests/$guest/$file cannot be published"
            ;;
    esac
    urls=$url pids=$server
    for index in "${!options[@]}"; do
        case ${options[index]} in
            --url) urls+=,${options[index + 1]} ;;
            --server-pid) pids+=,${options[index + 1]} ;;
        esac
    done
}

# play_game WHO SCENARIO: keeps the line of figures as WHO.SCENARIO.ROUND.
play_game() {
    local line protocol=rookery busy own began urls pids
    [[ $1 != colyseus* ]] || protocol=colyseus
    start_game "$1" "$2"
    busy=$(busy_ticks) own=$(server_ticks) began=$(date +%s%3N)
    line=$(taskset -c "$client_cores" "$peers_dir/node/node_modules/$peer_node/bin/node" "$peers_dir/node/scripts/peers/game/players.ts" \
        $protocol "$2" "$urls" "$pids" "$warmup" "$seconds" "$ops" 2>"$scratch/load.err") || {
        # 200 rooms may be more than a core carries. That is a result, and the table says so.
        if [[ $2 == many ]]; then touch "$scratch/broke.$1"; else complaints=$((complaints + 1)); fi
        say "  $2 on $1 FAILED: $(head -n 30 "$scratch/load.err")"
        tail -n 5 "$scratch/server.err" >&2
    }
    note_others "${busy:-0}" "$own" "$began"
    stop_server
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "  $1 $2 $line"
    printf '%s\n' "$line" >"$scratch/$1.$2.$round"
}

takes_part() { [[ " ${contenders[*]} " == *" $1 "* ]]; }

# game_head TEXT
game_head() {
    local who line="| $1 |" rule='| --- |'
    for who in "${contenders[@]}"; do line+=" ${heading[$who]} |" rule+=' --- |'; done
    for who in "${ours[@]}"; do line+=" ${heading[$who]} × Colyseus |" rule+=' --- |'; done
    printf '%s limit | held |\n%s --- | --- |\n' "$line" "$rule"
}
# game_row TEXT SCENARIO FIGURE UNIT [RUST_LIMIT SCRIPT_LIMIT]: the limits are multiples of the figure of Colyseus on Node.js.
game_row() {
    local line="| $1 |" who wanted='—' held='—'
    local -A limit=([rust]=${5:-} [script]=${6:-})
    played "$2" || return 0
    for who in "${contenders[@]}"; do line+=" $(figures "$who" "$2" "$3" | spread | show "$4") |"; done
    if (($# > 4)); then wanted="at most ${limit[${ours[0]}]} ×" held=yes; fi
    [[ ${5:-} == "${6:-}" || ${#ours[@]} == 1 ]] || wanted+=", script $6 ×"
    for who in "${ours[@]}"; do
        line+=" $(ratios "$who" "$2" colyseus "$2" "$3" | spread | show '') |"
        [[ -z ${limit[$who]} ]] || holds "$(ratios "$who" "$2" colyseus "$2" "$3" | median)" "${limit[$who]}" most || held='**no**'
    done
    [[ $held != '**no**' ]] || failed=$((failed + 1))
    echo "$line $wanted | $held |"
}

# game_table TEXT SCENARIO RUST_LIMIT SCRIPT_LIMIT
game_table() {
    played "$2" || return 0
    game_head "$1"
    game_row 'CPU a tick of a room' "$2" tick_us µs "$3" "$4"
    game_row 'bytes a tick and player' "$2" bytes ''
    game_row 'from an input to its frame, p50' "$2" input_p50_ms ms
    game_row 'from an input to its frame, p99' "$2" input_p99_ms ms
    game_row 'lateness of a frame, p99' "$2" late_p99_ms ms
    echo
}

# The reference game with an input for every step. The limits are multiples of Colyseus on Node.js: of its CPU time, and of both latencies.
game_paced() {
    local text who name limit wanted held figure line
    played paced || return 0
    echo '| the reference game, an input for every step | CPU a tick of a room | × Colyseus | × Colyseus on Bun |' \
        'from an input to its frame, p50 | p99 | bytes a tick and player | limit | held |'
    echo '| --- | --- | --- | --- | --- | --- | --- | --- | --- |'
    while IFS='|' read -r text who name limit; do
        if ! takes_part "$who" || ! played "$name"; then continue; fi
        wanted='—' held='—'
        if [[ -n $limit ]]; then
            wanted="at most $limit × Colyseus, and no later" held=yes
            holds "$(ratios "$who" "$name" colyseus paced tick_us | median)" "$limit" most || held='**no**'
            for figure in input_p50_ms input_p99_ms; do
                holds "$(ratios "$who" "$name" colyseus paced $figure | median)" 1 most || held='**no**'
            done
            [[ $held == yes ]] || failed=$((failed + 1))
        fi
        line="| $text | $(figures "$who" "$name" tick_us | spread | show µs) |"
        line+=" $(ratios "$who" "$name" colyseus paced tick_us | spread | show '') |"
        line+=" $(ratios "$who" "$name" colyseus-bun paced tick_us | spread | show '') |"
        for figure in input_p50_ms input_p99_ms; do line+=" $(figures "$who" "$name" $figure | spread | show ms) |"; done
        echo "$line $(figures "$who" "$name" bytes | median | show '') | $wanted | $held |"
    done <<'END'
the script on one node|script|paced|0.7
the script on three nodes, with backups|script|paced-direct|1.2
Colyseus|colyseus|paced|
Colyseus on Bun|colyseus-bun|paced|
END
    echo
}

# The unpaced script on three nodes, beside one process of Colyseus with the same rooms.
game_cluster() {
    local name text line
    played hop || played direct || return 0
    echo '| the unpaced script on three nodes, with backups | CPU a tick of a room | × Colyseus | × Colyseus on Bun | players on the owner |' \
        'from an input to its frame, p99 | the core |'
    echo '| --- | --- | --- | --- | --- | --- | --- |'
    for name in hop direct; do
        played $name || continue
        text="sockets stay (\`cluster.direct = false\`)"
        [[ $name == hop ]] || text='sockets move to the owner'
        line="| $text | $(figures script $name tick_us | spread | show µs) |"
        line+=" $(ratios script $name colyseus rooms tick_us | spread | show '') |"
        line+=" $(ratios script $name colyseus-bun rooms tick_us | spread | show '') |"
        line+=" $(figures script $name at_owner_percent | median | show %) | $(figures script $name input_p99_ms | median | show ms) |"
        echo "$line $(figures script $name server_cpu_percent | median | show %) |"
    done
    echo
}

# A server keeps up if its players get 19.5 of the 20 frames a second.
game_many() {
    local who keeps line
    played many || return 0
    echo "| CPU a tick of a room | 20 rooms | 200 rooms | 200 × 20 | frames a player | the server's core | the players' core | keeps up |"
    echo '| --- | --- | --- | --- | --- | --- | --- | --- |'
    for who in "${contenders[@]}"; do
        keeps=yes
        if [[ -f $scratch/broke.$who ]]; then
            keeps='**no**: a run broke down'
        elif ! holds "$(figures "$who" many frames_per_s | median)" 19.5 least; then
            keeps="**no**: its core is full"
            holds "$(figures "$who" many server_cpu_percent | median)" 90 least || keeps='unknown: its core is not full, but frames are missing'
        fi
        line="| ${heading[$who]} | $(figures "$who" rooms tick_us | spread | show µs) | $(figures "$who" many tick_us | spread | show µs) |"
        line+=" $(ratios "$who" many "$who" rooms tick_us | spread | show '') | $(figures "$who" many frames_per_s | median | show /s) |"
        line+=" $(figures "$who" many server_cpu_percent | median | show %) | $(figures "$who" many client_cpu_percent | median | show %) |"
        echo "$line $keeps |"
    done
    echo
}

game_bytes() {
    played bytes || return 0
    game_head 'bytes a tick and player'
    game_row '60 entities, all move' bytes all_60 '' 0.3 0.3
    game_row '60 entities, six move' bytes tenth_60 '' 0.5 0.5
    game_row '1,000 entities, all move' bytes all_1000 '' 0.3 0.3
    game_row '1,000 entities, a hundred move' bytes tenth_1000 '' 0.5 0.5
    game_row 'zone of 500, each sees about 50' bytes zone_500 '' 0.3 0.3
    echo
}

# A cost that grew with the square of the rows would be ten times as high for a row. Twice leaves room for the processor's caches.
game_growth() {
    local who wanted held limit=2
    played rows-1000 || return 0
    echo '| CPU a tick, all rows move | 1,000 rows | 10,000 rows | a row of 10,000 × a row of 1,000 | limit | held |'
    echo '| --- | --- | --- | --- | --- | --- |'
    for who in "${contenders[@]}"; do
        wanted="at most $limit ×" held=yes
        if [[ $who == colyseus* ]]; then
            wanted='—' held='—'
        elif ! holds "$(ratios "$who" rows-10000 "$who" rows-1000 row_ns | median)" $limit most; then
            held='**no**' failed=$((failed + 1))
        fi
        echo "| ${heading[$who]} | $(figures "$who" rows-1000 tick_us | spread | show µs) |" \
            "$(figures "$who" rows-10000 tick_us | spread | show µs) |" \
            "$(ratios "$who" rows-10000 "$who" rows-1000 row_ns | spread | show '') | $wanted | $held |"
    done
}

game_loads() {
    local name text
    played rooms || played zone || return 0
    head_beside 'further medians'
    for name in rooms zone; do
        if [[ $name == rooms ]]; then text='reference game'; else text=zone; fi
        beside "$text: frames a player" $name frames_per_s /s
        beside "$text: the server's core" $name server_cpu_percent %
        beside "$text: the players' core" $name client_cpu_percent %
        beside "$text: memory of the server" $name server_rss_mib MiB
    done
}

# The README's table of medians.
game_headline() {
    local text name figure unit who line
    echo '| the same TypeScript game, 20 ticks a second | Rookery | Colyseus on Node.js | Colyseus on Bun |'
    echo '| --- | --- | --- | --- |'
    while IFS='|' read -r text name figure unit; do
        line="| $text |"
        for who in script colyseus colyseus-bun; do line+=" $(figures $who "$name" "$figure" | median | show "$unit") |"; done
        echo "$line"
    done <<'END'
a room of 10 players and 50 bodies: CPU a tick|paced|tick_us|µs
bytes a tick and player|paced|bytes|
from an input to the frame that shows it, p99|paced|input_p99_ms|ms
a zone of 500 players: CPU a tick|zone|tick_us|µs
END
}

# install_game RUNTIME...: the players, Colyseus' rooms, and what they run on.
install_game() {
    install_peers "$@"
    cp --parents scripts/peers/game/*.ts tests/guests/{wanderers,swarm}/rules.ts "$peers_dir/node/"
}

# The reference game on each build of --builds: `rooms`, which every build can play, or the one scenario of --only. Each compiles the script itself.
game_builds() {
    local index logic line name=${only:-rooms} logics=(script)
    case $name in
        rooms) logics=(rust script) ;;
        paced | paced-direct | hop | direct) ;;
        *) die "--builds plays one of rooms, paced, paced-direct, hop and direct" ;;
    esac
    : "${rounds:=6}" "${seconds:=4}" "${warmup:=3}"
    install_game node
    local -x XDG_CACHE_HOME=$scratch
    for ((round = 1; round <= rounds; round++)); do
        say "round $round of $rounds"
        for logic in "${logics[@]}"; do
            for index in $(in_turn "$round" "${!builds[@]}"); do rookery=${builds[index]} play_game "$logic-$index" "$name"; done
        done
    done
    echo '| the reference game: CPU a tick of a room | Rust | × the first | script | × the first | its input to frame, p50 |'
    echo '| --- | --- | --- | --- | --- | --- |'
    for index in "${!builds[@]}"; do
        line="| ${builds[index]} |"
        for logic in rust script; do
            line+=" $(figures "$logic-$index" "$name" tick_us | spread | show µs) |"
            line+=" $(ratios "$logic-$index" "$name" "$logic-0" "$name" tick_us | spread | show '') |"
        done
        echo "$line $(figures "script-$index" "$name" input_p50_ms | spread | show ms) |"
    done
    machine
}

bench_game() {
    if ((${#builds[@]})); then
        game_builds
        return
    fi
    local runtimes=(node) ours=() names name who size
    IFS=, read -ra contenders <<<"${with:-rust,script,colyseus,colyseus-bun}"
    heading+=([script]=script [colyseus]=Colyseus)
    : "${rounds:=6}" "${seconds:=4}" "${warmup:=4}" "${write:=yes}"
    for who in "${contenders[@]}"; do
        case $who in
            rust | script) ours+=("$who") ;;
            colyseus) ;;
            colyseus-bun) runtimes+=(bun) ;;
            *) die "there is no server $who, only rust, script, colyseus and colyseus-bun" ;;
        esac
    done
    if ! takes_part colyseus || ((${#ours[@]} == 0)); then die "--with needs colyseus, and rust or script"; fi
    mapfile -t names < <(chosen paced paced-direct rooms hop direct many zone bytes rows)
    for name in "${names[@]}"; do
        case $name in
            rooms | zone | bytes | rows) ;;
            paced | paced-direct)
                [[ " ${names[*]} " == *" paced "* ]] || die "$name is compared with paced: add that to --only"
                takes_part script || die "$name is played by the script: add that to --with"
                ;;
            hop | direct | many)
                [[ " ${names[*]} " == *" rooms "* ]] || die "$name is compared with rooms: add that to --only"
                [[ $name == many ]] || takes_part script || die "$name is played by the script: add that to --with"
                ;;
            *) die "there is no scenario $name, only paced, paced-direct, rooms, hop, direct, many, zone, bytes and rows" ;;
        esac
    done
    install_game "${runtimes[@]}"
    local -x XDG_CACHE_HOME=$scratch
    for ((round = 1; round <= rounds; round++)); do
        say "round $round of $rounds"
        weigh_machine
        for name in "${names[@]}"; do
            for who in $(in_turn "$round" "${contenders[@]}"); do
                case $name in
                    # The bytes are the same in every round, and the limit of growth is wide.
                    bytes) ((round > 1)) || play_game "$who" bytes ;;
                    many) ((round % 3 != 1)) || play_game "$who" many ;;
                    paced) [[ $who == rust ]] || play_game "$who" paced ;;
                    hop | direct | paced-direct) [[ $who != script ]] || play_game "$who" "$name" ;;
                    rows) ((round % 3 != 1)) || for size in 1000 10000; do play_game "$who" rows-$size; done ;;
                    *) play_game "$who" "$name" ;;
                esac
            done
        done
    done
    {
        game_paced
        game_table 'the reference game, unpaced' rooms 1 1
        game_cluster
        game_many
        game_table 'the zone of 500' zone 0.4 0.6
        game_bytes
        game_growth
        game_loads
        peers_used='/node/node_modules/|/node_modules/bun/' peer_versions
        machine
    } >"$scratch/table"
    publish game < <(cat -s "$scratch/table")
    if played paced && played zone && takes_part script && takes_part colyseus-bun; then publish game README.md < <(game_headline) >/dev/null; fi
}
