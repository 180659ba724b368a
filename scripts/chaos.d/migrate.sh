#!/usr/bin/env bash
# Upgrades large databases of two releases, on SQLite and PostgreSQL, while an older node works on them: once undisturbed, and once
# with the migration killed halfway and the older node restarted. The runs are the tests of tests/tests/upgrade/at_size.rs.
#
#     scripts/chaos migrate [--rows 10000000] [WORD...]
#
# --rows is the number of values; players, lines of chat and the backend's tables have a tenth as many rows each. With words, only the runs
# with one of them in their names (sqlite, postgres, 8de8104, 3254a044). Ten million values need about 10 GB in TMPDIR.
# ROOKERY_BIN is used instead of the dev build, and ROOKERY_MIGRATE_RUNS instead of the built tests. Of 8de8104 no binary runs:
# only its statements are issued.
# Exits 1 when a statement of the older node has failed, or has waited for a second.
set -euo pipefail
cd "$(dirname "$0")/../.."

refuse() {
    echo "scripts/chaos migrate: $*" >&2
    exit 64
}
# The path of a program in what cargo has reported as $built.
program() { sed -n 's|.*"executable":"\([^"]*/'"$1"'\)".*|\1|p' <<<"$built"; }

rows=10000000 words=()
while (($# > 0)); do
    case $1 in
        --help) sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p}' scripts/chaos.d/migrate.sh && exit ;;
        --rows) rows=${2:-} && shift ;;
        sqlite | postgres) words+=("at_size::a_$1") ;;
        8de8104 | 3254a044) words+=("of_$1_is_upgraded") ;;
        *) refuse "there is no option or run $1; see --help" ;;
    esac
    [[ $rows =~ ^[1-9][0-9]{2,9}$ ]] || refuse "--rows is a number, 100 or more"
    shift
done

if [[ -z ${ROOKERY_BIN:-} ]]; then
    echo "building the server" >&2
    built=$(cargo build --locked --bins -p rookery -p rookery-features --message-format json-render-diagnostics)
    ROOKERY_BIN=$(program rookery)
fi
if [[ -z ${ROOKERY_MIGRATE_RUNS:-} ]]; then
    echo "building the runs" >&2
    built=$(cargo test --locked --no-run -p rookery-tests --test upgrade --message-format json-render-diagnostics)
    ROOKERY_MIGRATE_RUNS=$(program 'upgrade-[0-9a-f]*')
fi
ROOKERY_RELEASED=${ROOKERY_RELEASED:-$(dirname "$(scripts/tools/released)")}

output=$(mktemp)
trap 'rm -f "$output"' EXIT
export ROOKERY_BIN ROOKERY_RELEASED ROOKERY_MIGRATE_ROWS=$rows
status=0
scripts/with-postgres "$ROOKERY_MIGRATE_RUNS" --include-ignored --test-threads 1 --nocapture --quiet "${words[@]:-at_size::}" |
    tee "$output" >&2 || status=1

echo
echo "| release | database | rows | killed | the upgrade took | statements of the older node | their longest wait | the binary's longest operation |"
echo "| --- | --- | --- | --- | --- | --- | --- | --- |"
grep -o '| [0-9a-f]\{7,8\} | .*' "$output" || status=1
exit $status
