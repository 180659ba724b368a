# shellcheck shell=bash disable=SC2034
# `scripts/chaos random`: runs seeds side by side, each as a process of the test binary beside a PostgreSQL of its own.

refuse() {
    echo "scripts/chaos random: $*" >&2
    exit 64
}

seeds='' seconds=120 jobs=1 forget=false
while (($# > 0)); do
    case $1 in
        --help) usage && exit ;;
        --forget) forget=true && shift && continue ;;
        --seed | --seeds) seeds=${2:-} ;;
        --seconds) seconds=${2:-} ;;
        --jobs) jobs=${2:-} ;;
        *) refuse "there is no option $1; see --help" ;;
    esac
    shift 2 || refuse "$1 needs a value"
done
[[ $seeds =~ ^([0-9]{1,9})(\.\.([0-9]{1,9}))?$ ]] || refuse "say --seed N, or --seeds A..B"
first=$((10#${BASH_REMATCH[1]})) last=$((10#${BASH_REMATCH[3]:-${BASH_REMATCH[1]}}))
((first <= last)) || refuse "--seeds $seeds: the first seed is above the last"
[[ $seconds =~ ^[1-9][0-9]{1,3}$ ]] || refuse "--seconds is a number from 10 to 9999"
# Each run takes one of 18 blocks of ports.
[[ $jobs =~ ^([1-9]|1[0-6])$ ]] || refuse "--jobs is a number from 1 to 16"

if [[ -n ${ROOKERY_BIN:-} ]]; then
    ROOKERY_BIN=$(cd "$OLDPWD" && realpath -m "$ROOKERY_BIN")
    [[ -f $ROOKERY_BIN && -x $ROOKERY_BIN ]] || refuse "ROOKERY_BIN: $ROOKERY_BIN is no program"
else
    echo "building the server" >&2
    built=$(cargo build --locked --bins -p rookery -p rookery-features --message-format json-render-diagnostics)
    ROOKERY_BIN=$(program rookery)
fi
if [[ -z ${ROOKERY_CHAOS_RUNS:-} ]]; then
    echo "building the runs" >&2
    # shellcheck disable=SC2034 # `program` reads it.
    built=$(cargo test --locked --no-run -p rookery-tests --test chaos --message-format json-render-diagnostics)
    ROOKERY_CHAOS_RUNS=$(program 'chaos-[0-9a-f]*')
fi

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
mkdir -p "$target/chaos"
out=$(mktemp -d "$target/chaos/$(date +%m%d-%H%M%S).XXX")
# Copies, since a build meanwhile would replace the programs under the restarting nodes.
cp "$ROOKERY_BIN" "$out/rookery"
cp "$ROOKERY_CHAOS_RUNS" "$out/runs"
touch "$out/results"

run_seed() {
    local logs=$out/seed-$1 status=0 result
    mkdir "$logs"
    MIMALLOC_ALLOW_THP=0 RUST_BACKTRACE=0 ROOKERY_BIN=$out/rookery ROOKERY_SEED=$1 ROOKERY_CHAOS_SECONDS=$seconds ROOKERY_CHAOS_FORGET=$forget ROOKERY_CHAOS_LOGS=$logs \
        scripts/with-postgres "$out/runs" --ignored --nocapture --quiet random::a_seed_costs >"$logs/output.txt" 2>&1 || status=$?
    result=$(grep -m 1 "^seed $1: " "$logs/output.txt") || { result="seed $1: FAILED to run" && status=1; }
    ((status == 0)) || [[ $result == *FAILED* ]] || result="seed $1: FAILED after its verdict"
    ((status == 0)) || result+="; see $logs/output.txt"
    ((status == 0 || first < last)) || cat "$logs/output.txt" >&2
    echo "$result" | tee -a "$out/results"
}

export -f run_seed
export out seconds forget first last

# Each seed is a session. So it can be ended with its nodes and its database, and Linux divides the processors evenly between seeds.
finish() {
    local job
    for job in $(jobs -p); do kill -- "-$job" 2>/dev/null || true; done
    wait
    rm -f "$out/rookery" "$out/runs"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
echo "seeds $first to $last, $seconds s of faults each, $jobs at a time; the logs are in $out" >&2
for ((seed = first; seed <= last; seed++)); do
    while (($(jobs -rp | wc -l) >= jobs)); do wait -n || true; done
    setsid bash -c "run_seed $seed" </dev/null &
done
wait

count=$((last - first + 1)) passed=$(grep -c '^seed [0-9]*: ok' "$out/results" || true)
failed=$(sed -n 's/^seed \([0-9]*\): FAILED.*/\1/p' "$out/results" | sort -n | xargs)
echo "$passed of $count seeds passed in $SECONDS s${failed:+; failed: $failed}"
((passed == count))
