# shellcheck shell=bash disable=SC2034,SC2154
# The costs and the plan of docs/reference/capacity.md: three nodes on the server's core, a private PostgreSQL, and scripts/peers/capacity.ts on the
# other core. The scenario `search` checks what `rookery load game` finds.

# The process that holds PostgreSQL, and the one that takes webhooks; the cgroup of the search's node.
database='' receiver='' cgroup=''

stop_capacity() {
    stop_server
    [[ -z $database ]] || { kill "$database" && wait "$database"; } 2>/dev/null || true
    database=
}

# await_file FILE: prints it, once it has a line.
await_file() {
    local tries
    for ((tries = 0; tries < 600; tries++)); do
        [[ ! -s $1 ]] || { cat "$1"; return; }
        sleep 0.1
    done
    die "$1 was not written"
}

# start_capacity MODULE_FILE...: a new database and three nodes with these modules. Leaves in `cluster` what capacity.ts has to know.
start_capacity() {
    local number file urls='' listeners='' pids='' postmaster
    local -x ROOKERY_CLUSTER__SECRET='the secret of a cluster on loopback' ROOKERY_CLUSTER__SEEDS='' ROOKERY_STORE__URL=''
    local -x ROOKERY_ENDPOINTS__STUDIO__URL=$webhooks ROOKERY_ENDPOINTS__STUDIO__PRIVATE=true ROOKERY_MATCHES__RECORD=failed
    stop_capacity
    rm -f "$scratch/database"
    # shellcheck disable=SC2016
    scripts/with-postgres sh -c 'echo "$ROOKERY_TEST_POSTGRES" >"$0"; exec sleep 1d' "$scratch/database" &
    database=$!
    ROOKERY_STORE__URL=$(await_file "$scratch/database")
    postmaster=$(pgrep -P "$database" -x postgres)
    for number in 1 2 3; do
        [[ -z $server ]] || companions+=("$server")
        rm -f "$scratch/server.out"
        start_node "$rookery" 4s "bench-$number"
        ROOKERY_CLUSTER__SEEDS=$peer urls+=,\"$url\" listeners+=,\"$ops\" pids+=,$server
    done
    for file in "$@"; do "$rookery" module publish "$file" --ops "$ops" >/dev/null 2>&1 || die "$file cannot be published"; done
    cluster="{\"urls\":[${urls#,}],\"ops\":[${listeners#,}],\"pids\":[${pids#,}],\"modules\":$#,\"database\":$postmaster}"
}

# cost SCENARIO KIND ARGUMENT...
cost() {
    say "round $round of $rounds: $1"
    taskset -c "$client_cores" "$nodejs" --no-warnings scripts/peers/capacity.ts "$2" "$cluster" "$seconds" "${@:3}" \
        >"$scratch/rookery.$1.$round" || complaints=$((complaints + 1))
}

# cost_of_players SCENARIO PLAYERS BOT: a round of cards takes about a minute, so players are measured for longer.
cost_of_players() {
    local players=$2 bounds=()
    [[ -z $short ]] || players=$((players / 10)) bounds=(--late 1h --slow 1h)
    cost "$1" players "$rookery" "$players" --bot "$3" --nodejs "$nodejs" --seconds $((6 * seconds)) --warmup "$warmup" "${bounds[@]}"
}

costs_table() {
    local name text figure
    printf '| three nodes on PostgreSQL | CPU of the nodes | CPU of PostgreSQL | sent to the player |\n'
    printf '| --- | --- | --- | --- |\n'
    while IFS=: read -r name text; do
        played "$name" || continue
        printf '| %s |' "$text"
        for figure in nodes_us:µs database_us:µs bytes_down:bytes; do
            printf ' %s |' "$(figures rookery "$name" "${figure%:*}" | spread | show "${figure#*:}")"
        done
        echo
    done <<'END'
lobby:a player in no match, each second
cards:a player of `cards`, each second
arena:a player of `arena`, each second
match:a match of `cards`, from its creation to its record
guest:a sign-in of a new guest
returning:a sign-in with a refresh token
password:a sign-in with a password
commit:a call of a function that commits
END
}

# The arithmetic of the page's plan, from the medians. Its assumptions are listed on the page.
plan_table() {
    local name figure
    for name in lobby cards arena match guest returning password commit; do
        for figure in nodes_us database_us bytes_down; do echo "$name $figure $(figures rookery $name $figure | median)"; done
    done | awk '
        { cost[$1, $2] = $3 }
        function short(value) { return sprintf(value >= 10 ? "%.0f" : value >= 1 ? "%.1f" : "%.2f", value) }
        function players(game, figure) { return 30000 * cost["lobby", figure] + 70000 * cost[game, figure] }
        function part(what, game, figure) {
            if (what == "players") return players(game, figure) / 1e6
            if (what == "matches") return 70000 / seats[game] / 300 * cost["match", figure] / 1e6
            if (what == "commits") return 100000 / 60 * cost["commit", figure] / 1e6
            if (what == "sign-ins")
                return 100000 / 1200 * (0.8 * cost["returning", figure] + 0.1 * cost["guest", figure] + 0.1 * cost["password", figure]) / 1e6
            return part("players", game, figure) + part("matches", game, figure) + part("sign-ins", game, figure) + part("commits", game, figure)
        }
        function both(what, game) { return short(part(what, game, "nodes_us")) " | " short(part(what, game, "database_us")) }
        function sized(text, cards, arena) { print "| " text " | " cards " | " arena " |" }
        function whole(value) { return int(value) + (value > int(value)) }
        END {
            seats["cards"] = 4; seats["arena"] = 34
            print "| busy processors | `cards`: nodes | PostgreSQL | `arena`: nodes | PostgreSQL |\n| --- | --- | --- | --- | --- |"
            split("players matches sign-ins commits together", parts)
            for (i = 1; i <= 5; i++) sized(parts[i], both(parts[i], "cards"), both(parts[i], "arena"))
            print "\n| what to provide | `cards` | `arena` |\n| --- | --- | --- |"
            sized("processors of each of 11 nodes", whole(part("", "cards", "nodes_us") / 10 / 0.6), whole(part("", "arena", "nodes_us") / 10 / 0.6))
            sized("processors of PostgreSQL", whole(part("", "cards", "database_us") / 0.6), whole(part("", "arena", "database_us") / 0.6))
            sized("traffic to all players", short(players("cards", "bytes_down") * 8 / 1e6) " Mbit/s",
                short(players("arena", "bytes_down") * 8 / 1e6) " Mbit/s")
        }'
}

# limit_node PERCENT: the node that is up may use this part of one core, in periods short enough not to delay a tick by themselves.
limit_node() {
    local root=/sys/fs/cgroup
    [[ -e $root/cgroup.controllers ]] || root+=/cpu
    mkdir -p "$root/rookery-bench-$$" || die "the search needs a cgroup for the node: run it as root"
    cgroup=$root/rookery-bench-$$
    if [[ -e $cgroup/cpu.max ]]; then
        echo "$(($1 * 100)) 10000" >"$cgroup/cpu.max"
    else
        echo 10000 >"$cgroup/cpu.cfs_period_us"
        echo $(($1 * 100)) >"$cgroup/cpu.cfs_quota_us"
    fi
    echo "$server" >"$cgroup/cgroup.procs"
}

# on_new_node PERCENT ARGUMENT...: leaves the report of `rookery load game` for `arena` in `line`, and fails as that does.
on_new_node() {
    stop_server
    start_node "$rookery" 5s
    "$rookery" module publish "$scratch/arena/match.ts" --ops "$ops" >/dev/null 2>&1 || die "arena cannot be published"
    [[ -n $short ]] || limit_node "$1"
    line=$(taskset -c "$client_cores" "$rookery" load game --bot "$scratch/arena/client/bot.ts" --ops "$ops" --nodejs "$nodejs" --json \
        --seconds $((3 * seconds)) --warmup "$warmup" ${short:+--late 1h --slow 1h} "${@:2}")
}
# The first text of this name in the report.
reported() { grep -o "\"$1\":\"\?[a-z0-9_]*" <<<"$line" | sed -n '1s/.*[:"]//p'; }

# A steady run must hold what a search has found, and must fail with half as many again. A fifth more is only shown: so near the limit,
# the drift of the machine's speed decides. A bot of `arena` costs about twice what the node spends on it, so the node gets a part of its
# core. With all of it, the generator would run out first.
check_search() {
    local percent players verdict ran_out steady tenths
    printf '| part of a core | verdict | players | ran out | a steady run of them | of a fifth more | of a half more |\n'
    printf '| --- | --- | --- | --- | --- | --- | --- |\n'
    for percent in 15 20; do
        on_new_node $percent ${short:+--first 2 --most 4} || die "no number of players holds: $line"
        players=$(reported players) verdict=$(reported verdict) ran_out=$(reported ran_out)
        [[ -n $short || $verdict == capacity ]] || failed=$((failed + 1))
        on_new_node $percent --players "$players" || failed=$((failed + 1))
        steady=$(reported verdict)
        for tenths in 12 15; do
            on_new_node $percent --players $(((players * tenths + 9) / 10)) || true
            steady+=" | $(reported verdict)"
        done
        [[ -n $short || $(reported verdict) == fails ]] || failed=$((failed + 1))
        echo "| $percent % | $verdict | $players | $ran_out | $steady |"
    done
}

bench_capacity() {
    local name kind round nodejs=$peers_dir/node/node_modules/$peer_node/bin/node webhooks cluster line
    : "${rounds:=3}" "${seconds:=10}" "${warmup:=5}" "${write:=yes}"
    [[ -z $only || $write != yes ]] || die "the plan needs all costs: leave out --only or --write"
    install_peers node
    trap 'stop_capacity; [[ -z $receiver ]] || kill "$receiver"; [[ -z $cgroup ]] || rmdir "$cgroup"; rm -rf "$scratch"' EXIT
    for name in cards arena; do "$rookery" new "$scratch/$name" --template $name >/dev/null; done
    [[ $only != search ]] || { check_search; return; }
    echo 'export function play() {}' >"$scratch/idle.ts"
    "$nodejs" --no-warnings scripts/peers/capacity.ts receiver >"$scratch/receiver" &
    receiver=$!
    webhooks=$(await_file "$scratch/receiver")
    for ((round = 1; round <= rounds; round++)); do
        for name in $(chosen requests lobby cards arena); do
            case $name in
                requests)
                    start_capacity "$scratch/cards/match.ts" tests/guests/bank/match.ts
                    for kind in guest returning password commit match; do cost $kind $kind; done
                    ;;
                lobby) start_capacity examples/echo/echo.wasm; cost_of_players lobby 3000 "$scratch/idle.ts" ;;
                cards) start_capacity "$scratch/cards/match.ts"; cost_of_players cards 1000 "$scratch/cards/client/bot.ts" ;;
                arena) start_capacity "$scratch/arena/match.ts"; cost_of_players arena 34 "$scratch/arena/client/bot.ts" ;;
                *) die "capacity has the scenarios requests, lobby, cards and arena, or search alone" ;;
            esac
        done
    done
    stop_capacity
    {
        costs_table
        echo
        machine | grep '^Machine'
        echo "Run: $(date -u +%F), with the profile \`$profile\`; rounds: $rounds, of $seconds s for requests and $((6 * seconds)) s for players."
    } >"$scratch/table"
    publish costs docs/reference/capacity.md <"$scratch/table"
    [[ -n $only ]] || { echo; plan_table | publish plan docs/reference/capacity.md; }
}
