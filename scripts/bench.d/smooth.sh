# shellcheck shell=bash disable=SC2034,SC2154
# How evenly the cars of the template `realtime` move for the other player, over lines with delay and jitter (tests/games/smooth.mjs).

bench_smooth() {
    npm install --prefix tests/games --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
    node tests/games/smooth.mjs "$(binary_of rookery)" "${seconds:-60}" || failed=$((failed + 1))
}
