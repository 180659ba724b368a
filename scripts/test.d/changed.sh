# shellcheck shell=bash disable=SC2034,SC2154
# Chooses the steps and tests of `scripts/test -p` and `scripts/test --changed`.

# select_crate CRATE FILTER: CRATE may lack the prefix `rookery-`.
select_crate() {
    local crate=rookery-${1#rookery-}
    [ "$crate" != rookery-store ] || crate=rookery-store-tests
    git grep --untracked -q "^name = \"$crate\"$" -- '*Cargo.toml' || refuse "no crate $crate; ARCHITECTURE.md lists them"
    packages=(-p "$crate" -p rookery-features)
    [ -z "$2" ] || selection="test($2)"
    case $crate in
        rookery-tests | rookery-mesh-tests) steps=(cluster measured) ;;
        *) steps=(unit) ;;
    esac
    # A test that is asked for by name runs whichever step it belongs to.
    [[ -z $2 || ${steps[0]} == unit ]] || steps+=(slow upgrade)
}

# crate_of FILE: the crate in whose directory a file lies, if any.
crate_of() {
    local dir=$1
    while dir=$(dirname "$dir") && [ "$dir" != . ]; do
        [ ! -f "$dir/Cargo.toml" ] || { sed -n '0,/^name = /s/^name = "\(.*\)"/\1/p' "$dir/Cargo.toml" && return; }
    done
}

# select_changed COMMIT: a changed crate is tested with all crates that depend on it, and if the server is one of them, with the steps
# that run it. A file that is not known here selects what CI runs.
select_changed() {
    local files file crate changed=() tested=()
    files=$(git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard) || refuse "cannot compare with $1"
    while read -r file; do
        case $file in
            '') ;;
            # The step plays the example of this page.
            docs/guides/games/csharp.md) steps+=(csharp) ;;&
            # The step reads its settings from these.
            docs/guides/operations/networks.md | deploy/Dockerfile | deploy/*.yaml | deploy/fly.toml) steps+=(networks) ;;&
            # Pages: the checks of the manual, and the tests that generate or read one.
            docs/* | *.md | llms.txt)
                steps+=(unit cluster client table manual)
                tested+=(rookery-protocol rookery-config rookery-base rookery-cli rookery-sdk)
                ;;&
            docs/site/src/packaged.mjs | docs/site/src/contents.mjs) steps+=(packages) ;;&
            docs/site/* | examples/tutorial/* | tests/manual/* | scripts/site | scripts/checks/manual) steps+=(shell scripts manual) ;;
            docs/* | llms.txt) ;;
            scripts/*/cache) steps+=(shell cache) ;;
            .github/*) steps+=(workflows) ;;
            node/platform/*) steps+=(platform) ;;&
            scripts/release) steps+=(shell packages) ;;
            migrations/*) changed+=(rookery-database) ;;
            protocol/rules/*) steps+=(guests) ;;&
            node/assets/*) changed+=(rookery-admin rookery-tools) ;;
            clients/typescript/*) steps+=(client probes lives realm operator) changed+=(rookery-tools) ;;
            clients/rust/*) steps+=(probes) ;;&
            tests/clients/*) steps+=(scripts probes csharp godot) ;;
            clients/csharp/*) steps+=(csharp) ;;
            # The binary embeds these.
            clients/godot/addons/* | wasm-sdk/typescript/templates/godot/*) steps+=(scripts types godot packages) changed+=(rookery-cli) ;;
            clients/godot/tests/generated/*) steps+=(godot) changed+=(rookery-tools) ;;
            clients/godot/* | tests/godot/* | scripts/checks/godot) steps+=(shell scripts godot) ;;
            clients/transcripts/*) steps+=(client csharp godot) changed+=(rookery-client) ;;
            scripts/checks/csharp | scripts/tools/unity-metas) steps+=(shell csharp) ;;
            wasm-sdk/typescript/load/*) steps+=(client) ;;&
            wasm-sdk/typescript/templates/zone/*) steps+=(realm) ;;&
            wasm-sdk/typescript/load/* | wasm-sdk/typescript/templates/* | wasm-sdk/typescript/view/* | wasm-sdk/typescript/vite/*) steps+=(scripts types) changed+=(rookery-tools) ;;
            wasm-sdk/typescript/compiler/*) changed+=(rookery-compiler) ;;
            wasm-sdk/typescript/*) steps+=(scripts) changed+=(rookery-script) ;;
            examples/* | tests/guests/* | wasm-sdk/*) steps+=(guests rebuilt) changed+=(rookery-sdk rookery-runtime) ;;
            deploy/prometheus/*) steps+=(operator) ;;&
            deploy/kubernetes/*) steps+=(kubernetes) ;;&
            deploy/packages/* | tests/packages/online*) steps+=(online) ;;&
            scripts/checks/kubernetes | scripts/checks/online) steps+=(shell "${file##*/}") ;;
            deploy/* | tests/packages/*) steps+=(scripts packages) changed+=(rookery-tests) ;;
            tests/networks/* | scripts/checks/networks) steps+=(shell scripts networks) ;;
            tests/rig/*) steps+=(scripts networks client probes csharp godot browser packages manual upgrade slow world lives realm operator toolchains) changed+=(rookery-tests) ;;
            tests/launch/*) steps+=(scripts upgrade slow world lives realm operator) changed+=(rookery-tests) ;;
            tests/world/lives/line.mjs) steps+=(realm operator) ;;&
            tests/world/lives*) steps+=(scripts lives) ;;
            tests/world/realm*) steps+=(scripts realm operator) ;;
            tests/world/soak*) steps+=(scripts realm) ;;
            tests/world/operator*) steps+=(scripts operator) ;;
            tests/world/* | scripts/tools/world) steps+=(shell scripts world lives realm operator) ;;
            tests/browser/*) steps+=(browser csharp godot) ;;
            tests/fuzz/libfuzzer/* | scripts/fuzz) steps+=(fmt shell fuzz) ;;
            scripts/dist*) steps+=(shell scripts) ;;
            scripts/bench*) steps+=(shell bench) ;;
            *)
                crate=$(crate_of "$file")
                if [ -n "$crate" ] && [[ $file != *Cargo.toml ]]; then
                    changed+=("$crate")
                elif [[ $file != *.md ]]; then
                    echo "everything depends on $file"
                    steps=("${in_ci[@]}") is_short=yes
                    return
                fi
                ;;
        esac
    done <<< "$files"
    for crate in "${changed[@]}"; do
        steps+=(fmt clippy docs rustdoc)
        mapfile -t -O ${#tested[@]} tested < <(
            cargo tree --locked --workspace --invert "$crate" --edges normal,dev --prune rookery-features --prefix none | cut -d ' ' -f 1
        )
    done
    selection='binary(layers) | test(deploy::)'
    for crate in $(printf '%s\n' "${tested[@]}" | sort -u); do
        selection+=" | package($crate)"
        case $crate in
            rookery) steps+=(cluster upgrade packages networks "${playing[@]}") selection+=' | package(rookery-tests)' ;;
            rookery-tests) steps+=(cluster upgrade measured) ;;
            rookery-mesh-tests) steps+=(cluster measured) ;;
            rookery-fuzz) steps+=(unit fuzz) ;;
            rookery-gossip) steps+=(unit sim) ;;
            *) steps+=(unit) ;;
        esac
    done
    [ ${#steps[@]} -gt 0 ] || { echo "nothing differs from $1" && exit; }
    mapfile -t steps < <(printf '%s\n' "${steps[@]}" | sort -u)
    echo "steps: ${steps[*]}"
    echo "tests: $selection"
}
