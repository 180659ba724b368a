# shellcheck shell=bash disable=SC2034,SC2154
# Tables of what was played. A figure is the middle one of its rounds with the least and the greatest. A ratio is taken within a round.

# The heading of each server's column.
declare -A heading=(
    [rookery]=Rookery [before]='the other build' [baseline]='the baseline' [ws]="\`ws\` on Node.js" [bun]=Bun
    [colyseus]='Colyseus on Node.js' [colyseus-bun]='Colyseus on Bun'
)

# figures WHO SCENARIO FIGURE: that of each round on a line of its own; a dash where there is none.
figures() {
    local i file value
    for ((i = 1; i <= rounds; i++)); do
        file=$scratch/$1.$2.$i value=
        # Other servers have one encoding, which stands beside both of ours.
        [[ -f $file ]] || file=$scratch/$1.${2%-msgpack}.$i
        [[ ! -f $file ]] || value=$(json_figure "$(<"$file")" "$3")
        echo "${value:--}"
    done
}
# ratios WHO SCENARIO WHO SCENARIO FIGURE: the first one's figure in units of the second one's, of each round that has both.
ratios() {
    paste <(figures "$1" "$2" "$5") <(figures "$3" "$4" "$5") |
        awk '$1 != "-" && $2 != "-" && $2 > 0 { printf "%.4f\n", $1 / $2 }'
}
# relative WHO SCENARIO WHO SCENARIO FIGURE: the first one's median in units of the second one's, for people.
relative() {
    awk -v first="$(figures "$1" "$2" "$5" | median)" -v second="$(figures "$3" "$4" "$5" | median)" \
        'BEGIN { if (first != "" && second > 0) print first / second }' | show ''
}
median() { spread | cut -d' ' -f1; }
# Of what comes in: the middle, the least and the greatest. Nothing of nothing.
spread() {
    sort -g | awk '$1 != "-" { value[++n] = $1 }
        END { if (n) print (n % 2 ? value[(n + 1) / 2] : (value[n / 2] + value[n / 2 + 1]) / 2), value[1], value[n] }'
}
# show UNIT: a spread for people.
show() {
    awk -v unit="${1:+ $1}" '
        function short(value) { return sprintf(value >= 100 || value <= 0 ? "%.0f" : value >= 10 ? "%.1f" : "%.2f", value) }
        { printf "%s%s", short($1), unit; if (NF == 3 && $2 != $3) printf " (%s–%s)", short($2), short($3) }
        END { if (!NR) printf "—" }'
}

# Whether any contender has played it.
played() { compgen -G "$scratch/*.$1.[0-9]*" >/dev/null; }

# holds VALUE LIMIT most|least: whether the limit is held, which with --ci is twice as wide. No figure holds none.
holds() {
    awk -v value="${1:-none}" -v limit="$2" -v slack="$slack" -v kind="$3" 'BEGIN {
        exit !(value != "none" && (kind == "most" ? value + 0 <= limit * slack : value + 0 >= limit / slack)) }'
}

# tolerance cost|rate|latency: the limit of a ratio to the other build, for a processor time, a rate, or a latency.
#
# On a shared machine whose speed halves and returns within seconds, one round's ratio of processor times strays from the median of six by a
# third or more, and its ratio of latencies by a factor of two or more. Between runs, those medians differ by about a tenth and a quarter.
# Fewer than six rounds therefore get wider limits, except with --ci, which doubles every limit.
tolerance() {
    local -A limit=([cost]=1.3 [rate]=0.77 [latency]=2)
    ((rounds >= 6 || slack > 1)) || limit=([cost]=2 [rate]=0.5 [latency]=4)
    echo "${limit[$1]}"
}

# The contender whose ratios a table shows, and whose limits it checks.
judged=rookery

# head_of_rows TEXT: the head of a table with the figures of those in `columns`, then the judged one's ratio to each other contender.
head_of_rows() {
    local who line="| $1 |" rule='| --- |'
    for who in "${columns[@]}"; do line+=" ${heading[$who]} |" rule+=' --- |'; done
    for who in "${contenders[@]}"; do [[ $who == "$judged" ]] || line+=" × ${heading[$who]} |" rule+=' --- |'; done
    if ((slack == 1)); then line+=' limit |'; else line+=" limit (fails at $slack times it) |"; fi
    printf '%s held |\n%s\n' "$line" "$rule --- | --- |"
}

# row TEXT SCENARIO FIGURE UNIT [LIMIT...]: one figure of one scenario. With the unit `ratios` the row shows no absolute figure, because
# another table has it. A limit whose contender does not take part is left out. Limits:
#
#   WHO:RATIO                  the judged figure is at most this multiple of that contender's
#   before:cost|rate|latency   it is as good as the other build's, within the tolerance
#   most:VALUE                 it is at most this; for memory and for promises, never for speed
#   least:VALUE                it is at least this; for a rate that does not depend on the machine
row() {
    local text=$1 name=$2 figure=$3 unit=$4 who limit value kind held=yes wanted='' line
    shift 4
    played "$name" || return 0
    line="| $text |"
    for who in "${columns[@]}"; do
        if [[ $unit == ratios ]]; then line+=' — |'; else line+=" $(figures "$who" "$name" "$figure" | spread | show "$unit") |"; fi
    done
    for who in "${contenders[@]}"; do
        [[ $who == "$judged" ]] || line+=" $(ratios "$judged" "$name" "$who" "$name" "$figure" | spread | show '') |"
    done
    for limit in "$@"; do
        who=${limit%%:*} value=${limit#*:} kind=most
        if [[ $who == most || $who == least ]]; then
            wanted+="${wanted:+, }at $who $value${unit:+ $unit}"
            holds "$(figures "$judged" "$name" "$figure" | median)" "$value" "$who" || held='**no**'
        elif [[ " ${contenders[*]} " == *" $who "* ]]; then
            [[ $value != rate ]] || kind=least
            [[ $who != before || $value == [0-9]* ]] || value=$(tolerance "$value")
            wanted+="${wanted:+, }at $kind $value × ${heading[$who]}"
            holds "$(ratios "$judged" "$name" "$who" "$name" "$figure" | median)" "$value" "$kind" || held='**no**'
        fi
    done
    [[ -n $wanted ]] || wanted='—' held='—'
    [[ $held != '**no**' ]] || failed=$((failed + 1))
    echo "$line $wanted | $held |"
}

# head_beside TEXT: the head of a table of further medians, which have no limits.
head_beside() {
    local who line="| $1 |" rule='| --- |'
    for who in "${contenders[@]}"; do line+=" ${heading[$who]} |" rule+=' --- |'; done
    printf '\n%s\n%s\n' "$line" "$rule"
}
# beside TEXT SCENARIO FIGURE UNIT
beside() {
    local who line="| $1 |"
    played "$2" || return 0
    for who in "${contenders[@]}"; do line+=" $(figures "$who" "$2" "$3" | median | show "$4") |"; done
    echo "$line"
}

# What the machine takes for the operations that a server does most.
machine_costs() {
    local cost='' name text
    [[ -f $scratch/machine.costs.1 ]] || return 0
    while IFS=: read -r name text; do
        cost+="${cost:+; }$text $(figures machine costs "$name" | spread | show µs)"
    done <<'END'
syscall_us:a system call
loopback_us:64 bytes over loopback
page_fault_us:a page fault
wakeup_us:waking a thread on the same core
wakeup_other_core_us:on another core
sleep_us:a sleep and its wake-up
END
    printf '\nCPU time on this machine: %s.\n' "$cost"
}

# The machine and the run. The page has the machine's costs once, under its first table; other modes only print them.
machine() {
    local model memory plural=s
    model=$(sed -n '/^model name/{s/^[^:]*: //p;q}' /proc/cpuinfo)
    memory=$(awk '/^MemTotal/ { printf "%.0f GiB", $2 / 1048576 }' /proc/meminfo)
    if [[ $mode == node ]]; then machine_costs; else machine_costs >&2; fi
    ((rounds > 1)) || plural=
    echo
    echo "Machine: ${model:-unknown processor}, $(nproc) cores, $memory; Linux $(uname -r); $(rustc --version | cut -d' ' -f1,2)."
    echo "Run: $(date -u +%F), $rounds round$plural of $seconds s after $warmup s of warm-up; other processes took at most $others_max %" \
        "of the server's core."
}

# publish NAME [PAGE]: prints what comes in, and writes it into the page between the marks of that name. A void run is not written.
publish() {
    local file=$scratch/published page=${2:-docs/internals/benchmarks.md}
    tee "$file"
    [[ $write == yes ]] && ((complaints == 0)) || return 0
    grep -q "<!-- bench:$1:begin -->" "$page" || die "$page has no place for $1"
    awk -v result="$file" -v name="$1" '
        $0 == "<!-- bench:" name ":begin -->" { print; print ""; while ((getline line < result) > 0) print line; print ""; skip = 1; next }
        $0 == "<!-- bench:" name ":end -->" { skip = 0 }
        !skip' "$page" >"$scratch/page"
    cp "$scratch/page" "$page"
    say "written to $page"
    scripts/site --write || say "bench: the charts were not all drawn"
}
