# Alert rules for Steadfast. ops/README.md says how to use and adapt them, and docs/reference/metrics.md what the metrics mean.
# "critical" should wake somebody up. "warning" can wait for the morning.

groups:
  - name: steadfast-server
    rules:
      - alert: SteadfastDown
        expr: up{job=~".*steadfast.*"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Prometheus cannot scrape the server. If it is down and no other node replaces it, no workflow progresses.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastMetricsAbsent
        expr: absent(steadfast_ready)
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Prometheus has no metrics of any Steadfast server
          description: The server is down, or Prometheus no longer scrapes it. No other alert about it can fire.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastNotReady
        expr: steadfast_ready == 0 unless on (job, instance) steadfast_site_waiting == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} accepts no work"
          description: The server runs, but cannot write. Its path /readyz says why.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastRestarting
        expr: changes(process_start_time_seconds[30m]) >= 3 and on (job, instance) last_over_time(steadfast_ready[30m])
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} starts again and again"
          description: The server has started {{ $value }} times in 30 minutes. Its log or its supervisor says why it ends.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      # service_errors also counts queries that no worker answers in time, and calls that the server does not have.
      # On a quiet server, a single error is a large share. So this also needs ten.
      - alert: SteadfastErrors
        expr: |
          sum by (job, instance) (rate(service_error_with_type{error_type=~"serviceerror_(Unavailable|Internal)"}[5m]))
            / (sum by (job, instance) (rate(service_requests{service_name="frontend", operation!="GetSystemInfo"}[5m]))
              - sum by (job, instance) (rate(service_error_with_type{error_type="serviceerror_PermissionDenied"}[5m]))
              or sum by (job, instance) (rate(service_requests{service_name="frontend", operation!="GetSystemInfo"}[5m]))) > 0.01
            and sum by (job, instance) (increase(service_error_with_type{error_type=~"serviceerror_(Unavailable|Internal)"}[5m])) >= 10
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} fails calls"
          description: "{{ $value | humanizePercentage }} of all calls end with an error of the server."
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastCallsRefused
        expr: sum by (namespace, resource_exhausted_cause) (rate(service_errors_resource_exhausted[5m])) > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A limit refuses calls in {{ $labels.namespace }}
          description: >-
            The server refuses {{ $value | humanize }} calls per second with the cause
            {{ $labels.resource_exhausted_cause }}. SDKs repeat them, so work is late.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      # A single refusal is somebody's mistake. A program with a revoked or expired key tries again and again.
      - alert: SteadfastAccessRefused
        expr: sum by (job, instance) (rate(service_error_with_type{error_type="serviceerror_PermissionDenied"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps refusing a caller"
          description: >-
            A key, a token or a certificate has expired, was revoked, or lacks a role. `steadfast audit --outcome refused` says
            who calls, and why the server refuses.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastSlowCalls
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(steadfast_call_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} answers slowly"
          description: One call in a hundred takes longer than {{ $value | humanizeDuration }}. Long polls do not count.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastSlowCommits
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (rate(persistence_latency_bucket{operation="Commit"}[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} writes slowly"
          description: One commit in a hundred takes longer than {{ $value | humanizeDuration }}. The disk is slow or busy.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      - alert: SteadfastCommitsFail
        expr: sum by (job, instance) (increase(persistence_errors{operation="Commit"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: The store of {{ $labels.instance }} has refused writes
          description: The callers got an error, and nothing that was acknowledged is lost. The usual cause is a full disk.
          runbook_url: http://localhost:8233/runbooks/full-disk

      - alert: SteadfastDiskAlmostFull
        expr: steadfast_disk_free_bytes / steadfast_disk_size_bytes < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is almost full
          description: "{{ $value | humanizePercentage }} of the disk is free. On a full disk, the server refuses all changes."
          runbook_url: http://localhost:8233/runbooks/full-disk

      - alert: SteadfastDiskFullSoon
        expr: |
          steadfast_disk_free_bytes and (
            steadfast_disk_free_bytes / steadfast_disk_size_bytes < 0.02
            or steadfast_disk_free_bytes / steadfast_disk_size_bytes < 0.4
              and predict_linear(steadfast_disk_free_bytes[1h], 4 * 3600) < 0
          )
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.instance }} will be full soon
          description: >-
            {{ $value | humanize1024 }}B are free: less than 2 % of the disk, or less than four hours at the present rate.
          runbook_url: http://localhost:8233/runbooks/full-disk

      - alert: SteadfastOpenFilesNearLimit
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) steadfast_ready
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has almost as many connections as it may have"
          description: It uses {{ $value | humanizePercentage }} of its limit for open files.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

      # Some certificates last only a day, so this also waits for the last sixth of the certificate's life.
      - alert: SteadfastCertificateExpires
        expr: |
          tls_certificate_expiry_timestamp_seconds - time()
            < clamp_max((tls_certificate_expiry_timestamp_seconds - tls_certificate_start_timestamp_seconds) / 6, 14 * 24 * 3600)
            and on (job, instance) steadfast_ready
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ if eq $labels.certificate "client_ca" }}A client CA{{ else }}The TLS certificate{{ end }} of {{ $labels.instance }} expires soon
          description: >-
            {{ if gt $value 0.0 }}It expires in {{ $value | humanizeDuration }}.{{ else }}It has expired.{{ end }}
            Clients that depend on it cannot connect after its end. Replace the files: the server reads them again
            without a restart.
          runbook_url: http://localhost:8233/runbooks/slow-or-failing-server

  # Each node serves these metrics for the whole cluster. Give each cluster a job of its own.
  - name: steadfast-storage
    rules:
      - alert: SteadfastDiskFillsUp
        expr: min by (job) (steadfast_disk_full_in_seconds) < 7 * 86400
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.job }} fills up
          description: "At the present growth of the database, it is full in {{ $value | humanizeDuration }}."
          runbook_url: http://localhost:8233/runbooks/full-disk

      - alert: SteadfastBucketFails
        expr: steadfast_cold_bucket_up == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A bucket of the cold store fails for {{ $labels.instance }}
          description: "Closed runs stay in the database, and cold histories may be unreadable. The page Storage has the error."
          runbook_url: http://localhost:8233/runbooks/cold-store

      - alert: SteadfastPackUnreadable
        expr: max by (job) (steadfast_cold_packs_unreadable) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Packs of the cold store of {{ $labels.job }} are missing or damaged
          description: "Packs found so far: {{ $value }}. `steadfast cold check` finds all of them."
          runbook_url: http://localhost:8233/runbooks/cold-store

      - alert: SteadfastMoverBehind
        expr: |
          steadfast_cold_mover_behind_seconds > 6 * 3600 and delta(steadfast_cold_mover_behind_seconds[1h]) >= 0
          or steadfast_cold_mover_stalled_seconds > 15 * 60 unless on (job, instance) steadfast_cold_bucket_up == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Closed runs do not move to the cold store on {{ $labels.instance }}
          description: "They are safe in the database, which grows meanwhile. The page Storage says why."
          runbook_url: http://localhost:8233/runbooks/cold-store

  - name: steadfast-cluster
    rules:
      - alert: SteadfastNodeFenced
        expr: sum by (job) (increase(steadfast_cluster_fences_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: A node of {{ $labels.job }} was fenced
          description: It crashed, froze or lost the database. A fence itself loses nothing. The page Nodes of the web UI says which one it was.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastNodeUnreachable
        expr: max by (job) (steadfast_cluster_nodes_unreachable) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Nodes of {{ $labels.job }} cannot reach each other
          description: Calls for the shards of a node that does not answer fail on the other nodes.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastShardsWithoutOwner
        expr: min by (job) (steadfast_cluster_shards_without_owner) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Shards of {{ $labels.job }} have no owner
          description: "No node runs the workflows of {{ $value }} of the 64 shards."
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastTwoPrimaries
        expr: max by (job) (steadfast_database_two_primaries) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Two databases of {{ $labels.job }} accept writes
          description: Each may have commits that the other lacks. Keep the promoted one, and stop the old primary.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastStandbyMissing
        expr: max by (job) (steadfast_database_standbys_missing) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The database of {{ $labels.job }} misses a standby
          description: If commits wait for it, SteadfastNotReady fires, too. Otherwise the database keeps its log for that standby.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastStandbyLagging
        expr: max by (job) (steadfast_database_standby_lag_seconds) > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A standby of the database of {{ $labels.job }} lags
          description: It is {{ $value | humanizeDuration }} behind. A failover to it would take long, or lose work.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastDatabaseHostDown
        expr: max by (job) (steadfast_database_hosts_down) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Cassandra host of {{ $labels.job }} does not answer
          description: Work goes on while two of three replicas answer. Start the host again, or replace it, before a second one fails.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastDatabaseHostUnsafe
        expr: max by (job) (steadfast_database_hosts_unsafe) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A Cassandra host of {{ $labels.job }} acknowledges writes before they are on disk
          description: A power failure may lose acknowledged work, and no node starts. The page Nodes names the host and the setting.
          runbook_url: http://localhost:8233/runbooks/failing-node

      - alert: SteadfastCheckpointsFailing
        expr: increase(steadfast_cassandra_checkpoints_failed_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Checkpoints of {{ $labels.instance }} keep failing
          description: No commit is lost, but the node keeps commits in memory until a checkpoint succeeds. Its log has the cause.
          runbook_url: http://localhost:8233/runbooks/failing-node

  # Give the nodes of both sites the same job.
  - name: steadfast-sites
    rules:
      - alert: SteadfastNoSiteWorks
        expr: max by (job) (steadfast_site_waiting) == 1 unless max by (job) (steadfast_ready) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No site of {{ $labels.job }} works
          description: Nodes wait for their site to become active, and no node of the active site accepts work.
          runbook_url: http://localhost:8233/runbooks/lost-site

      - alert: SteadfastSiteGuardRunsOut
        expr: min by (job) (steadfast_site_guard_left_seconds / steadfast_site_guard_seconds and steadfast_site_lag_seconds > steadfast_site_guard_seconds / 4) < 0.5
        labels:
          severity: critical
        annotations:
          summary: The guard is about to stop {{ $labels.job }}
          description: The other site confirms no commits, and less than half of the guard is left.
          runbook_url: http://localhost:8233/runbooks/lost-site

      - alert: SteadfastSiteUnreachable
        expr: min by (job) (steadfast_site_other_reachable) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The other site of {{ $labels.job }} cannot be reached
          description: If the active site is lost now, the other one may lack recent work.
          runbook_url: http://localhost:8233/runbooks/lost-site

      - alert: SteadfastSiteNotFollowing
        expr: min by (job) (steadfast_site_other_standby and steadfast_site_other_reachable == 1) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The other site of {{ $labels.job }} is not a standby
          description: It gets no commits, so it cannot take over. It needs a rewind.
          runbook_url: http://localhost:8233/runbooks/lost-site

      - alert: SteadfastSiteLagging
        expr: max by (job) (steadfast_site_lag_seconds and steadfast_site_other_standby == 1) > 30
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The other site of {{ $labels.job }} lags
          description: It is {{ $value | humanizeDuration }} behind. A take-over would lose the work of that time.
          runbook_url: http://localhost:8233/runbooks/lost-site

  - name: steadfast-workflows
    rules:
      # The events of the last 15 minutes, for alerts that must fire at the first one. increase() alone misses what happens
      # before the first scrape of a series. So the whole value counts if the series is new, or if the server has just started.
      # A series is new only if Prometheus scraped the server 15 minutes ago and did not find it.
      - record: steadfast:workflow_failed:increase15m
        expr: |
          workflow_failed unless last_over_time(workflow_failed[5m] offset 15m)
              and on (job, instance) last_over_time(steadfast_ready[5m] offset 15m)
            or workflow_failed and on (job, instance) time() - process_start_time_seconds < 900
            or increase(workflow_failed[15m])
      - record: steadfast:workflow_timeout:increase15m
        expr: |
          workflow_timeout unless last_over_time(workflow_timeout[5m] offset 15m)
              and on (job, instance) last_over_time(steadfast_ready[5m] offset 15m)
            or workflow_timeout and on (job, instance) time() - process_start_time_seconds < 900
            or increase(workflow_timeout[15m])
      - record: steadfast:failed_workflow_tasks:increase15m
        expr: |
          failed_workflow_tasks unless last_over_time(failed_workflow_tasks[5m] offset 15m)
              and on (job, instance) last_over_time(steadfast_ready[5m] offset 15m)
            or failed_workflow_tasks and on (job, instance) time() - process_start_time_seconds < 900
            or increase(failed_workflow_tasks[15m])

      # One node of a cluster serves this gauge. The minute keeps the alert on while another one takes over.
      - alert: SteadfastWorkflowsStuck
        expr: max by (namespace, workflowType, problem) (max_over_time(steadfast_workflows_stuck{problem!="Nondeterminism"}[1m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.workflowType }} workflows are stuck in {{ $labels.namespace }}"
          description: >-
            Workflows that do not progress by themselves: {{ $value }}. Their problem is {{ $labels.problem }}. The overview
            page of the web UI says why, and so does `steadfast why`.
          runbook_url: http://localhost:8233/runbooks/stuck-workflow

      - alert: SteadfastWorkflowsFailed
        expr: |
          sum by (namespace, workflowType) (steadfast:workflow_failed:increase15m + steadfast:workflow_timeout:increase15m) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.workflowType }} workflows have failed in {{ $labels.namespace }}"
          description: 'Runs that have failed or timed out in the last 15 minutes: about {{ $value | printf "%.0f" }}.'
          runbook_url: http://localhost:8233/runbooks/stuck-workflow

      # Workers report only the first failure of a task. The gauge keeps the alert on for as long as a workflow is stuck.
      - alert: SteadfastNonDeterminism
        expr: |
          max by (namespace, workflowType) (max_over_time(steadfast_workflows_stuck{problem="Nondeterminism"}[1m])) > 0
            or sum by (namespace, workflowType) (steadfast:failed_workflow_tasks:increase15m{failure="NonDeterministicError"}) > 0
        labels:
          severity: critical
        annotations:
          summary: The code of {{ $labels.workflowType }} does not match its histories in {{ $labels.namespace }}
          description: >-
            Workers cannot replay running workflows, most likely since a deployment. These workflows wait until a worker
            with matching code runs.
          runbook_url: http://localhost:8233/runbooks/non-determinism

      # Single failures are normal, because activities are retried. This needs five, and one more for every four successes.
      - alert: SteadfastActivitiesFailing
        expr: |
          sum by (namespace, activityType) (increase(activity_task_fail[10m]) or increase(activity_task_timeout[10m]))
            >= 5 + sum by (namespace, activityType) (increase(activity_success[10m])) / 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.activityType }} activities keep failing in {{ $labels.namespace }}"
          description: About {{ $value | printf "%.0f" }} attempts have failed or timed out in the last 10 minutes.
          runbook_url: http://localhost:8233/runbooks/failing-activity

      - alert: SteadfastBacklogOld
        expr: max by (namespace, taskqueue, task_type) (approximate_backlog_age_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Tasks wait long in {{ $labels.taskqueue }} in {{ $labels.namespace }}
          description: The oldest {{ $labels.task_type | toLower }} task has waited {{ $value | humanizeDuration }} for a worker.
          runbook_url: http://localhost:8233/runbooks/growing-backlog

      - alert: SteadfastNoWorker
        expr: sum by (namespace, taskqueue, task_type) (steadfast_task_queue_tasks_without_worker) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No worker polls {{ $labels.taskqueue }} in {{ $labels.namespace }}
          description: "{{ $labels.task_type }} tasks that wait: {{ $value }}. They continue as soon as a worker polls."
          runbook_url: http://localhost:8233/runbooks/growing-backlog

      - alert: SteadfastJobsWait
        expr: max by (namespace, queue) (steadfast_jobs_waiting_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: No worker takes jobs from {{ $labels.queue }} in {{ $labels.namespace }}
          description: Jobs wait, and no worker has taken one for {{ $value | humanizeDuration }}.
          runbook_url: http://localhost:8233/runbooks/stuck-jobs

      - alert: SteadfastJobsFail
        expr: |
          sum by (namespace, queue) (rate(steadfast_jobs_ended_total{state="failed"}[10m]))
            / sum by (namespace, queue) (rate(steadfast_jobs_ended_total[10m])) > 0.25
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Jobs fail in {{ $labels.queue }} in {{ $labels.namespace }}
          description: "{{ $value | humanizePercentage }} of the jobs that end have failed for good."
          runbook_url: http://localhost:8233/runbooks/stuck-jobs

      # The level "info" is for limits and pauses that work as designed. SteadfastJobsWait covers missing workers.
      - alert: SteadfastJobsStuck
        expr: |
          max by (namespace, queue, problem) (max_over_time(steadfast_job_problems{level!="info", problem!="NoJobWorker"}[1m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Jobs of {{ $labels.queue }} in {{ $labels.namespace }} need attention
          description: "Jobs with the problem {{ $labels.problem }}: {{ $value }}. The overview page of the web UI says why."
          runbook_url: http://localhost:8233/runbooks/stuck-jobs

      - alert: SteadfastFunctionsStuck
        expr: max by (namespace, function, problem) (max_over_time(steadfast_function_problems{level="warning"}[1m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Runs of {{ $labels.function }} are stuck in {{ $labels.namespace }}
          description: "Runs with the problem {{ $labels.problem }}: {{ $value }}. The overview page of the web UI says why."
          runbook_url: http://localhost:8233/runbooks/stuck-functions

      - alert: SteadfastFunctionsFailed
        expr: max by (namespace, function) (max_over_time(steadfast_function_problems{level="error"}[1m])) > 0
        labels:
          severity: warning
        annotations:
          summary: Runs of {{ $labels.function }} have failed in {{ $labels.namespace }}
          description: "Runs that have failed in the last 24 hours with an error not seen before: {{ $value }}."
          runbook_url: http://localhost:8233/runbooks/stuck-functions

      # The state is left out, and the five minutes bridge a restart, so that only a success or a pause ends the alert.
      - alert: SteadfastRecurringWorkFails
        expr: max by (namespace, kind, id, queue) (max_over_time(steadfast_recurring_problems[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: The {{ $labels.kind }} {{ $labels.id }} in {{ $labels.namespace }} is failing or overdue
          description: Its last run has failed, or a due time has had no success within the grace period. The overview page of the web UI says why.
          runbook_url: http://localhost:8233/runbooks/recurring-work
