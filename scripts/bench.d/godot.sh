# shellcheck shell=bash disable=SC2034,SC2154
# What 200 moving rows cost the Godot client in a frame, and whether its memory stays flat (tests/godot/bench.mjs).

bench_godot() {
    local folder
    source scripts/test.d/godot.sh
    # shellcheck disable=SC2119
    install_godot || die 'Godot 4 is missing'
    npm ci --prefix tests/browser --silent --no-progress >&2
    folder=$(mktemp -d)
    node tests/godot/bench.mjs "$(binary_of rookery)" "$folder" "${seconds:-600}" || failed=$((failed + 1))
    rm -rf "$folder"
}
