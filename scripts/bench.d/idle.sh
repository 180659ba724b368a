# shellcheck shell=bash disable=SC2034,SC2154
# What idle nodes ask of PostgreSQL, as PostgreSQL counts it, and how soon a killed node's matches run again. The cluster has two modules, two
# queues and tables of 100,000 rows. `--only 3,24` chooses the sizes.

bench_idle() {
    local nodes who sizes
    compare rookery
    : "${rounds:=1}" "${seconds:=60}" "${warmup:=10}"
    mapfile -t sizes < <(chosen 3 24)
    for nodes in "${sizes[@]}"; do
        for ((round = 1; round <= rounds; round++)); do
            for who in $(in_turn "$round" "${contenders[@]}"); do
                say "$nodes nodes of ${heading[$who]}, round $round"
                ROOKERY_POSTGRES_PRELOAD=pg_stat_statements scripts/with-postgres \
                    bash -euo pipefail -c '. scripts/bench.d/idle.sh; idle_cluster "$@"' idle \
                    "$(realpath "$(binary_of "$who")")" "$nodes" "$warmup" "$seconds" >"$scratch/$who.$nodes.$round" ||
                    complaints=$((complaints + 1))
            done
        done
        head_of_rows "$nodes idle nodes"
        row 'statements a second, a node' "$nodes" statements '' most:4
        row 'statements a second, the busiest node' "$nodes" statements_most '' most:4
        if [[ $nodes == "${sizes[0]}" ]]; then
            row 'rows read a second, a node' "$nodes" rows_read ''
            row 'rows returned a second, a node' "$nodes" rows_returned ''
        else
            row 'rows read a second, a node' "$nodes" rows_read '' "most:$(figures rookery "${sizes[0]}" rows_read | median)"
            row 'rows returned a second, a node' "$nodes" rows_returned '' "most:$(figures rookery "${sizes[0]}" rows_returned | median)"
        fi
        row "a killed node's stored matches run again after" "$nodes" after_kill_s s
        row '… after the end of its lease' "$nodes" after_lease_s s
        echo
    done
}

idle_sql() { psql --no-psqlrc --quiet --no-align --tuples-only -v ON_ERROR_STOP=1 "$ROOKERY_TEST_POSTGRES" "$@"; }

# idle_node NUMBER: starts a node, and sets `ops` to its address. Each has a role of its own, by which its statements are counted.
idle_node() {
    local name=idle$1 line=''
    idle_sql -c "create role $name superuser login password 'idle'"
    env ROOKERY_NODE__NAME="$name" ROOKERY_NODE__DATA_DIR="$folder/$name" ROOKERY_NODE__WITHOUT=backups \
        ROOKERY_LISTEN__CLIENT=127.0.0.1:0 ROOKERY_LISTEN__PEER=127.0.0.1:0 ROOKERY_LISTEN__OPS=127.0.0.1:0 \
        ROOKERY_STORE__URL="postgres://$name:idle@${ROOKERY_TEST_POSTGRES#*@}" ROOKERY_STORE__CONNECTIONS=4 \
        ROOKERY_CLUSTER__SECRET='a secret that only this measurement knows' ROOKERY_CLUSTER__SEEDS="$seed" \
        ROOKERY_QUEUES__ONE__MODULE=duel ROOKERY_QUEUES__OTHER__MODULE=duel ROOKERY_MATCHES__EMPTY_AFTER=1h \
        "$program" node >"$folder/$name.out" 2>"$folder/$name.err" &
    pids[$1]=$!
    disown
    until line=$(grep -s -m1 '^rookery ready ' "$folder/$name.out"); do
        kill -0 "${pids[$1]}" 2>/dev/null || { tail -n 20 "$folder/$name.err" >&2 && return 1; }
        sleep 0.1
    done
    line+=' ' ops=${line#* ops=} ops=http://${ops%% *}
    [[ -n $seed ]] || { seed=${line#* peer=} && seed=${seed%% *}; }
}

# Rows that stay as they are: nothing in them is due.
idle_fill() {
    idle_sql <<'END'
create temporary view many as select lpad(n::text, 26, '0') as id, (select now_ms from clock) - 600000 - n as at from generate_series(1, 100000) as n;
insert into players (id, name, created_at) select id, id, at from many;
insert into matches (id, kind, module, digest, durability, params, seed, limits, invited, private, owner, owner_generation, epoch,
                     incarnation, status, created_at, ended_at)
    select id, 'match', 'duel', repeat('0', 64), 'memory', '', 0, '{}', '[]', false, 'idle1', 1, 1, 0, 'ended', at, at from many;
insert into revocations select id, at from many;
insert into sanctions (player, kind, reason, author, at, changed_at) select id, 'mute', '', '', at, at from many;
insert into jobs (id, lane, kind, module, target, data, created_at, due_at, run_at, attempts)
    select id, 'duel/later', 'function', 'duel', 'later', 'null', at, at + 86400000, at + 86400000, 0 from many;
vacuum analyze;
END
}

# idle_cluster PROGRAM NODES WARMUP SECONDS: prints one line of JSON. It runs under scripts/with-postgres.
idle_cluster() {
    local number before began_ms elapsed killed_ms
    local read='select (select sum(seq_tup_read) from pg_stat_user_tables) + (select sum(idx_tup_read) from pg_stat_user_indexes)'
    program=$1 folder=$(mktemp -d) pids=() seed=''
    trap 'kill -KILL "${pids[@]}" 2>/dev/null || true; sleep 0.5; rm -rf "$folder"' EXIT
    idle_sql -c 'create extension pg_stat_statements' -c 'alter system set autovacuum = off' -c 'select pg_reload_conf()' >/dev/null
    idle_node 1
    idle_fill
    "$program" module publish examples/duel/duel.wasm --ops "$ops" >/dev/null
    "$program" module publish tests/guests/ledger/ledger.wasm --ops "$ops" >/dev/null
    for ((number = 2; number <= $2; number++)); do idle_node "$number"; done
    # Autovacuum is off, since it reads rows too. With statistics the planner knows how small the table of nodes is.
    idle_sql -c 'analyze nodes, leases'
    # A connection reports its rows up to 10 s late.
    sleep $(($3 + 10))
    before=$(idle_sql -c "$read")
    began_ms=$(idle_sql -c 'select now_ms from clock, pg_stat_statements_reset()')
    elapsed="((select now_ms from clock) - $began_ms) * 0.001"
    sleep "$4"
    idle_sql -c "with nodes as (select sum(calls) / ($elapsed) as calls, sum(rows) / ($elapsed) as rows from pg_stat_statements
                                where userid::regrole::text like 'idle%' group by userid)
                 select format('{\"statements\":%s,\"statements_most\":%s,\"rows_returned\":%s,\"rows_read\":%s,', round(avg(calls), 2),
                     round(max(calls), 2), round(avg(rows), 2), round((($read) - $before) / ($elapsed) / $2, 2)) from nodes" | tr -d '\n'
    [[ -z ${ROOKERY_BENCH_VERBOSE:-} ]] || idle_sql >&2 -c "select round(sum(calls) / ($elapsed) / $2, 3),
        left(regexp_replace(min(query), '\s+', ' ', 'g'), 120) from pg_stat_statements where userid::regrole::text like 'idle%'
        group by queryid order by 1 desc"

    until [[ $(idle_sql -c "select count(*) from matches where owner = 'idle1' and status = 'running' and ended_at is null") != 0 ]]; do
        "$program" match create ledger --ops "$ops" >/dev/null
    done
    sleep 2
    killed_ms=$(idle_sql -c 'select now_ms from clock')
    kill -KILL "${pids[1]}"
    unset 'pids[1]'
    idle_sql <<END
set statement_timeout = '120s';
do 'begin
    while exists (select from matches where ended_at is null and (owner = ''idle1'' or status <> ''running'')) loop
        perform pg_sleep(0.02);
    end loop;
end';
select format('"after_kill_s":%s,"after_lease_s":%s}', round((now_ms - $killed_ms) / 1000.0, 2), round((now_ms - renewed_at) / 1000.0 - 10, 2))
    from clock, nodes where name = 'idle1';
END
}
