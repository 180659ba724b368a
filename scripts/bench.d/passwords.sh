# shellcheck shell=bash disable=SC2034,SC2154
# A class registers and signs in together, beside a match. A program of its own starts the node and the players.

bench_passwords() {
    local call round figure when
    compare rookery
    : "${rounds:=3}"
    for ((round = 1; round <= rounds; round++)); do
        say "round $round"
        ROOKERY_BIN=$(realpath "$rookery") "$binaries/passwords" >"$scratch/rookery.class.$round" || complaints=$((complaints + 1))
    done
    for call in register login; do
        head_of_rows "200 × $call at once, from one address"
        row 'successes at the first try' class "${call}_successes" '' least:200
        row 'until the last answer' class "${call}_s" s
        for figure in p50 p99 max; do
            for when in before during; do
                row "a match's answers $when: $figure" class "${call}_${when}_${figure}_ms" ms
            done
        done
        echo
    done
}
