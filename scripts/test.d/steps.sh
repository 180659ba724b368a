# shellcheck shell=bash disable=SC2154
# The steps of scripts/test that are not Rust tests of the workspace.

step_fmt() {
    cargo fmt --all --check && cargo fmt --all --check --manifest-path examples/Cargo.toml &&
        rustfmt --check --edition 2024 tests/fuzz/libfuzzer/main.rs
}

# Every shell script but those that are older than this check.
step_shell() {
    local older='^(examples/languages/|wasm-sdk/typescript/engine/build|scripts/(build-modules|languages|package|wasm-target|with-postgres|checks/(browser|packages|table|templates)|tools/wasm-clang)$)'
    git grep --untracked -lIE '^(#!/.*[/ ](ba)?sh$|# shellcheck shell=)' -- . ':!*.md' ':!tests/fuzz/corpus' | grep -vE "$older" | xargs shellcheck --external-sources
}

step_workflows() { actionlint .github/workflows/*.yml; }

step_licences() {
    cargo fetch --locked --quiet && cargo deny --offline check licenses
}

step_cache() { counted scripts/checks/cache; }

# linting COMMAND...: cargo, with Clippy as the compiler of our crates. Lints and documentation then check each crate once between them.
linting() { RUSTC_WORKSPACE_WRAPPER=clippy-driver cargo "$@" --locked --quiet --workspace; }

# Any warning fails.
step_clippy() {
    local said status=0 targets=(check --all-targets)
    # Cargo repeats the warnings of what it has built. `--all-targets` would also build tests of the targets that have none.
    [ -z "$lints_in_build" ] || targets=(build --lib --bins --tests --examples --bench '*')
    said=$(linting "${targets[@]}" --keep-going 2>&1) || status=1
    echo "$said"
    ! grep -q '^warning' <<< "$said" && return $status
}

# The examples in the documentation, which nextest does not run.
step_docs() { counted compiling cargo test --locked --quiet --workspace --doc; }

step_rustdoc() { RUSTDOCFLAGS='-D warnings -A rustdoc::private_intra_doc_links' linting doc --no-deps; }

# The rules of the example matches, played natively on the SDK's mock host. One is built from source, with the half of the SDK that exists
# only on wasm32.
step_guests() {
    asked rebuilt || { scripts/wasm-target && CARGO_TARGET_DIR=$target/guests "$bin/rookery" build examples/village --out "$bin/village.wasm"; } || return
    CARGO_TARGET_DIR=$target/guests counted cargo test --locked --quiet --manifest-path examples/Cargo.toml
}

# Linter and types of what scripts and the console are made of, with the client's tools; and the committed engine is what its sources make. The types of
# the templates are checked where they are projects, in the step `types`.
step_scripts() {
    local tools=clients/typescript/node_modules/.bin
    $tools/tsc -p wasm-sdk/typescript && $tools/tsc -p node/assets/console && $tools/tsc -p tests/clients || return
    npm --prefix tests/networks ci --silent --no-audit --no-fund --prefer-offline && $tools/tsc -p tests/networks || return
    $tools/biome ci --error-on-warnings --config-path wasm-sdk/typescript/lint.jsonc \
        wasm-sdk/typescript examples/languages/typescript tests/guests/{bank,door,fair,keep,movers,parlour,prize,puppet,scene,sleeper,swarm,tally,terrain,wanderers} node/runtime/src/matches/machine/scripts/{compiled,resting.js} \
        examples/tutorial docs/site/src docs/site/.vitepress/{config.mts,theme} tests/manual \
        scripts/dist.d scripts/peers/{game,watching} tests/browser/{datagrams,exports,mods,portal}.mjs tests/browser/exports tests/clients \
        tests/games tests/godot tests/launch tests/networks tests/openapi tests/packages tests/rig tests/world deploy/packages node/assets/console || return
    ! short_without 'scripts: building the engine from its sources' || return 0
    wasm-sdk/typescript/engine/build "$target/engine.wasm" || return
    cmp -s "$target/engine.wasm" wasm-sdk/typescript/engine/engine.wasm ||
        remark 'the engine of scripts differs when it is built here: by another compiler, or wasm-sdk/typescript/engine/build is due'
}

# The types of each TypeScript template, as a new project.
step_types() (
    local tsc=$PWD/clients/typescript/node_modules/.bin/tsc work file template
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    for file in "$PWD"/wasm-sdk/typescript/templates/*/match.ts; do
        template=$(basename "${file%/*}")
        echo "$template"
        cd "$work" && "$bin/rookery" new "my-$template" --lang ts --template "$template" > /dev/null && cd "my-$template" || return
        [ ! -f package-lock.json ] || npm ci --silent --no-audit --no-fund --prefer-offline || return
        "$tsc" || return
    done
    echo godot
    cd "$work" && "$bin/rookery" new my-godot --client godot > /dev/null && cd my-godot && "$tsc"
)

# Types, linter and tests of the TypeScript client, which also plays on real nodes.
step_client() {
    npm --prefix clients/typescript run check && ROOKERY_BIN=$bin/rookery counted npm --prefix clients/typescript test
}

# The TypeScript and Rust clients on a bad network. The steps `csharp` and `godot` run the same cases.
step_probes() { ROOKERY_PROBE=$bin/probe counted node tests/clients/run.mjs --binary "$bin/rookery" typescript rust; }

# The C# client on .NET and Mono, and its packages.
step_csharp() {
    local parts=()
    ! short_without 'csharp: Mono, two of three cultures, the networks, the sample and the packed client' || parts=(build format unity short cases)
    counted scripts/checks/csharp --binary "$bin/rookery" "${parts[@]}"
}

# The add-on for Godot and its template, in the engine.
step_godot() {
    local parts=() filter=
    ! short_without 'godot: most calls on real nodes, most cases of the web, the cluster and the export' ||
        { parts=(lint names import tests network web game) && filter='in turn'; }
    FILTER=$filter counted scripts/checks/godot --binary "$bin/rookery" "${parts[@]}"
}

step_browser() {
    local short=()
    ! short_without 'browser: the village, the playground, the templates and the console' || short=(--short)
    counted scripts/checks/browser --binary "$bin/rookery" "${short[@]}"
}

step_table() { counted scripts/checks/table --binary "$bin/rookery"; }

# From `rookery new` to a match that is played, for each template.
step_templates() { counted scripts/checks/templates --binary "$bin/rookery"; }

# WebAssembly as wasm-bindgen, Emscripten and npm deliver it.
step_toolchains() { counted scripts/checks/games toolchains --binary "$bin/rookery"; }

step_packages() {
    local short=()
    ! short_without 'packages: the rehearsal of a release, and the first hour with npm' || short=(--short)
    scripts/checks/packages "${short[@]}" | tee "$logs/packages.out" || return
    counted tail -n 1 "$logs/packages.out" > /dev/null
}

# From the .deb and a name to a game over HTTPS, on a server in a container.
step_online() {
    if [ "$(id -u)" != 0 ]; then
        remark 'online: skipped, since only root can start its container'
        counted echo '1 skipped' && [ "${CI:-}" != true ]
    else
        counted scripts/checks/online --binary "$bin/rookery"
    fi
}

step_kubernetes() { PATH=$tools/kubernetes/bin:$PATH counted scripts/checks/kubernetes; }

# Nodes on imitations of Compose, Swarm, Fly.io, Kubernetes and plain machines.
step_networks() {
    local short=()
    if [ "$(id -u)" != 0 ]; then
        remark 'networks: skipped, since only root can make its machines'
        counted echo '1 skipped' && [ "${CI:-}" != true ]
    else
        ! short_without 'networks: most mistakes, names and families of addresses' || short=(--short)
        counted scripts/checks/networks --binary "$bin/rookery" --logs "$logs/networks" "${short[@]}"
    fi
}

# The pages, the site, and the tutorial's game at each chapter.
step_manual() {
    local parts=()
    ! short_without "manual: the site, and playing the tutorial's chapters" || parts=(pages)
    counted scripts/checks/manual --binary "$bin/rookery" "${parts[@]}"
}

# Three regions and a database that fails over. scripts/tools/world installs Patroni, etcd and PgBouncer, or names them.
step_world() {
    local given=(--binary "$bin/rookery" --logs "$logs/world")
    counted node --test tests/world/{failover,faults}/*.test.mjs || return
    if short_without 'world: the long cut, the kills of the primary and of a node, and most failovers'; then
        counted scripts/chaos world --seed 1 --short "${given[@]}" && counted scripts/chaos failover --only promoted,restarted "${given[@]}"
    else
        counted scripts/chaos world --seed 1 "${given[@]}" && counted scripts/chaos failover "${given[@]}"
    fi
}

# Players who reload, abort and go offline, on nodes that fail.
step_lives() {
    local given=(--seed 1 --binary "$bin/rookery" --logs "$logs/lives")
    ! short_without 'lives: all but one life for each fault and stage' || given+=(--short)
    counted node --test tests/world/lives/*.test.mjs && counted scripts/chaos lives "${given[@]}" || return
    short_without 'lives: matches that sleep' || counted scripts/chaos lives --sleep "${given[@]}"
}

# Bots play the template `zone` while nodes and the database fail. Then each item must exist once.
step_realm() {
    local given=(--binary "$bin/rookery" --logs "$logs/realm")
    counted node --test tests/world/realm/*.test.mjs || return
    counted node --test tests/world/soak/*.test.mjs || return
    short_without 'realm: six minutes in which nothing may grow' ||
        counted scripts/chaos soak --minutes 6 --binary "$bin/rookery" --logs "$logs/soak" || return
    if short_without 'realm: most bots and faults'; then
        counted scripts/chaos realm --seed 1 --short "${given[@]}" && counted scripts/chaos realm --seed 2 --short --sleep "${given[@]}"
    else
        counted scripts/chaos realm --seeds 1..2 "${given[@]}" && counted scripts/chaos realm --seeds 1..2 --sleep "${given[@]}"
    fi
}

# An operator deploys, stops and restores while things fail. Exit codes, `status` and the alerts must tell the truth.
step_operator() {
    local given=(--binary "$bin/rookery" --logs "$logs/operator")
    counted node --test tests/world/operator/*.test.mjs || return
    if short_without 'operator: freezes, cuts, rollbacks, matches that cannot resume, and acts that overlap'; then
        counted scripts/chaos operator --seed 1 --short "${given[@]}"
    else
        counted scripts/chaos operator --seeds 1..2 --jobs 4 "${given[@]}"
    fi
}

# The same match in Rust, C, AssemblyScript, JavaScript and Python.
step_languages() { counted scripts/languages; }

# Every decoder of others' bytes for 20 s, from the kept corpus. Four share two cores: half the work, in half the time.
step_fuzz() { scripts/fuzz --seconds 20 --jobs 4; }

# The ratios to a bare relay, which other machines share. It fails at twice a limit: less may be the machine's.
step_bench() { scripts/bench --ci --binaries "$bin"; }
