# shellcheck shell=bash disable=SC2034,SC2154
# Whether a message or a tick costs more where there is more beside it, and what a second core brings.

scenario+=(
    [echo-100]='echo --connections 100'
    [echo-1000]='echo --connections 1000'
    [echo-4000]='echo --connections 4000'
    [echo-10000]='echo --connections 10000'
    [echo-in-10]='echo --connections 1000 --room-size 100'
    [echo-in-1000]='echo --connections 1000 --room-size 1'
    [matches-100]='idle --matches 100 --module ticker'
    [matches-1000]='idle --matches 1000 --module ticker'
    [matches-10000]='idle --matches 10000 --module ticker'
    # Those of `-two` give the server both cores. The second pair has as many matches for each core as the first.
    [echo-two]='echo --connections 1000'
    [matches-one]='idle --matches 2000 --module ticker'
    [matches-two]='idle --matches 4000 --module ticker'
)

# across WHO FIGURE UNIT_SCENARIO SCENARIO...: a line with this figure of several scenarios, in units of the same server's in one of them.
across() {
    local who=$1 figure=$2 unit=$3 name line="| ${heading[$1]} |"
    shift 3
    for name in "$@"; do line+=" $(relative "$who" "$name" "$who" "$unit" "$figure") |"; done
    echo "$line"
}

# two TEXT ONE TWO FIGURE SHARE: how much two cores carry of what one does, if each has as little idle time: twice the cost on one over that
# on two. SHARE_cpu_percent is what the server had of the cores.
two() {
    local carried held=yes
    played "$2" && played "$3" || return 0
    carried=$(ratios rookery "$2" rookery "$3" "$4" | awk '{ print 2 * $1 }' | spread)
    holds "$(cut -d' ' -f1 <<<"$carried")" 1.8 least || held='**no**' failed=$((failed + 1))
    printf '| %s | %s | %s + %s | at least 1.8 × | %s |\n' "$1" "$(show '×' <<<"$carried")" \
        "$(figures rookery "$3" "${5}_cpu_percent" | median | show %)" "$(figures rookery "$3" client_cpu_percent | median | show %)" "$held"
}

bench_scale() {
    local names players=(echo-100 echo-1000 echo-4000 echo-10000)
    compare baseline rookery
    : "${rounds:=3}" "${seconds:=5}" "${warmup:=5}" "${write:=yes}"
    mapfile -t names < <(chosen "${players[@]}" echo-in-10 echo-in-1000 echo-two matches-{100,1000,10000,one,two})
    play_rounds "${names[@]}"
    {
        printf '%s\n%s\n' '| echo: CPU a message, relative to 1,000 players | 100 players | 1,000 | 4,000 | 10,000 |' \
            '| --- | --- | --- | --- | --- |'
        across baseline server_cpu_us_per_message echo-1000 "${players[@]}"
        across rookery server_cpu_us_per_message echo-1000 "${players[@]}"
        printf '\n%s\n%s\n' '| echo of 1,000 players: CPU a message, relative to 100 matches | 10 matches | 100 | 1,000 |' \
            '| --- | --- | --- | --- |'
        across rookery server_cpu_us_per_message echo-1000 echo-in-10 echo-1000 echo-in-1000
        printf '\n%s\n%s\n' '| no players, 20 Hz: CPU an empty tick, relative to 1,000 matches | 100 matches | 1,000 | 10,000 |' \
            '| --- | --- | --- | --- |'
        across rookery server_cpu_us_per_tick matches-1000 matches-100 matches-1000 matches-10000
        printf '\n%s\n%s\n' '| two cores | capacity, relative to one core | CPU of server + generator | limit | held |' \
            '| --- | --- | --- | --- | --- |'
        two 'echo of 1,000 players' echo-1000 echo-two server_cpu_us_per_message server
        two 'empty ticks, 2,000 matches a core' matches-one matches-two server_cpu_us_per_tick idle
        machine
    } >"$scratch/table"
    publish scale <"$scratch/table"
}
