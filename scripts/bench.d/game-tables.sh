# shellcheck shell=bash disable=SC2034,SC2154
# The tables and limits of `scripts/bench game`. docs/site/src/charts.mjs reads some of them by their headings.

# script_head TEXT SCENARIO: the head for `row`s that judge the script beside the others who have played. The caller's `contenders` and
# `columns` are local.
script_head() {
    local who
    contenders=()
    for who in script before colyseus colyseus-bun; do [[ ! -f $scratch/$who.$2.1 ]] || contenders+=("$who"); done
    columns=("${contenders[@]}")
    head_of_rows "$1"
}

# template_table TEXT SCENARIO [CPU_LIMIT...]
template_table() {
    local contenders columns name=$2 p99=() ticks=() deeds=kicks
    played "$name" || return 0
    case $name in
        realtime*) deeds=laps ;;
        arena*) deeds=hits ;;
        physics-ten) p99=(most:60) ticks=(least:59) ;;
    esac
    script_head "$1: $(figures script "$name" players | median) players in $(figures script "$name" rooms | median) rooms" "$name"
    row 'CPU a player and second' "$name" player_ms ms "${@:3}"
    row 'bytes down, a player and second' "$name" down_per_s ''
    row 'bytes up, a player and second' "$name" up_per_s ''
    [[ $name != *-* ]] || row 'backup traffic of a room' "$name" backup_kb_per_s kB/s
    row 'from an input to its frame, p50' "$name" input_p50_ms ms
    row 'from an input to its frame, p99' "$name" input_p99_ms ms "${p99[@]}"
    row 'ticks that reach the worst-served player' "$name" least_frames_per_s /s "${ticks[@]}"
    row "$deeds a player and minute" "$name" deeds_per_minute ''
    row "the server's core" "$name" server_cpu_percent %
    row "the players' core" "$name" client_cpu_percent %
    echo
}

game_templates() {
    local name
    local -A of_bun=([realtime]=1 [arena]=1 [physics]=1.5)
    for name in "${templates[@]}"; do
        template_table "\`$name\` on one node" "$name" before:cost "colyseus-bun:${of_bun[$name]}"
        template_table "\`$name\` on three nodes, with backups" "$name-backups"
    done
    template_table "small rooms of \`physics\`, with backups" physics-ten
}

game_bots() {
    local contenders=() columns name
    for name in "${templates[@]}"; do
        played "$name-bot" || continue
        ((${#contenders[@]})) || script_head "the templates' own bots, each in a second" "$name-bot"
        row "\`$name\`: CPU" "$name-bot" bot_ms ms before:cost
        row "\`$name\`: bytes up" "$name-bot" up_per_s '' before:1.1
    done
    echo
}

# The script's CPU time in the games of tests/guests, beside the faster Colyseus and the other build. Where a later table
# has the figures, this one has only their ratios.
game_costs() {
    local contenders=() columns text name limit unit
    while IFS='|' read -r text name limit; do
        [[ -f $scratch/script.$name.1 ]] || continue
        [[ -n $limit || -n $only ]] || continue
        ((${#contenders[@]})) || script_head 'CPU a tick of a room' "$name"
        unit=µs
        if [[ $name == paced || $name == rooms ]] && [[ -z $against ]] && takes_part colyseus; then unit=ratios; fi
        row "$text" "$name" tick_us "$unit" ${limit:+"$limit"} before:cost
    done <<'END'
the reference game|paced|colyseus-bun:0.85
the reference game, unpaced|rooms|colyseus-bun:1
10,000 rows of which ten change|sparse|colyseus:1
10,000 rows that all change|rows-10000|
the zone of 500|zone|
the reference game with backups|paced-backups|
END
    echo
}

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
the script on three nodes, with backups|script|paced-backups|1.2
Colyseus|colyseus|paced|
Colyseus on Bun|colyseus-bun|paced|
END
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
    played rows-1000 && played rows-10000 || return 0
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
    local text name who line
    echo '| CPU and bytes down for a player and second; input to frame, p99 | Rookery | Colyseus on Node.js | Colyseus on Bun |'
    echo '| --- | --- | --- | --- |'
    while IFS='|' read -r text name; do
        line="| $text |"
        for who in script colyseus colyseus-bun; do
            line+=" $(figures $who "$name" player_ms | median | show ms), $(figures $who "$name" down_per_s | median | show B);"
            line+=" $(figures $who "$name" input_p99_ms | median | show ms) |"
        done
        echo "$line"
    done <<'END'
`realtime`: 8 cars, 30 Hz|realtime
`arena`: 34 players and 30 bots, 30 Hz|arena
`physics`: 8 players on Rapier, 60 Hz|physics
10 players and 50 bodies, 20 Hz|paced
END
}

game_tables() {
    local judged=script
    game_templates
    game_bots
    game_costs
    if takes_part colyseus; then
        game_paced
        game_table 'the reference game, unpaced' rooms 1 1
        game_table 'the zone of 500' zone 0.4 0.6
        game_bytes
    fi
    game_growth
    game_loads
    peers_used='/node/node_modules/|/node_modules/bun/' peer_versions
    machine
}
