# shellcheck shell=bash disable=SC2154
# The CPU time of a save under `rookery dev`: the template `physics` beside a script without packages (tests/games/saving.mjs).

bench_saving() {
    npm install --prefix tests/games --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error >&2
    node tests/games/saving.mjs "${rounds:-9}" "${only:-1,3}" "$(binary_of rookery)" ${against:+"$against"} || failed=$((failed + 1))
}
