# shellcheck shell=bash disable=SC2034,SC2154
# Starts one server at a time, puts a scenario on it and keeps the generator's line of figures.

# 500 players fill the core of a slow machine, and two short rounds of latencies then differ by a factor of five. So --ci has fewer.
fanout_players=$((slack > 1 ? 200 : 500))

# What the generator plays, by the names that the rows and --only have.
declare -A scenario=(
    [echo]='echo --connections 1000'
    [echo-msgpack]='echo --connections 1000 --encoding msgpack'
    [echo-tls]='echo --connections 1000'
    [fanout]="fanout --connections $fanout_players --room-size 10 --rate 10"
    [crowd]='fanout --connections 500 --room-size 500 --rate 0.2'
    [players]='fanout --connections 2000 --room-size 10 --rate 10'
    [connections]='idle --connections 5000'
    [matches]='idle --matches 2000 --module ticker'
    [create]='create --workers 128'
)

# The server's cores, and the generator's.
server_cores=1 client_cores=0

# build CARGO_ARGUMENT...: builds these programs and sets `binaries` to their folder, unless --binaries has named one.
build() {
    [[ -z $binaries ]] || return 0
    cargo build --locked --quiet --profile "$profile" "$@"
    binaries=${CARGO_TARGET_DIR:-target}/$profile
    [[ $profile != dev ]] || binaries=${CARGO_TARGET_DIR:-target}/debug
}

prepare_servers() {
    local file tools=(machine) with_server=(-p rookery --bin rookery)
    case $mode in
        node) tools+=(baseline) ;;
        hostile | restart) tools+=("$mode") ;;
        scripts) tools+=(runtime) ;;
    esac
    if [[ -z $binaries ]]; then
        [[ $profile != dist ]] || { scripts/dist "${dist_options[@]}" || die "the server was not built"; with_server=(); }
        build "${with_server[@]}" -p rookery-tests "${tools[@]/#/--bin=}"
    fi
    rookery=$binaries/rookery baseline=$binaries/baseline
    # A run can do without the machine's costs.
    tools=("${tools[@]:1}")
    for file in "$rookery" "${tools[@]/#/$binaries/}" examples/echo/echo.wasm examples/ticker/ticker.wasm; do
        [[ -f $file ]] || die "$file is missing: build it first (scripts/build-modules makes the modules)"
    done
    scratch=$(mktemp -d)
    trap 'stop_server; rm -rf "$scratch"' EXIT
    trap 'say "bench: stopped"; exit 130' INT TERM
}

# The server's process, and those of the other nodes where it is a cluster; the operators' listeners of all.
server='' companions=() all_ops=()
stop_server() {
    [[ -n $server ]] || return 0
    { kill -KILL "$server" "${companions[@]}" && wait "$server" "${companions[@]}"; } 2>/dev/null || true
    server='' companions=() all_ops=()
    # The next one's ready line is to be its own.
    rm -f "$scratch/server.out"
}

# Waits for a line of the server's that begins with "$1 ready" and prints it.
ready_line() {
    local tries
    for ((tries = 0; tries < 200; tries++)); do
        if grep -s -m1 "^$1 ready " "$scratch/server.out"; then return; fi
        kill -0 "$server" 2>/dev/null || break
        sleep 0.1
    done
    tail -n 20 "$scratch/server.err" >&2
    die "$1 did not become ready"
}
# url_in LINE NAME: the address that a ready line has under this name.
url_in() {
    local rest=${1#* "$2"=}
    echo "http://${rest%% *}"
}

# The limits that protect a node from one client are raised: here one address is a thousand players.
# start_node BINARY HOW_LONG_AN_EMPTY_MATCH_STAYS [NAME]
start_node() {
    local line name=${3:-bench}
    rm -rf "$scratch/data/$name"
    # Nodes may share their compiled code.
    if [[ -n ${shared_code:-} ]]; then
        (umask 077 && mkdir -p "$scratch/data/$name" "$shared_code"/{engines,modules})
        ln -s "$shared_code"/{engines,modules} "$scratch/data/$name/"
    fi
    env ROOKERY_NODE__NAME="$name" ROOKERY_NODE__DATA_DIR="$scratch/data/$name" ROOKERY_LISTEN__CLIENT=127.0.0.1:0 \
        ROOKERY_LISTEN__PEER=127.0.0.1:0 ROOKERY_LISTEN__OPS=127.0.0.1:0 ROOKERY_LIMITS__INPUTS='1000000/s burst 1000000' \
        ROOKERY_LIMITS__CONTROL='1000000/s burst 1000000' ROOKERY_LIMITS__ACCOUNTS='1000000/s burst 1000000' \
        ROOKERY_LIMITS__CREATED_PER_PLAYER=1000000 ROOKERY_MATCHES__EMPTY_AFTER="$2" \
        taskset -c "$server_cores" "$1" node >"$scratch/server.out" 2>"$scratch/server.err" &
    server=$!
    line=$(ready_line rookery)
    url=$(url_in "$line" client)
    ops=$(url_in "$line" ops)
    all_ops+=("$ops")
    peer=$(url_in "$line" peer | cut -d/ -f3)
}
# publish_modules BINARY: those that the scenarios use, on the node that is up.
publish_modules() {
    local module
    for module in echo ticker; do
        "$1" module publish "examples/$module/$module.wasm" --ops "$ops" >/dev/null || {
            tail -n 20 "$scratch/server.err" >&2
            die "module $module cannot be published"
        }
    done
}

# compare WHO...: sets the contenders, among which `rookery` is the one judged. The build of --against joins them as `before`.
compare() {
    contenders=("$@")
    [[ -z $against || " $* " == *" before "* ]] || contenders+=(before)
    columns=("${contenders[@]}")
}

# binary_of WHO: a node's program.
binary_of() { if [[ $1 == before ]]; then echo "$against"; else echo "$rookery"; fi; }

# start WHO SCENARIO: the server, and in `options` what the generator has to know of it.
start() {
    local empty_after=60s
    # Twenty thousand empty matches a run would measure the machine's memory; they are gone after a second instead.
    [[ $2 != create* ]] || empty_after=1s
    [[ $2 != matches* ]] || empty_after=1h
    options=()
    local baseline_options=()
    if [[ $2 == *-tls ]]; then
        "$baseline" --make-certificate "$scratch" || die "the baseline makes no certificate"
        local -x ROOKERY_TLS__CERT=$scratch/cert.pem ROOKERY_TLS__KEY=$scratch/key.pem
        baseline_options=(--tls "$scratch")
    fi
    case $mode.$1 in
        replication.memory) start_cluster "$rookery" examples/echo/echo.wasm ;;
        replication.rookery | replication.before) start_cluster "$(binary_of "$1")" tests/guests/mirror/mirror.wasm ;;
        scripts.rookery | scripts.before | scripts.rust)
            start_node "$(binary_of "$1")" "$empty_after"
            publish_movers "$1"
            ;;
        *.rookery | *.before | *.alone)
            start_node "$(binary_of "$1")" "$empty_after"
            publish_modules "$(binary_of "$1")"
            [[ $2 != matches* ]] || options=(--ops "$ops")
            ;;
        *.baseline)
            taskset -c "$server_cores" "$baseline" "${baseline_options[@]}" >"$scratch/server.out" 2>"$scratch/server.err" &
            server=$!
            url=$(url_in "$(ready_line baseline)" client)
            options=(--baseline)
            ;;
        *) start_peer "$1" ;;
    esac
}

# What anybody else took of the server's core during a run, in percent; the greatest is reported. A tick is 10 ms.
busy_ticks() { awk -v cpu="cpu$server_cores" '$1 == cpu { print $2 + $3 + $4 + $7 + $8 + $9 }' /proc/stat; }
server_ticks() {
    local pid
    for pid in "$server" "${companions[@]}"; do sed 's/.*) //' "/proc/$pid/stat" 2>/dev/null || true; done |
        awk '{ ticks += $12 + $13 } END { print ticks + 0 }'
}
others_max=0
note_others() {
    local busy own ms=$(($(date +%s%3N) - $3)) others
    # A run that failed at once says nothing.
    ((ms > 1000)) || return 0
    busy=$(($(busy_ticks) - $1)) own=$(($(server_ticks) - $2))
    others=$(((busy - own) * 1000 / ms))
    ((others <= others_max)) || others_max=$others
}

# load WHO SCENARIO ARGUMENT...: starts the server, runs the generator on it, and leaves the figures in `line`. Fails as the generator does.
load() {
    local who=$1 name=$2 code=0 busy own began
    shift 2
    start "$who" "$name"
    [[ $name != *-tls ]] || local -x url=https://${url##*://} SSL_CERT_FILE=$scratch/cert.pem
    busy=$(busy_ticks) own=$(server_ticks) began=$(date +%s%3N)
    line=$(taskset -c "$client_cores" "$rookery" load "$@" "${options[@]}" --url "$url" --server-pid "$server" --json \
        2>"$scratch/load.err") || code=$?
    note_others "${busy:-0}" "$own" "$began"
    stop_server
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || say "  $who $name $line"
    return $code
}

# play WHO SCENARIO: and keeps the line of figures as WHO.SCENARIO.ROUND.
play() {
    local line packets
    packets=$(udp_packets)
    # Unquoted: a word an argument.
    # shellcheck disable=SC2086
    load "$1" "$2" ${scenario[$2]} --seconds "$seconds" --warmup "$warmup" || {
        complaints=$((complaints + 1))
        say "  $2 on $1 FAILED: ${line:-$(tail -n 5 "$scratch/load.err")}"
        tail -n 5 "$scratch/server.err" >&2
    }
    printf '%s\n' "$line" >"$scratch/$1.$2.$round"
    awk -v packets=$(($(udp_packets) - packets)) -v sent="$(json_figure "$line" sent)" \
        'BEGIN { if (sent > 0) printf "{\"packets_per_message\":%.3f}\n", packets / sent }' >>"$scratch/$1.$2.$round"
}
# The UDP packets that this machine has sent.
udp_packets() { awk '/^Udp: [0-9]/ { print $5 }' /proc/net/snmp; }

# Whether this server can play the scenario.
can_play() {
    case $1.$2 in
        rookery.* | before.* | memory.* | alone.paced) ;;
        baseline.matches* | baseline.create*) return 1 ;;
        baseline.*) ;;
        *.echo | *.fanout | *.crowd) ;;
        *) return 1 ;;
    esac
}

# in_turn ROUND NAME...: the names in the order of this round. Each comes at each place, and before and after each other one, equally often
# in a multiple of twice as many rounds as there are names.
in_turn() {
    local shift=$((($1 - 1) % ($# - 1))) turned=$((($1 - 1) / ($# - 1) % 2)) names=("${@:2}") count=$(($# - 1)) i place
    for ((i = 0; i < count; i++)); do
        place=$(((i + shift) % count))
        ((turned == 0)) || place=$((count - 1 - place))
        echo "${names[place]}"
    done
}

# What a wake-up and a system call cost here, once a round.
weigh_machine() {
    [[ ! -x $binaries/machine ]] || taskset -c 1 "$binaries/machine" >"$scratch/machine.costs.$round" ||
        say "the machine could not be measured"
}

# play_rounds SCENARIO...: every scenario on every contender that can play it, `rounds` times.
play_rounds() {
    local name who
    for ((round = 1; round <= rounds; round++)); do
        say "round $round of $rounds"
        weigh_machine
        for name in "$@"; do
            [[ -n ${scenario[$name]-} ]] || die "there is no scenario $name, only ${!scenario[*]}"
            for who in $(in_turn "$round" "${contenders[@]}"); do
                ! can_play "$who" "$name" || play "$who" "$name"
            done
        done
    done
}

# The scenarios of --only, or else those of the command.
chosen() { if [[ -n $only ]]; then tr ',' '\n' <<<"$only"; else printf '%s\n' "$@"; fi; }
