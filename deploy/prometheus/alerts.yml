# Alerts for a Rookery cluster. Each says what it means and what to do first; docs/reference/troubleshooting.md has the rest.
groups:
  - name: rookery
    rules:
      # `increase` misses what a counter had at its first scrape. So for a node that is younger than the window, the rules take the counter
      # itself. These three do that also for a series that an older node has begun within the window.
      - record: rookery:function_failures:increase5m
        expr: |
          (rookery_function_failures_total and on (job, instance) rookery_uptime_seconds < 300)
          or (rookery_function_failures_total unless rookery_function_failures_total offset 5m
            and on (job, instance) rookery_uptime_seconds offset 5m)
          or increase(rookery_function_failures_total[5m])
      - record: rookery:webhook_attempts:increase15m
        expr: |
          (rookery_webhook_attempts_total and on (job, instance) rookery_uptime_seconds < 900)
          or (rookery_webhook_attempts_total unless rookery_webhook_attempts_total offset 15m
            and on (job, instance) rookery_uptime_seconds offset 15m)
          or increase(rookery_webhook_attempts_total[15m])
      - record: rookery:tickets_matched:increase10m
        expr: |
          (rookery_ticket_wait_seconds_count and on (job, instance) rookery_uptime_seconds < 600)
          or (rookery_ticket_wait_seconds_count unless rookery_ticket_wait_seconds_count offset 10m
            and on (job, instance) rookery_uptime_seconds offset 10m)
          or increase(rookery_ticket_wait_seconds_count[10m])
      - alert: RookeryNodeDown
        expr: up{job=~".*rookery.*"} == 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          action: "Its process is gone, its machine is, or its operators' listener is not reachable from Prometheus. `rookery status` against another node says what the others see."
      - alert: RookeryClusterDown
        expr: absent(rookery_build_info)
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "no node of Rookery answers"
          action: "Nobody can play. Are the nodes running, and does Prometheus find them (targets, the operators' token)? A node that cannot start says why in the last lines of its log."
      - alert: RookeryStoreDown
        expr: rookery_store_up == 0
        for: 15s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} cannot reach its database, or it takes no writes"
          action: "Zones, named and stored matches stand still after 10 s, the others play on. New accounts, matches, queues, worlds and stored chat are refused until it is back: look at the database. `rookery status` names the cause."
      - alert: RookeryNodeCannotWrite
        expr: rookery_store_fault == 1 and on (job, instance) (rookery_store_down_here == 1 or rookery_store_up == 1)
        for: 15s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} cannot write although the database runs ({{ $labels.cause }})"
          action: >-
            {{ if eq $labels.cause "unreachable" }}Check the way from this node to the host of its store.url.
            {{- else if eq $labels.cause "login" }}Let the database accept the user and password of its store.url.
            {{- else if eq $labels.cause "connections" }}Lower store.connections, or raise max_connections.
            {{- else if eq $labels.cause "read_only" }}Let its store.url lead to the primary, and make its user writable.
            {{- else if eq $labels.cause "denied" }}Grant its user the right to read and write all tables.
            {{- else }}Check the database's standby, disk and locks.{{ end }} `rookery status` has the database's own words.
      - alert: RookeryStoreWritesLost
        expr: |
          sum by (job) (
            (rookery_store_writes_lost_total and on (job, instance) rookery_uptime_seconds < 3600)
            or increase(rookery_store_writes_lost_total[1h])
          ) > 0
        labels:
          severity: page
        annotations:
          summary: "the database has lost writes"
          action: "`rookery status` names the span. Matches play on, but purchases and other commits of that span are gone."
      - alert: RookeryTwoPrimaries
        expr: rookery_store_split == 1
        for: 15s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} writes nothing, because PostgreSQL has two primaries"
          action: "Let its store.url lead to the new primary. If all nodes have stopped, choose one with `rookery store choose`."
      - alert: RookeryMembersDisagree
        expr: max by (job) (rookery_members{state="ready"}) != min by (job) (rookery_members{state="ready"})
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "the nodes of {{ $labels.job }} do not see the same members"
          action: "Run `rookery status` against two nodes: a partition, a blocked UDP port, or another secret."
      - alert: RookeryMemberDead
        expr: sum by (job, instance) (rookery_members{state=~"suspect|dead"}) > 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} sees a member that does not answer"
          action: "Start the node again. If it will not return, `rookery node forget NAME`: it is out of the list 15 minutes after its death."
      - alert: RookeryNoLeader
        expr: sum by (job) (rookery_leader) == 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "no node of {{ $labels.job }} leads"
          action: "Missing zones are not started meanwhile. Is the database reachable from the nodes?"
      - alert: RookeryTwoLeaders
        expr: sum by (job) (rookery_leader) > 1
        for: 30s
        labels:
          severity: warn
        annotations:
          summary: "more than one node of {{ $labels.job }} believes that it leads"
          action: "Harmless for the data, since each action is a compare-and-swap; a node stands still or its clock runs wild."
      - alert: RookerySettingsDiffer
        expr: max by (job) (rookery_settings_differing) > 0
        for: 15m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} settings differ between the nodes of {{ $labels.job }}"
          action: "`rookery status` names the keys and the nodes. Until they agree, what is paid, sent or deleted depends on the node that does it."
      - alert: RookeryModuleOutdated
        expr: rookery_modules_outdated > 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} serves an older version of a module"
          action: "It has not compiled the newest one. `rookery status` names the module, and the log of the node says why."
      - alert: RookeryReleaseRefused
        expr: rookery_release_active < 0
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} refuses the active release"
          action: "It lacks the page and the settings of that release. `rookery status` on that node says why."
      - alert: RookeryContentStale
        expr: min by (job) (rookery_content_version) < max by (job) (rookery_content_version offset 1m)
        for: 30s
        labels:
          severity: warn
        annotations:
          summary: "a node of {{ $labels.job }} has shared content of more than a minute ago"
          action: "It compares with the database every 5 s: does that node reach it (rookery_store_up)? Matches on it read old values."
      - alert: RookeryMatchesLost
        expr: |
          sum by (job) (
            (rookery_matches_lost_total and on (job, instance) rookery_uptime_seconds < 300)
            or increase(rookery_matches_lost_total[5m])
          ) > 0
        labels:
          severity: page
        annotations:
          summary: "{{ $value | humanize }} matches were lost in 5 minutes"
          action: "A node died with matches that had no copy. `rookery records` names them."
      - alert: RookeryMatchesWithoutBackup
        expr: rookery_matches_without_backup > 0 and on (job, instance) rookery_members{state="ready"} > 1
        for: 2m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} matches of {{ $labels.instance }} have no backup"
          action: "`rookery match list` shows which. Look for nodes that are full, older, or cannot compile the module."
      - alert: RookeryMatchEndsOverdue
        expr: rookery_match_ends_overdue > 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} matches of {{ $labels.instance }} are over and not paid"
          action: "Their ends wait for the database. Keep the node running until it reaches it: `rookery status` and the node's log say more."
      - alert: RookeryMatchesUnsaved
        expr: rookery_matches_unsaved > 0
        for: 2m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} stored matches of {{ $labels.instance }} are not being saved"
          action: "`rookery status` says which, and why."
      - alert: RookeryMatchesWaiting
        expr: rookery_matches_waiting > 0
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "Mail, transfers or leaves wait in {{ $value }} matches of {{ $labels.instance }}"
          action: "Players may be between zones. `rookery status` says which matches, and why."
      - alert: RookeryMatchesStayParked
        expr: max by (job) (rookery_matches_parked) > 0
        for: 2m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} parked matches are not resumed"
          action: "`rookery status` has the cause and the way out."
      - alert: RookeryMatchesNotRestored
        expr: rookery_matches_unrestored > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} cannot restore {{ $value }} matches that it has taken over"
          action: "`rookery status` has the cause and the way out."
      - alert: RookeryMatchesNotParked
        expr: |
          sum by (job) (
            (rookery_match_parkings_total{outcome="not_parked"} and on (job, instance) rookery_uptime_seconds < 900)
            or increase(rookery_match_parkings_total{outcome="not_parked"}[15m])
          ) > 0
        labels:
          severity: warn
        annotations:
          summary: "a stop has lost {{ $value | humanize }} matches or their last events"
          action: "The log of that stop names them and the cause. Raise drain.deadline, and stop no node while the database is away."
      - alert: RookeryParkedMatchesExpired
        expr: |
          sum by (job) (
            (rookery_match_parkings_total{outcome="expired"} and on (job, instance) rookery_uptime_seconds < 900)
            or increase(rookery_match_parkings_total{outcome="expired"}[15m])
          ) > 0
        labels:
          severity: warn
        annotations:
          summary: "{{ $value | humanize }} matches were parked for too long"
          action: "No node resumed them within matches.parked_for, so they have ended. `rookery records` names them, with the reason parked_too_long."
      - alert: RookeryMatchesCannotWake
        expr: max by (job) (rookery_matches_unwakeable) > 0
        for: 2m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} sleeping matches cannot be woken"
          action: "`rookery match list --sleeping unwakeable` lists them, and `rookery match show` says why."
      - alert: RookeryMatchesOverslept
        expr: max by (job) (rookery_matches_overslept) > 0
        for: 2m
        labels:
          severity: warn
        annotations:
          summary: "The timers of {{ $value }} sleeping matches are late"
          action: "No node has room or time to wake them. `rookery status` shows which nodes are full."
      - alert: RookeryCutOff
        expr: rookery_cut_off == 1
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} is cut off"
          action: "It takes no players, and its /readyz says why. Is its peer port open for UDP, and are its seeds right?"
      - alert: RookeryMatchesStranded
        expr: max by (job) (rookery_matches_stranded) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} matches wait for nodes that are silent"
          action: "`rookery status` names the nodes. Start them again, or `rookery node forget --silent` if they are dead."
      - alert: RookeryIrreplaceable
        expr: rookery_irreplaceable == 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "the cluster would not survive the death of {{ $labels.instance }}"
          action: "The other nodes lack the memory, mappings or processor time for its matches (`rookery status` says which): add a node."
      - alert: RookeryNoRoom
        expr: rookery_matches_awaiting_room > 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} matches of {{ $labels.instance }} wait for room"
          action: "It took them over, and no node has the memory or mappings to run them. Nothing is lost yet: add a node."
      - alert: RookeryMatchesFailing
        expr: |
          sum by (job) (
            (rookery_matches_failed_total and on (job, instance) rookery_uptime_seconds < 300)
            or increase(rookery_matches_failed_total[5m])
          ) / 300 > 0.1
        for: 2m
        labels:
          severity: warn
        annotations:
          summary: "matches fail: {{ $value | humanize }} a second"
          action: "See RookeryTraps for the module; `rookery match show ID` has the reason."
      - alert: RookeryTraps
        expr: sum by (job, module, kind) (rate(rookery_match_traps_total[5m])) > 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.module }} is cut off for {{ $labels.kind }}"
          action: "The module has a fault or is attacked; the node logs each call, and `rookery match show ID` has the last ones."
      - alert: RookeryTicksLate
        expr: sum by (job, instance) (rate(rookery_match_tick_late_total[5m])) > 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} is late with ticks"
          action: "Too many or too heavy matches for its processors: add a node, or look at rookery_match_event_seconds."
      - alert: RookeryZonesMissing
        expr: max by (job) (rookery_zones{state="missing"}) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $value }} zones do not run"
          action: "`rookery status` says why: a module that is not published, a parked zone, or no node that could take them."
      - alert: RookeryTicketsWaitLong
        expr: histogram_quantile(0.95, sum by (job, queue, le) (rate(rookery_ticket_wait_seconds_bucket[10m]))) > 60
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "queue {{ $labels.queue }}: one player of twenty waits over a minute"
          action: "Few players, or a skill window that widens too slowly."
      - alert: RookeryQueueStands
        expr: min_over_time(max by (job, queue) (rookery_tickets)[10m:1m]) >= 2 unless sum by (job, queue) (rookery:tickets_matched:increase10m) > 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "queue {{ $labels.queue }}: players wait and nobody has been matched for 10 minutes"
          action: "GET /v1/queues names who forms it: nobody, if the database is away. Is the queue's module published, and are min_players and match_on such that those who wait can meet?"
      - alert: RookeryStoreSlow
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(rookery_store_seconds_bucket[5m]))) > 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} waits for its database"
          action: "Operations end with an error after 3 s (PostgreSQL) or 6 s (SQLite)."
      - alert: RookeryFalseSuspicions
        expr: sum by (job, instance) (rate(rookery_false_suspicions_total[10m])) > 0.01
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} suspects members that live"
          action: "A starved node or a lossy network between them."
      - alert: RookeryPeersRefused
        expr: sum by (job, instance) (increase(rookery_peers_refused_total[10m])) > 0
        for: 10m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }} refuses peers"
          action: "A node with another secret or cluster name; the log names both fingerprints."
      - alert: RookeryCertificateEnds
        expr: rookery_mesh_certificate_expiry_timestamp_seconds > 0 and rookery_mesh_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }}: its certificate for the mesh ends within a week"
          action: "Replace the files of cluster.cert and cluster.key; no restart is needed. When it has ended, peers refuse it at the next connection."
      - alert: RookeryTlsCertificateEnds
        expr: >-
          (rookery_tls_certificate_expiry_timestamp_seconds > 0) - time()
          < clamp_max(rookery_tls_certificate_lifetime_seconds / 6, 15 * 86400)
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }}: the certificate that players are shown ends soon"
          action: "With tls.acme.domains, rookery status says why it is not renewed. Otherwise replace the files of tls.cert and tls.key; no restart is needed. When it has ended, browsers refuse the node."
      - alert: RookeryCertificateOverdue
        expr: rookery_acme_overdue > 0
        for: 1h
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.instance }}: the certificate has been missing or due for renewal for an hour"
          action: "rookery status has the authority's reason. Check DNS and ports 443 and 80, then send SIGHUP to try again."
      - alert: RookeryClientsRefused
        expr: |
          sum by (job, instance) (
            (rookery_connections_refused_total and on (job, instance) rookery_uptime_seconds < 300)
            or increase(rookery_connections_refused_total[5m])
          ) > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} is full: connections of players are refused"
          action: "Add a node, or raise limits.connections. Is rookery_connections_max lower than that, raise the hard limit of open files."
      - alert: RookeryJobsFailed
        expr: max by (job) (rookery_jobs_failed) > 0
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value }} jobs or webhooks have failed"
          action: "`rookery job list --failed` says why. Mend the cause, then `rookery job retry --all`; they are deleted after jobs.keep_failed."
      - alert: RookeryWebhooksRetried
        # The waits double, so one webhook alone is tried five times within two minutes.
        expr: |
          sum by (job, endpoint) (rookery:webhook_attempts:increase15m{outcome="retried"}) > 4.5
          and sum by (job, endpoint) (rookery:webhook_attempts:increase15m{outcome="retried"})
            > 0.2 * sum by (job, endpoint) (rookery:webhook_attempts:increase15m)
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "webhooks to {{ $labels.endpoint }} are not accepted, and are being retried"
          action: "`rookery job list --waiting` has its answers. Is the service up, and has it the same secret? Then `rookery job retry ID` sends one at once."
      - alert: RookeryFunctionsFail
        expr: sum by (job, module) (rookery:function_failures:increase5m) > 4.5
        for: 1m
        labels:
          severity: warn
        annotations:
          summary: "functions, jobs, hooks or gates of {{ $labels.module }} keep failing"
          action: "The log has `a function failed`, with the function and its stack. If a new version is the cause, roll it back."
      - alert: RookeryJobsMultiply
        expr: sum by (job) (rate(rookery_jobs_held_total[5m])) > 0
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "jobs that make further jobs are put off, because too many wait"
          action: "`rookery job list --waiting` names the function. Publish a version that makes fewer, or raise jobs.waiting_max."
      - alert: RookeryJobsLate
        expr: max by (job) (rookery_jobs_late_seconds) > 60
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "jobs or webhooks begin {{ $value }} s late"
          action: "`rookery job list --waiting` shows for which function or endpoint. Does it answer? If it is only slow, raise its at_once."
      - alert: RookeryDiscoveryFails
        expr: sum by (job, source) (rate(rookery_discovery_failures_total[10m])) > 0.05
        for: 15m
        labels:
          severity: warn
        annotations:
          summary: "{{ $labels.source }} look-ups fail"
          action: "A node that loses everyone would not find them again: check cluster.seeds and cluster.dns."
      - alert: RookerySlowClients
        expr: sum by (job) (rate(rookery_client_slow_closed_total[5m])) > 1
        for: 5m
        labels:
          severity: warn
        annotations:
          summary: "{{ $value | humanize }} clients a second are closed for reading too slowly"
          action: "A module that sends too much, or a full uplink of the node."
