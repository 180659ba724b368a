# shellcheck shell=bash disable=SC2154
# Builds the Rust tests of scripts/test once, and runs them with cargo-nextest. .config/nextest.toml has their order and their groups.

processes='(package(rookery-tests) | package(rookery-mesh-tests))'
many_seeds='test(=every_seed_keeps_every_promise)'

# tests_that_need NEED: their filterset.
tests_that_need() {
    git grep --untracked -h -A 1 -P "^ *#\[ignore = \"needs .*\b$1\b" -- '*.rs' | sed -nE 's/.*fn (\w+).*/test(\/(^|::)\1$\/) | /p' | tr -d '\n'
    echo 'none()'
}

slow="($(sed -nE 's/^([^# ]+).*/test(\1) | /p' scripts/test.d/slow.txt | tr -d '\n')none())"
# These run after the other steps, so that the released version is built while those wait.
released="($(tests_that_need released))"
from_source="($(tests_that_need rebuilt))"
# One test on real processes for each promise that CONTRIBUTING.md lists.
promises=$(sed -n '/^| promise | test in/,/^$/p' CONTRIBUTING.md | grep -oP '\w+(?=…)' | sed 's/.*/test(&)/' | paste -sd '|')
# The tests of each step.
declare -A tests_of=(
    [unit]="(not $processes) - $slow - $from_source"
    [promises]="binary(layers) | ((binary(cluster) | binary(chaos)) & ($promises))"
    [cluster]="$processes - binary(upgrade) - $released - test(measured) - $slow"
    [measured]="($processes & test(measured)) - $slow"
    [slow]=$slow
    [upgrade]="(binary(upgrade) | $released) - $slow"
    [rebuilt]='package(rookery-runtime) & (test(examples) | test(conformance))'
)

# compiling COMMAND...: whatever builds the workspace runs through this. With another compiler cargo would build our crates again.
compiling() { if [ -n "$lints_in_build" ]; then RUSTC_WORKSPACE_WRAPPER=clippy-driver "$@"; else "$@"; fi; }

build_tests() { ! asked "${queued[@]}" sim portable || timed build-tests compiling list_tests; }

list_tests() {
    cargo nextest list --locked "${packages[@]}" --list-type binaries-only --message-format json > "$bin/tests.json" &&
        cargo metadata --locked --format-version 1 --no-deps > "$bin/packages.json"
}

# Whether tests of the queue are asked for, and were built.
has_queue() { asked "${queued[@]}" && [ -e "$bin/packages.json" ]; }

build_server() {
    if [ -n "${ROOKERY_BIN:-}" ] && [[ ${steps[*]} =~ ^(csharp|godot|manual|world|lives|realm|operator|online|networks)$ ]]; then
        [ "$ROOKERY_BIN" -ef "$bin/rookery" ] || cp --remove-destination "$ROOKERY_BIN" "$bin/rookery" || return
    elif asked promises cluster measured slow upgrade rebuilt guests types packages networks toolchains bench portable "${playing[@]}"; then
        echo 'building the server'
        cargo build --locked --bins -p rookery -p rookery-tests -p rookery-mesh-tests -p rookery-component -p rookery-features || return
        ! asked probes || { cargo build --locked -p rookery-client --example probe && cp --remove-destination "$target/debug/examples/probe" "$bin/"; } || return
        cp --remove-destination "$target"/debug/{rookery,mesh_node,baseline,machine,componentize} "$bin/" || return
    fi
}

build_modules() { ! asked rebuilt || quietly=yes timed modules build_guests; }

build_released() {
    ! asked upgrade networks || ! short_without 'upgrade, networks: the released version beside this one' || return 0
    ! { is_queued "$released" || asked networks; } || timed released scripts/tools/released
}

# The example modules from source, and the conformance match in the languages whose compilers are here.
build_guests() {
    local languages language
    export COMPONENTIZE=$bin/componentize
    scripts/build-modules --check "$target/modules" && read -ra languages < <(scripts/languages --found) || return
    for language in c assemblyscript; do
        [[ " ${languages[*]} " == *" $language "* ]] || asked languages ||
            remark "the conformance match was not rebuilt in $language: scripts/languages fetches its compiler"
    done
    rm -rf "$target/languages"
    scripts/languages --build "$target/languages" "${languages[@]}"
}

# A test that needs more than Rust is marked `#[ignore = "needs A, B"]`, so that a plain `cargo test` reports it as skipped. This prints
# the needs that this run does not meet. PostgreSQL is always met, by scripts/with-postgres.
unmet_needs() {
    local program
    for program in promtool nginx haproxy pgbouncer pebble node; do command -v $program > /dev/null || echo $program; done
    { [ -x /usr/sbin/sshd ] && [ -x /usr/bin/ssh ]; } || echo sshd
    { command -v ip > /dev/null && unshare --net true 2> /dev/null; } || echo namespaces
    grep -qs '^0\{31\}1 ' /proc/net/if_inet6 || echo ipv6
    [ "$(id -u)" = 0 ] || echo root
}

built=(--binaries-metadata "$bin/tests.json" --cargo-metadata "$bin/packages.json" --run-ignored all)

count_of() { cargo nextest list "${built[@]}" --message-format oneline -E "$1" | wc -l; }

# nextest PROFILE FILTERSET: runs these tests from what `build_tests` has built. It calls no cargo, so other steps can compile meanwhile.
nextest() {
    local name=$1 filter="($2) & ($selection)" need lacking count status
    for need in $(unmet_needs); do
        lacking=$(tests_that_need "$need")
        count=$(count_of "($filter) & ($lacking)")
        [ "$count" -gt 0 ] || continue
        filter="($filter) - ($lacking)"
        remark "tests skipped for lack of $need: $count"
        echo "$count skipped" >> "$logs/counts"
        # CI has everything that can be installed. What the kernel offers is not up to it.
        [ "${CI:-}" != true ] || [[ $need =~ namespaces|ipv6 ]] || return 1
    done
    rm -f "$target/nextest/$name/junit.xml"
    ROOKERY_BIN=$bin/rookery ROOKERY_MESH_NODE=$bin/mesh_node scripts/with-postgres cargo nextest run "${built[@]}" --profile "$name" -E "$filter"
    status=$?
    cp "$target/nextest/$name/junit.xml" "$logs/$name-$BASHPID.xml"
    return $status
}

# The filterset of the steps of the queue that are asked for.
queued_tests() {
    local step filter='none()'
    for step in "${queued[@]}"; do ! asked "$step" || filter+=" | (${tests_of[$step]})"; done
    ! asked sim || filter="($filter) - $many_seeds"
    [ -z "$is_short" ] || filter="($filter) - $released"
    echo "($filter)"
}

# is_queued FILTERSET: whether this run has such a test. If they cannot be listed it has, so that the error fails the run.
is_queued() {
    local count
    has_queue && { ! count=$(count_of "$(queued_tests) & ($selection) & ($1)") || ((count > 0)); }
}

run_queued() {
    if [ "${ROOKERY_SCALE:-}" = full ]; then nextest full "$(queued_tests) & $1"; else nextest queue "$(queued_tests) & $1"; fi
}

run_queue() {
    local rebuilt promise
    ! asked promises || for promise in ${promises//|/ }; do
        (($(count_of "$promise") > 0)) || { echo "CONTRIBUTING.md names a test that does not exist: $promise" && return 1; }
    done
    if asked rebuilt; then
        rebuilt=$(printf '%s:' "$target"/languages/*.wasm)
        export ROOKERY_REBUILT_MODULES=$target/modules ROOKERY_CONFORMANCE=${rebuilt%:}
    fi
    ! is_queued "$released" || export NEXTEST_NO_TESTS=pass
    run_queued "not $released"
}

run_queue_with_released() {
    local program
    program=$(scripts/tools/released) && ROOKERY_RELEASED=${program%/*} run_queued "$released"
}

# The mesh in virtual time, a process for each seed.
step_sim() { ROOKERY_SIM_SEEDS=${ROOKERY_SIM_SEEDS:-250} nextest sim "$many_seeds"; }
