#!/usr/bin/env bash
# Plays a launch day on three nodes and a large PostgreSQL database: an upgrade, a publish, a greedy player, erasures, an operator, a
# stopped node and a killed one. docs/internals/chaos.md says what is checked. The code is in tests/launch.
#
#     scripts/chaos launch --seed N | --seeds A..B [OPTION...]
#
#     --scale 1            millions of players. Each has ten values and a score, and there is a group for ten
#     --quiet-seconds 60   how long the bots play before the upgrade; the times are compared with these
#     --seconds 60         how long the run goes on after the upgrade, at least
#     --tables 40          pairs of bots that play at a time
#     --visits 4           players a second who sign in, look around and leave
#     --sessions 300       sessions of the greedy player
#     --released PATH      the version before; else that of ROOKERY_RELEASED, or of `scripts/tools/released --release`
#     --binary PATH        the version after; else ROOKERY_BIN, or a build with the profile `dist`. Give both the same optimisation
#     --only-released      the released version in both roles
#     --short              the form of the tests: dev builds, 2,000 players, no zod, and no check of times or of the share of successes
#     --logs DIR           for the nodes' logs and each seed's report, instead of a new directory in target/chaos
#
# The databases are in TMPDIR (/var/tmp), and are deleted afterwards. The nodes take ROOKERY_SECTION__KEY from the environment.
# It needs Linux, Node.js and psql. Exits 1 when a seed fails.
set -euo pipefail
root=$(realpath "$(dirname "$0")/../..")

# given OPTION: whether it is among the arguments.
arguments=" $* "
given() { [[ $arguments == *" $1"[\ =]* ]]; }

if given --help; then
    sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p}' "$0"
    exit
fi
node "$root/tests/launch/launch.mjs" --check "$@"

builds=(--profile dist -p rookery --bin rookery) release=(--release)
! given --short || builds=(--bins -p rookery -p rookery-features) release=()
if ! given --released && [[ -z ${ROOKERY_RELEASED:-} ]]; then
    ROOKERY_RELEASED=$(dirname "$("$root/scripts/tools/released" "${release[@]}")")
fi
if ! given --binary && ! given --only-released && [[ -z ${ROOKERY_BIN:-} ]]; then
    echo "building the server" >&2
    ROOKERY_BIN=$(cd "$root" && cargo build --locked "${builds[@]}" --message-format json-render-diagnostics |
        sed -n 's|.*"executable":"\([^"]*/rookery\)".*|\1|p')
fi
[[ -d $root/clients/typescript/node_modules ]] || npm --prefix "$root/clients/typescript" ci --silent --no-audit --no-fund
given --short || [[ -d $root/tests/games/node_modules/zod ]] ||
    npm install --prefix "$root/tests/games" --no-package-lock --ignore-scripts --no-audit --no-fund --loglevel error

if ! given --logs; then
    target=$(cd "$root" && realpath -m "${CARGO_TARGET_DIR:-target}")
    mkdir -p "$target/chaos"
    set -- "$@" --logs "$(mktemp -d "$target/chaos/launch-$(date +%m%d-%H%M%S).XXX")"
fi
export ROOKERY_BIN ROOKERY_RELEASED TMPDIR=${TMPDIR:-/var/tmp}
exec "$root/scripts/with-postgres" node "$root/tests/launch/launch.mjs" "$@"
