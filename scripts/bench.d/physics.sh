# shellcheck shell=bash disable=SC2034,SC2154
# Ten replicated rooms of the template `physics` on three nodes that share one core (tests/games/physics.mjs).

bench_physics() {
    npm install --prefix tests/games --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
    node tests/games/physics.mjs "$(binary_of rookery)" "${seconds:-30}" "$server_cores" "$client_cores" || failed=$((failed + 1))
}
