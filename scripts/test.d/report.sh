# shellcheck shell=bash disable=SC2154
# Times the steps of scripts/test, keeps their logs, and sums them up. Steps run in several processes, so all of it goes through files.

# timed NAME COMMAND...: runs a step and notes its time, its CPU time and its outcome. With `quietly` set, its output is shown only if it fails.
timed() {
    local name=$1 began=$SECONDS outcome=ok TIMEFORMAT='%0U %0S' user system
    shift
    if [ -n "${quietly:-}" ]; then
        { time "$@" > "$logs/$name.log" 2>&1; } 2> "$logs/$name.cpu" ||
            { outcome=FAILED && printf '\n== %s\n%s\n' "$name" "$(tail -n 200 "$logs/$name.log")"; }
    else
        printf '\n== %s\n' "$name"
        # Without the subshell, `time` would add the CPU time of any background job that ends meanwhile.
        (time "$@" 2>&1 | tee "$logs/$name.log") 2> "$logs/$name.cpu" || outcome=FAILED
    fi
    read -r user system < "$logs/$name.cpu"
    printf '%-12s %5d s  from %5d s  %5d s of CPU  %s\n' "$name" $((SECONDS - began)) $began $((user + system)) $outcome |
        tee -a "$logs/steps" | sed 's/^/-- /'
    [ $outcome = ok ]
}

# counted COMMAND...: runs tests that are not in the queue, and notes the counts in their closing lines.
counted() {
    local said status
    said=$(mktemp)
    "$@" 2>&1 | tee "$said"
    status=$?
    sed -E 's/^(#|ℹ) (pass|fail) ([0-9]+)$/\3 \2ed/; s/^(#|ℹ) skipped ([0-9]+)$/\2 skipped/; s/([0-9]+) ignored/\1 skipped/' "$said" |
        grep -aoE '[0-9]+ (passed|failed|skipped)' >> "$logs/counts"
    rm "$said"
    return $status
}

# remark TEXT: says at the end of the run what was not checked, and why.
remark() { echo "$*" | tee -a "$logs/remarks"; }

# short_without WHAT: whether a step runs its short form, which leaves this out.
short_without() { [ -n "$is_short" ] && echo "$*" >> "$logs/left-out"; }

say_what_is_left_out() {
    local step others=()
    printf '\n== left out\n'
    for step in "${everything[@]}"; do asked "$step" "${step/promises/cluster}" || others+=("$step"); done
    {
        [ ${#others[@]} = 0 ] || echo "the steps ${others[*]}"
        [ "$selection ${packages[*]}" = 'all() --workspace' ] || echo 'the Rust tests that were not selected'
        [ "${ROOKERY_SCALE:-}" = full ] || echo 'most seeds, rounds and players of the long tests'
        cat "$logs/left-out"
    } | sed -e 's/^/  /' -e '1i what scripts/test all adds:'
    others=()
    for step in "${systems[@]}"; do asked "$step" || others+=("$step"); done
    [ ${#others[@]} = 0 ] || echo "the steps of other systems, which run by name: ${others[*]}"
}

# The tests that nextest ran, one a line: seconds, outcome, name.
nextest_results() {
    cat "$logs"/*.xml 2> /dev/null | awk -F '"' '
        function done() { if (name) print time, outcome, name; name = "" }
        /^ *<testcase / { done(); name = $4 " " $2; time = $8; outcome = "passed" }
        /^ *<flaky(Failure|Error)/ { outcome = "flaky" }
        /^ *<(failure|error)[ >\/]/ { outcome = "failed" }
        END { done() }'
}

# The failed checks of each failed step, or else the end of its log. A reader of CI's output may see only its last lines.
failures_of_steps() {
    local name
    awk '$NF == "FAILED" && $1 !~ /^queue/ { print $1 }' "$logs/steps" | while read -r name; do
        printf '\n== failures of %s\n' "$name"
        { grep -aE -m 5 -A 8 '^ *(FAIL|not ok|✖)' "$logs/$name.log" || tail -n 20 "$logs/$name.log"; } | cut -c 1-300
    done
}

report() {
    touch "$logs"/{counts,remarks,left-out}
    nextest_results > "$logs/tests"
    # Nextest's reports leave out the tests that it did not start.
    local unstarted
    sed -nE 's|^warning: ([0-9]+)/[0-9]+ tests? w[a-z]+ not run.*|\1|p' "$logs"/*.log | while read -r unstarted; do
        echo "tests that nextest did not start: $unstarted" >> "$logs/remarks"
        echo "$unstarted skipped" >> "$logs/counts"
    done
    if [ -s "$logs/tests" ]; then
        printf '\n== slowest tests (all are in %s)\n' "$logs/tests"
        sort -rn "$logs/tests" | head -n 15 | awk '{ printf "%7.1f s  %s %s\n", $1, $3, $4 }'
    fi
    printf '\n== steps\n'
    sort -k 5,5n "$logs/steps"
    say_what_is_left_out
    failures_of_steps
    printf '\n== %d min %d s; logs are in %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$logs"
    cat "$logs/remarks"
    awk '$2 == "flaky" { print "passed only when repeated:", $3, $4 } $2 == "failed" { print "failed:", $3, $4 }' "$logs/tests"
    awk '{ print 1, $2 == "flaky" ? "passed" : $2 }' "$logs/tests" | cat - "$logs/counts" |
        awk '{ sum[$2] += $1 } END { printf "%d passed, %d failed, %d skipped\n", sum["passed"], sum["failed"], sum["skipped"]; exit sum["failed"] > 0 }' &&
        ! grep -q FAILED "$logs/steps"
}
