# promtool test rules alerts.test.yml
rule_files:
  - alerts.yml
evaluation_interval: 10s
tests:
  - interval: 15s
    input_series:
      - series: 'rookery_jobs_failed{job="rookery",instance="a"}'
        values: "3x60"
      - series: 'rookery_jobs_failed{job="rookery",instance="b"}'
        values: "3x60"
    alert_rule_test:
      - eval_time: 2m
        alertname: RookeryJobsFailed
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "3 jobs or webhooks have failed"
              action: "`rookery job list --failed` says why. Mend the cause, then `rookery job retry --all`; they are deleted after jobs.keep_failed."
  - name: a dead receiver and a broken function are reported within minutes, and a few retries among many webhooks are not
    interval: 15s
    input_series:
      - series: 'rookery_webhook_attempts_total{job="rookery",instance="a",endpoint="shop",outcome="retried"}'
        values: "0+1x60"
      - series: 'rookery_webhook_attempts_total{job="rookery",instance="a",endpoint="studio",outcome="retried"}'
        values: "0+1x60"
      - series: 'rookery_webhook_attempts_total{job="rookery",instance="a",endpoint="studio",outcome="done"}'
        values: "0+100x60"
      - series: 'rookery_function_failures_total{job="rookery",instance="a",module="cards"}'
        values: "0+1x60"
    alert_rule_test:
      - eval_time: 4m
        alertname: RookeryWebhooksRetried
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, endpoint: shop}
            exp_annotations:
              summary: "webhooks to shop are not accepted, and are being retried"
              action: "`rookery job list --waiting` has its answers. Is the service up, and has it the same secret? Then `rookery job retry ID` sends one at once."
      - eval_time: 4m
        alertname: RookeryFunctionsFail
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, module: cards}
            exp_annotations:
              summary: "functions, jobs, hooks or gates of cards keep failing"
              action: "The log has `a function failed`, with the function and its stack. If a new version is the cause, roll it back."
  - name: settings that differ for longer than a rolling change, and a version that one node does not compile
    interval: 1m
    input_series:
      - series: 'rookery_settings_differing{job="rookery",instance="a"}'
        values: "2x20"
      - series: 'rookery_settings_differing{job="rookery",instance="b"}'
        values: "2x20"
      - series: 'rookery_release_active{job="rookery",instance="b"}'
        values: "-1x20"
      - series: 'rookery_modules_outdated{job="rookery",instance="b"}'
        values: "1x20"
    alert_rule_test:
      - eval_time: 10m
        alertname: RookerySettingsDiffer
      - eval_time: 16m
        alertname: RookerySettingsDiffer
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "2 settings differ between the nodes of rookery"
              action: "`rookery status` names the keys and the nodes. Until they agree, what is paid, sent or deleted depends on the node that does it."
      - eval_time: 2m
        alertname: RookeryReleaseRefused
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: b}
            exp_annotations:
              summary: "b refuses the active release"
              action: "It lacks the page and the settings of that release. `rookery status` on that node says why."
      - eval_time: 2m
        alertname: RookeryModuleOutdated
      - eval_time: 6m
        alertname: RookeryModuleOutdated
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: b}
            exp_annotations:
              summary: "b serves an older version of a module"
              action: "It has not compiled the newest one. `rookery status` names the module, and the log of the node says why."
  - name: a healthy cluster is silent
    interval: 10s
    input_series:
      - series: 'rookery_store_up{job="rookery",instance="a"}'
        values: "1x60"
      - series: 'rookery_leader{job="rookery",instance="a"}'
        values: "1x60"
      - series: 'rookery_leader{job="rookery",instance="b"}'
        values: "0x60"
      - series: 'rookery_members{job="rookery",instance="a",state="ready"}'
        values: "2x60"
      - series: 'rookery_members{job="rookery",instance="b",state="ready"}'
        values: "2x60"
      - series: 'rookery_matches_lost_total{job="rookery",instance="a"}'
        values: "3x60"
    alert_rule_test:
      - {eval_time: 10m, alertname: RookeryStoreDown, exp_alerts: []}
      - {eval_time: 10m, alertname: RookeryNoLeader, exp_alerts: []}
      - {eval_time: 10m, alertname: RookeryMembersDisagree, exp_alerts: []}
      - {eval_time: 10m, alertname: RookeryMatchesLost, exp_alerts: []}
  - name: a database that goes away and a leader that nobody is
    interval: 10s
    input_series:
      - series: 'rookery_store_up{job="rookery",instance="a"}'
        values: "1x6 0x20"
      - series: 'rookery_leader{job="rookery",instance="a"}'
        values: "1x6 0x20"
    alert_rule_test:
      - eval_time: 2m
        alertname: RookeryStoreDown
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a cannot reach its database, or it takes no writes"
              action: "Zones, named and stored matches stand still after 10 s, the others play on. New accounts, matches, queues, worlds and stored chat are refused until it is back: look at the database. `rookery status` names the cause."
      - eval_time: 3m
        alertname: RookeryNoLeader
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "no node of rookery leads"
              action: "Missing zones are not started meanwhile. Is the database reachable from the nodes?"
  - name: two nodes that see different members
    interval: 10s
    input_series:
      - series: 'rookery_members{job="rookery",instance="a",state="ready"}'
        values: "3x30"
      - series: 'rookery_members{job="rookery",instance="b",state="ready"}'
        values: "3x6 2x24"
    alert_rule_test:
      - eval_time: 4m
        alertname: RookeryMembersDisagree
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "the nodes of rookery do not see the same members"
              action: "Run `rookery status` against two nodes: a partition, a blocked UDP port, or another secret."
  - name: matches that were lost
    interval: 10s
    input_series:
      - series: 'rookery_matches_lost_total{job="rookery",instance="a"}'
        values: "0x6 4x24"
    alert_rule_test:
      - eval_time: 2m
        alertname: RookeryMatchesLost
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "4 matches were lost in 5 minutes"
              action: "A node died with matches that had no copy. `rookery records` names them."
  - name: a new node has counted before its first scrape
    interval: 10s
    input_series:
      - {series: 'rookery_uptime_seconds{job="rookery",instance="a"}', values: "_x5 8+10x120"}
      - {series: 'rookery_matches_lost_total{job="rookery",instance="a"}', values: "_x5 3x120"}
      - {series: 'rookery_store_writes_lost_total{job="rookery",instance="a"}', values: "_x5 1x120"}
      - {series: 'rookery_match_parkings_total{job="rookery",instance="a",outcome="not_parked"}', values: "_x5 2x120"}
      - {series: 'rookery_match_parkings_total{job="rookery",instance="a",outcome="expired"}', values: "_x5 60x120"}
      - {series: 'rookery_matches_failed_total{job="rookery",instance="a"}', values: "_x5 60x120"}
      - {series: 'rookery_connections_refused_total{job="rookery",instance="a"}', values: "_x5 9x120"}
      - {series: 'rookery_function_failures_total{job="rookery",instance="a",module="cards"}', values: "_x5 7x120"}
    alert_rule_test:
      - eval_time: 2m
        alertname: RookeryMatchesLost
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "3 matches were lost in 5 minutes"
              action: "A node died with matches that had no copy. `rookery records` names them."
      - eval_time: 20m
        alertname: RookeryStoreWritesLost
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "the database has lost writes"
              action: "`rookery status` names the span. Matches play on, but purchases and other commits of that span are gone."
      - eval_time: 2m
        alertname: RookeryMatchesNotParked
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "a stop has lost 2 matches or their last events"
              action: "The log of that stop names them and the cause. Raise drain.deadline, and stop no node while the database is away."
      - eval_time: 2m
        alertname: RookeryParkedMatchesExpired
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "60 matches were parked for too long"
              action: "No node resumed them within matches.parked_for, so they have ended. `rookery records` names them, with the reason parked_too_long."
      - eval_time: 4m
        alertname: RookeryMatchesFailing
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "matches fail: 200m a second"
              action: "See RookeryTraps for the module; `rookery match show ID` has the reason."
      - eval_time: 4m
        alertname: RookeryClientsRefused
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a is full: connections of players are refused"
              action: "Add a node, or raise limits.connections. Is rookery_connections_max lower than that, raise the hard limit of open files."
      - eval_time: 4m
        alertname: RookeryFunctionsFail
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, module: cards}
            exp_annotations:
              summary: "functions, jobs, hooks or gates of cards keep failing"
              action: "The log has `a function failed`, with the function and its stack. If a new version is the cause, roll it back."
      - {eval_time: 7m, alertname: RookeryMatchesLost, exp_alerts: []}
      - {eval_time: 17m, alertname: RookeryMatchesNotParked, exp_alerts: []}
  - name: a node restarts at its address, and loses as many matches as in its last life
    interval: 10s
    input_series:
      - {series: 'rookery_uptime_seconds{job="rookery",instance="a"}', values: "9000+10x39 4+10x20"}
      - {series: 'rookery_matches_lost_total{job="rookery",instance="a"}', values: "3x60"}
    alert_rule_test:
      - {eval_time: 6m, alertname: RookeryMatchesLost, exp_alerts: []}
      - eval_time: 8m
        alertname: RookeryMatchesLost
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "3 matches were lost in 5 minutes"
              action: "A node died with matches that had no copy. `rookery records` names them."
  - name: old counts raise nothing when Prometheus starts, or has missed scrapes for ten minutes
    interval: 10s
    input_series:
      - {series: 'rookery_uptime_seconds{job="rookery",instance="a"}', values: "9000+10x29 stale _x59 9900+10x60"}
      - {series: 'rookery_matches_lost_total{job="rookery",instance="a"}', values: "3x29 stale _x59 3x60"}
      - {series: 'rookery_store_writes_lost_total{job="rookery",instance="a"}', values: "1x29 stale _x59 1x60"}
      - {series: 'rookery_match_parkings_total{job="rookery",instance="a",outcome="not_parked"}', values: "2x29 stale _x59 2x60"}
      - {series: 'rookery_match_parkings_total{job="rookery",instance="a",outcome="expired"}', values: "60x29 stale _x59 60x60"}
      - {series: 'rookery_matches_failed_total{job="rookery",instance="a"}', values: "60x29 stale _x59 60x60"}
      - {series: 'rookery_connections_refused_total{job="rookery",instance="a"}', values: "9x29 stale _x59 9x60"}
      - {series: 'rookery_function_failures_total{job="rookery",instance="a",module="cards"}', values: "7x29 stale _x59 7x60"}
    alert_rule_test:
      - {eval_time: 3m, alertname: RookeryMatchesLost, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryStoreWritesLost, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryMatchesNotParked, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryParkedMatchesExpired, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryMatchesFailing, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryClientsRefused, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryFunctionsFail, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryMatchesLost, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryStoreWritesLost, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryMatchesNotParked, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryParkedMatchesExpired, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryMatchesFailing, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryClientsRefused, exp_alerts: []}
      - {eval_time: 18m, alertname: RookeryFunctionsFail, exp_alerts: []}
  - name: an old node begins series with counts
    interval: 10s
    input_series:
      - {series: 'rookery_uptime_seconds{job="rookery",instance="a"}', values: "9000+10x200"}
      - {series: 'rookery_function_failures_total{job="rookery",instance="a",module="cards"}', values: "_x100 7x100"}
      - {series: 'rookery_webhook_attempts_total{job="rookery",instance="a",endpoint="shop",outcome="retried"}', values: "_x100 3 4 5x98"}
      - {series: 'rookery_tickets{job="rookery",instance="a",queue="duel"}', values: "_x20 2x180"}
      - {series: 'rookery_ticket_wait_seconds_count{job="rookery",instance="a",queue="duel"}', values: "_x100 2x100"}
    alert_rule_test:
      - eval_time: 19m
        alertname: RookeryFunctionsFail
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, module: cards}
            exp_annotations:
              summary: "functions, jobs, hooks or gates of cards keep failing"
              action: "The log has `a function failed`, with the function and its stack. If a new version is the cause, roll it back."
      - eval_time: 20m
        alertname: RookeryWebhooksRetried
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, endpoint: shop}
            exp_annotations:
              summary: "webhooks to shop are not accepted, and are being retried"
              action: "`rookery job list --waiting` has its answers. Is the service up, and has it the same secret? Then `rookery job retry ID` sends one at once."
      - {eval_time: 20m, alertname: RookeryQueueStands, exp_alerts: []}
      - {eval_time: 23m, alertname: RookeryFunctionsFail, exp_alerts: []}
  - name: matches without a backup, in a cluster and on a node that is alone
    interval: 10s
    input_series:
      - {series: 'rookery_matches_without_backup{job="rookery",instance="a"}', values: "3x20"}
      - {series: 'rookery_members{job="rookery",instance="a",state="ready"}', values: "2x20"}
      - {series: 'rookery_matches_without_backup{job="alone",instance="b"}', values: "3x20"}
      - {series: 'rookery_members{job="alone",instance="b",state="ready"}', values: "1x20"}
    alert_rule_test:
      - eval_time: 3m
        alertname: RookeryMatchesWithoutBackup
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: a}
            exp_annotations:
              summary: "3 matches of a have no backup"
              action: "`rookery match list` shows which. Look for nodes that are full, older, or cannot compile the module."
  - name: a node that is cut off from the database, one that lacks a right, and one in an outage for all
    interval: 10s
    input_series:
      - {series: 'rookery_store_fault{job="rookery",instance="a",cause="unreachable"}', values: "1x9"}
      - {series: 'rookery_store_fault{job="rookery",instance="a",cause="denied"}', values: "0x9"}
      - {series: 'rookery_store_down_here{job="rookery",instance="a"}', values: "1x9"}
      - {series: 'rookery_store_fault{job="rookery",instance="b",cause="denied"}', values: "1x9"}
      - {series: 'rookery_store_up{job="rookery",instance="b"}', values: "1x9"}
      - {series: 'rookery_store_fault{job="rookery",instance="c",cause="unreachable"}', values: "1x9"}
      - {series: 'rookery_store_down_here{job="rookery",instance="c"}', values: "0x9"}
      - {series: 'rookery_store_up{job="rookery",instance="c"}', values: "0x9"}
    alert_rule_test:
      - eval_time: 1m
        alertname: RookeryNodeCannotWrite
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a, cause: unreachable}
            exp_annotations:
              summary: "a cannot write although the database runs (unreachable)"
              action: "Check the way from this node to the host of its store.url. `rookery status` has the database's own words."
          - exp_labels: {severity: page, job: rookery, instance: b, cause: denied}
            exp_annotations:
              summary: "b cannot write although the database runs (denied)"
              action: "Grant its user the right to read and write all tables. `rookery status` has the database's own words."
  - name: lost writes and two primaries
    interval: 10s
    input_series:
      - {series: 'rookery_store_writes_lost_total{job="rookery",instance="a"}', values: "0x3 1x5"}
      - {series: 'rookery_store_split{job="rookery",instance="a"}', values: "1x9"}
      - {series: 'rookery_store_split{job="rookery",instance="b"}', values: "0x5 1 0x2"}
    alert_rule_test:
      - eval_time: 1m
        alertname: RookeryStoreWritesLost
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "the database has lost writes"
              action: "`rookery status` names the span. Matches play on, but purchases and other commits of that span are gone."
      - eval_time: 1m
        alertname: RookeryTwoPrimaries
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a writes nothing, because PostgreSQL has two primaries"
              action: "Let its store.url lead to the new primary. If all nodes have stopped, choose one with `rookery store choose`."
  - name: ends that wait
    interval: 10s
    input_series:
      - {series: 'rookery_match_ends_overdue{job="rookery",instance="a"}', values: "2x9"}
      - {series: 'rookery_match_ends_overdue{job="rookery",instance="b"}', values: "0x4 1x4"}
    alert_rule_test:
      - eval_time: 1m
        alertname: RookeryMatchEndsOverdue
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "2 matches of a are over and not paid"
              action: "Their ends wait for the database. Keep the node running until it reaches it: `rookery status` and the node's log say more."
  - name: matches that are not being saved
    interval: 10s
    input_series:
      - {series: 'rookery_matches_unsaved{job="rookery",instance="a"}', values: "2x20"}
      - {series: 'rookery_matches_unsaved{job="rookery",instance="b"}', values: "1x3 0x16"}
    alert_rule_test:
      - eval_time: 3m
        alertname: RookeryMatchesUnsaved
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: a}
            exp_annotations:
              summary: "2 stored matches of a are not being saved"
              action: "`rookery status` says which, and why."
  - name: matches in which something waits
    interval: 10s
    input_series:
      - {series: 'rookery_matches_waiting{job="rookery",instance="a"}', values: "2x20"}
      - {series: 'rookery_matches_waiting{job="rookery",instance="b"}', values: "1x3 0x16"}
    alert_rule_test:
      - eval_time: 2m
        alertname: RookeryMatchesWaiting
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: a}
            exp_annotations:
              summary: "Mail, transfers or leaves wait in 2 matches of a"
              action: "Players may be between zones. `rookery status` says which matches, and why."
  - name: matches that stay parked
    interval: 10s
    input_series:
      - {series: 'rookery_matches_parked{job="rookery",instance="a"}', values: "500 2x19"}
    alert_rule_test:
      - eval_time: 3m
        alertname: RookeryMatchesStayParked
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "2 parked matches are not resumed"
              action: "`rookery status` has the cause and the way out."
  - name: matches that are not restored, beside a restart that resumes and restores all within a minute
    interval: 10s
    input_series:
      - {series: 'rookery_matches_unrestored{job="rookery",instance="a"}', values: "0 3x19"}
      - {series: 'rookery_matches_unrestored{job="rookery",instance="b"}', values: "0x12 9x5 0"}
      - {series: 'rookery_matches_parked{job="rookery",instance="b"}', values: "0x12 500 400 300 200 100 0"}
      - {series: 'rookery_matches_unwakeable{job="rookery",instance="b"}', values: "0x19"}
    alert_rule_test:
      - eval_time: 3m
        alertname: RookeryMatchesNotRestored
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a cannot restore 3 matches that it has taken over"
              action: "`rookery status` has the cause and the way out."
      - {eval_time: 170s, alertname: RookeryMatchesStayParked, exp_alerts: []}
      - {eval_time: 3m, alertname: RookeryMatchesCannotWake, exp_alerts: []}
  - name: sleeping matches that cannot be woken
    interval: 10s
    input_series:
      - {series: 'rookery_matches_unwakeable{job="rookery",instance="a"}', values: "0 2x19"}
      - {series: 'rookery_matches_overslept{job="rookery",instance="a"}', values: "0 5x19"}
    alert_rule_test:
      - eval_time: 3m
        alertname: RookeryMatchesOverslept
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "The timers of 5 sleeping matches are late"
              action: "No node has room or time to wake them. `rookery status` shows which nodes are full."
      - eval_time: 3m
        alertname: RookeryMatchesCannotWake
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "2 sleeping matches cannot be woken"
              action: "`rookery match list --sleeping unwakeable` lists them, and `rookery match show` says why."
  - name: a node whose content stands still
    interval: 10s
    input_series:
      - series: 'rookery_content_version{job="rookery",instance="a"}'
        values: "7x6 8x30"
      - series: 'rookery_content_version{job="rookery",instance="b"}'
        values: "7x36"
    alert_rule_test:
      - eval_time: 1m
        alertname: RookeryContentStale
        exp_alerts: []
      - eval_time: 4m
        alertname: RookeryContentStale
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery}
            exp_annotations:
              summary: "a node of rookery has shared content of more than a minute ago"
              action: "It compares with the database every 5 s: does that node reach it (rookery_store_up)? Matches on it read old values."
  - name: a node that is gone, and then all
    interval: 10s
    input_series:
      - series: 'up{job="rookery",instance="a"}'
        values: "1x6 0x30"
      - series: 'up{job="rookery",instance="b"}'
        values: "1x18 0x18"
      - series: 'rookery_build_info{job="rookery",instance="b",version="0.1.0"}'
        values: "1x18 stale"
    alert_rule_test:
      - eval_time: 2m
        alertname: RookeryNodeDown
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a does not answer"
              action: "Its process is gone, its machine is, or its operators' listener is not reachable from Prometheus. `rookery status` against another node says what the others see."
      - eval_time: 2m
        alertname: RookeryClusterDown
        exp_alerts: []
      - eval_time: 5m
        alertname: RookeryClusterDown
        exp_alerts:
          - exp_labels: {severity: page}
            exp_annotations:
              summary: "no node of Rookery answers"
              action: "Nobody can play. Are the nodes running, and does Prometheus find them (targets, the operators' token)? A node that cannot start says why in the last lines of its log."
  - name: a queue in which nobody is ever matched, beside one that works
    interval: 1m
    input_series:
      - series: 'rookery_tickets{job="rookery",instance="a",queue="duel"}'
        values: "2x30"
      - series: 'rookery_tickets{job="rookery",instance="a",queue="arena"}'
        values: "5x30"
      - series: 'rookery_tickets{job="rookery",instance="a",queue="chess"}'
        values: "1x30"
      - series: 'rookery_ticket_wait_seconds_count{job="rookery",instance="a",queue="duel"}'
        values: "0x30"
      - series: 'rookery_ticket_wait_seconds_count{job="rookery",instance="a",queue="arena"}'
        values: "0+3x30"
      - series: 'rookery_ticket_wait_seconds_count{job="rookery",instance="a",queue="chess"}'
        values: "0x30"
    alert_rule_test:
      - eval_time: 25m
        alertname: RookeryQueueStands
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, queue: duel}
            exp_annotations:
              summary: "queue duel: players wait and nobody has been matched for 10 minutes"
              action: "GET /v1/queues names who forms it: nobody, if the database is away. Is the queue's module published, and are min_players and match_on such that those who wait can meet?"
  - name: a full node, and a players' certificate that nobody renews
    interval: 10s
    input_series:
      - series: 'rookery_connections_refused_total{job="rookery",instance="a"}'
        values: "0+5x60"
      - series: 'rookery_connections_refused_total{job="rookery",instance="b"}'
        values: "3x60"
      - series: 'rookery_tls_certificate_expiry_timestamp_seconds{job="rookery",instance="a"}'
        values: "86400x60"
      - series: 'rookery_tls_certificate_lifetime_seconds{job="rookery",instance="a"}'
        values: "7776000x60"
      - series: 'rookery_tls_certificate_expiry_timestamp_seconds{job="rookery",instance="b"}'
        values: "0x60"
    alert_rule_test:
      - eval_time: 5m
        alertname: RookeryClientsRefused
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a is full: connections of players are refused"
              action: "Add a node, or raise limits.connections. Is rookery_connections_max lower than that, raise the hard limit of open files."
      - eval_time: 5m
        alertname: RookeryTlsCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: a}
            exp_annotations:
              summary: "a: the certificate that players are shown ends soon"
              action: "With tls.acme.domains, rookery status says why it is not renewed. Otherwise replace the files of tls.cert and tls.key; no restart is needed. When it has ended, browsers refuse the node."
  - name: certificates are judged by their lifetime
    interval: 1m
    input_series:
      - series: 'rookery_tls_certificate_expiry_timestamp_seconds{job="rookery",instance="2-of-7-days"}'
        values: "172800x70"
      - series: 'rookery_tls_certificate_lifetime_seconds{job="rookery",instance="2-of-7-days"}'
        values: "604800x70"
      - series: 'rookery_tls_certificate_expiry_timestamp_seconds{job="rookery",instance="1-of-7-days"}'
        values: "86400x70"
      - series: 'rookery_tls_certificate_lifetime_seconds{job="rookery",instance="1-of-7-days"}'
        values: "604800x70"
      - series: 'rookery_tls_certificate_expiry_timestamp_seconds{job="rookery",instance="14-of-90-days"}'
        values: "1209600x70"
      - series: 'rookery_tls_certificate_lifetime_seconds{job="rookery",instance="14-of-90-days"}'
        values: "7776000x70"
      - series: 'rookery_tls_certificate_expiry_timestamp_seconds{job="rookery",instance="30-of-365-days"}'
        values: "2592000x70"
      - series: 'rookery_tls_certificate_lifetime_seconds{job="rookery",instance="30-of-365-days"}'
        values: "31536000x70"
      - series: 'rookery_acme_overdue{job="rookery",instance="a"}'
        values: "1x70"
      - series: 'rookery_acme_overdue{job="rookery",instance="b"}'
        values: "0x40 1x30"
    alert_rule_test:
      - eval_time: 5m
        alertname: RookeryTlsCertificateEnds
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: 1-of-7-days}
            exp_annotations:
              summary: "1-of-7-days: the certificate that players are shown ends soon"
              action: "With tls.acme.domains, rookery status says why it is not renewed. Otherwise replace the files of tls.cert and tls.key; no restart is needed. When it has ended, browsers refuse the node."
          - exp_labels: {severity: warn, job: rookery, instance: 14-of-90-days}
            exp_annotations:
              summary: "14-of-90-days: the certificate that players are shown ends soon"
              action: "With tls.acme.domains, rookery status says why it is not renewed. Otherwise replace the files of tls.cert and tls.key; no restart is needed. When it has ended, browsers refuse the node."
      - eval_time: 65m
        alertname: RookeryCertificateOverdue
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: a}
            exp_annotations:
              summary: "a: the certificate has been missing or due for renewal for an hour"
              action: "rookery status has the authority's reason. Check DNS and ports 443 and 80, then send SIGHUP to try again."
  - name: nodes that are cut off, silent or short of room
    interval: 10s
    input_series:
      - series: 'rookery_cut_off{job="rookery",instance="a"}'
        values: "1x60"
      - series: 'rookery_matches_stranded{job="rookery",instance="a"}'
        values: "1x60"
      - series: 'rookery_irreplaceable{job="rookery",instance="a"}'
        values: "1x60"
      - series: 'rookery_matches_awaiting_room{job="rookery",instance="a"}'
        values: "1x60"
    alert_rule_test:
      - eval_time: 6m
        alertname: RookeryCutOff
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "a is cut off"
              action: "It takes no players, and its /readyz says why. Is its peer port open for UDP, and are its seeds right?"
      - eval_time: 6m
        alertname: RookeryMatchesStranded
        exp_alerts:
          - exp_labels: {severity: page, job: rookery}
            exp_annotations:
              summary: "1 matches wait for nodes that are silent"
              action: "`rookery status` names the nodes. Start them again, or `rookery node forget --silent` if they are dead."
      - eval_time: 6m
        alertname: RookeryIrreplaceable
        exp_alerts:
          - exp_labels: {severity: warn, job: rookery, instance: a}
            exp_annotations:
              summary: "the cluster would not survive the death of a"
              action: "The other nodes lack the memory, mappings or processor time for its matches (`rookery status` says which): add a node."
      - eval_time: 6m
        alertname: RookeryNoRoom
        exp_alerts:
          - exp_labels: {severity: page, job: rookery, instance: a}
            exp_annotations:
              summary: "1 matches of a wait for room"
              action: "It took them over, and no node has the memory or mappings to run them. Nothing is lost yet: add a node."
