# Tests of the alert rules:
#
#     promtool test rules ops/prometheus/alerts.test.yml
#
# A series has one value for each minute. In each test, the rule must fire for what is called "bad", and for nothing else.

rule_files:
  - alerts.yml

tests:
  - name: a server is down for longer than a restart
    interval: 1m
    input_series:
      - series: 'up{job="steadfast", instance="bad"}'
        values: '1 0x10 1x5'
      - series: 'up{job="steadfast", instance="restarted"}'
        values: '1 1 1 0 1x10'
      - series: 'up{job="other", instance="other"}'
        values: '0x15'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastDown", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastDown", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
      - expr: count by (instance) (ALERTS{alertname="SteadfastDown", alertstate="firing"})
        eval_time: 13m
        exp_samples: []

  - name: the metrics are gone
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1x10 stale'
    promql_expr_test:
      - expr: count by (severity) (ALERTS{alertname="SteadfastMetricsAbsent", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (severity) (ALERTS{alertname="SteadfastMetricsAbsent", alertstate="firing"})
        eval_time: 22m
        exp_samples: [{ labels: '{severity="critical"}', value: 1 }]

  - name: a server is not ready
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1 0x10'
      - series: 'steadfast_ready{job="steadfast", instance="moment"}'
        values: '1 1 1 0 1x10'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastNotReady", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastNotReady", alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: a server starts again and again
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1x60'
      - series: 'steadfast_ready{job="steadfast", instance="upgraded"}'
        values: '1x60'
      - series: 'process_start_time_seconds{job="steadfast", instance="bad"}'
        values: '0 60 120 180x10'
      - series: 'process_start_time_seconds{job="steadfast", instance="upgraded"}'
        values: '0 60x10'
      - series: 'process_start_time_seconds{job="steadfast", instance="other-program"}'
        values: '0+60x10'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastRestarting", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastRestarting", alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: calls fail, and not by their callers' fault
    interval: 1m
    input_series:
      - series: 'service_requests{job="steadfast", instance="quiet", service_name="frontend"}'
        values: '0+10x20'
      - series: 'service_error_with_type{job="steadfast", instance="quiet", error_type="serviceerror_Unavailable"}'
        values: '0+1x20'
      - series: 'service_requests{job="steadfast", instance="bad", service_name="frontend"}'
        values: '0+9000x20'
      # Strangers do not hide the failures.
      - series: 'service_error_with_type{job="steadfast", instance="bad", error_type="serviceerror_PermissionDenied"}'
        values: '0+8000x20'
      - series: 'service_requests{job="steadfast", instance="rare", service_name="frontend"}'
        values: '0+1000x20'
      - series: 'service_requests{job="steadfast", instance="open", service_name="frontend"}'
        values: '0+1000x20'
      - series: 'service_error_with_type{job="steadfast", instance="open", error_type="serviceerror_Unavailable"}'
        values: '0+20x20'
      - series: 'service_requests{job="steadfast", instance="callers", service_name="frontend"}'
        values: '0+1000x20'
      - series: 'service_error_with_type{job="steadfast", instance="bad", error_type="serviceerror_Unavailable"}'
        values: '0+20x20'
      - series: 'service_error_with_type{job="steadfast", instance="rare", error_type="serviceerror_Internal"}'
        values: '0+5x20'
      - series: 'service_error_with_type{job="steadfast", instance="callers", error_type="serviceerror_NotFound"}'
        values: '0+500x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastErrors", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastErrors", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }, { labels: '{instance="open"}', value: 1 }]

  - name: a limit refuses calls
    interval: 1m
    input_series:
      - series: 'service_errors_resource_exhausted{namespace="bad"}'
        values: '0+100x30'
      - series: 'service_errors_resource_exhausted{namespace="rare"}'
        values: '0+10x30'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastCallsRefused", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastCallsRefused", alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }]

  - name: access control refuses a caller again and again
    interval: 1m
    input_series:
      - series: 'service_error_with_type{instance="bad", error_type="serviceerror_PermissionDenied"}'
        values: '0+1x20'
      - series: 'service_error_with_type{instance="once", error_type="serviceerror_PermissionDenied"}'
        values: '0x11 30x10'
      - series: 'service_error_with_type{instance="other-error", error_type="serviceerror_NotFound"}'
        values: '0+1x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastAccessRefused", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastAccessRefused", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: calls are slow
    interval: 1m
    input_series:
      - series: 'steadfast_call_duration_seconds_bucket{job="steadfast", instance="bad", le="1"}'
        values: '0+900x20'
      - series: 'steadfast_call_duration_seconds_bucket{job="steadfast", instance="bad", le="5"}'
        values: '0+1000x20'
      - series: 'steadfast_call_duration_seconds_bucket{job="steadfast", instance="bad", le="+Inf"}'
        values: '0+1000x20'
      - series: 'steadfast_call_duration_seconds_bucket{job="steadfast", instance="good", le="1"}'
        values: '0+995x20'
      - series: 'steadfast_call_duration_seconds_bucket{job="steadfast", instance="good", le="5"}'
        values: '0+1000x20'
      - series: 'steadfast_call_duration_seconds_bucket{job="steadfast", instance="good", le="+Inf"}'
        values: '0+1000x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastSlowCalls", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastSlowCalls", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: commits are slow
    interval: 1m
    input_series:
      - series: 'persistence_latency_bucket{job="steadfast", instance="bad", operation="Commit", le="0.5"}'
        values: '0+900x20'
      - series: 'persistence_latency_bucket{job="steadfast", instance="bad", operation="Commit", le="5"}'
        values: '0+1000x20'
      - series: 'persistence_latency_bucket{job="steadfast", instance="bad", operation="Commit", le="+Inf"}'
        values: '0+1000x20'
      - series: 'persistence_latency_bucket{job="steadfast", instance="good", operation="Commit", le="0.5"}'
        values: '0+995x20'
      - series: 'persistence_latency_bucket{job="steadfast", instance="good", operation="Commit", le="5"}'
        values: '0+1000x20'
      - series: 'persistence_latency_bucket{job="steadfast", instance="good", operation="Commit", le="+Inf"}'
        values: '0+1000x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastSlowCommits", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastSlowCommits", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: one commit fails
    interval: 1m
    input_series:
      - series: 'persistence_errors{job="steadfast", instance="bad", operation="Commit"}'
        values: '0 0 0 1x20'
      - series: 'persistence_errors{job="steadfast", instance="long-ago", operation="Commit"}'
        values: '7x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastCommitsFail", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastCommitsFail", alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
      - expr: count by (instance) (ALERTS{alertname="SteadfastCommitsFail", alertstate="firing"})
        eval_time: 15m
        exp_samples: []

  - name: a disk is almost full
    interval: 1m
    input_series:
      - series: 'steadfast_disk_size_bytes{job="steadfast", instance="bad"}'
        values: '1000x60'
      - series: 'steadfast_disk_size_bytes{job="steadfast", instance="good"}'
        values: '1000x60'
      - series: 'steadfast_disk_free_bytes{job="steadfast", instance="bad"}'
        values: '90x20'
      - series: 'steadfast_disk_free_bytes{job="steadfast", instance="good"}'
        values: '110x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastDiskAlmostFull", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastDiskAlmostFull", alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: a disk fills fast, or has nearly no room
    interval: 1m
    input_series:
      - series: 'steadfast_disk_size_bytes{job="steadfast", instance="bad"}'
        values: '1000x60'
      - series: 'steadfast_disk_size_bytes{job="steadfast", instance="bad-full"}'
        values: '1000x60'
      - series: 'steadfast_disk_size_bytes{job="steadfast", instance="slow"}'
        values: '1000x60'
      - series: 'steadfast_disk_size_bytes{job="steadfast", instance="roomy"}'
        values: '1000x60'
      - series: 'steadfast_disk_free_bytes{job="steadfast", instance="bad"}'
        values: '390-2x60'
      - series: 'steadfast_disk_free_bytes{job="steadfast", instance="bad-full"}'
        values: '10x60'
      - series: 'steadfast_disk_free_bytes{job="steadfast", instance="slow"}'
        values: '390-1x60'
      - series: 'steadfast_disk_free_bytes{job="steadfast", instance="roomy"}'
        values: '900-5x60'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastDiskFullSoon", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastDiskFullSoon", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }, { labels: '{instance="bad-full"}', value: 1 }]

  - name: open files are near their limit
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1x60'
      - series: 'steadfast_ready{job="steadfast", instance="good"}'
        values: '1x60'
      - series: 'process_open_fds{job="steadfast", instance="bad"}'
        values: '900x20'
      - series: 'process_max_fds{job="steadfast", instance="bad"}'
        values: '1000x20'
      - series: 'process_open_fds{job="steadfast", instance="good"}'
        values: '700x20'
      - series: 'process_max_fds{job="steadfast", instance="good"}'
        values: '1000x20'
      - series: 'process_open_fds{job="steadfast", instance="other-program"}'
        values: '900x20'
      - series: 'process_max_fds{job="steadfast", instance="other-program"}'
        values: '1000x20'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastOpenFilesNearLimit", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastOpenFilesNearLimit", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: a certificate expires in a week, and is renewed
    interval: 1m
    input_series:
      - series: 'tls_certificate_start_timestamp_seconds{job="steadfast", instance="bad"}'
        values: '-7171200x20 0x10'
      - series: 'tls_certificate_start_timestamp_seconds{job="steadfast", instance="good"}'
        values: '-31536000x30'
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1x60'
      - series: 'steadfast_ready{job="steadfast", instance="good"}'
        values: '1x60'
      - series: 'tls_certificate_expiry_timestamp_seconds{job="steadfast", instance="bad"}'
        values: '604800x20 7776000x10'
      - series: 'tls_certificate_expiry_timestamp_seconds{job="steadfast", instance="good"}'
        values: '7776000x30'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastCertificateExpires", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="SteadfastCertificateExpires", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
      - expr: count by (instance) (ALERTS{alertname="SteadfastCertificateExpires", alertstate="firing"})
        eval_time: 25m
        exp_samples: []

  - name: a client CA expires before the server's certificate
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1x30'
      - series: 'tls_certificate_start_timestamp_seconds{job="steadfast", instance="bad", certificate="server"}'
        values: '-7171200x30'
      - series: 'tls_certificate_start_timestamp_seconds{job="steadfast", instance="bad", certificate="client_ca"}'
        values: '-7171200x30'
      - series: 'tls_certificate_expiry_timestamp_seconds{job="steadfast", instance="bad", certificate="server"}'
        values: '7776000x30'
      - series: 'tls_certificate_expiry_timestamp_seconds{job="steadfast", instance="bad", certificate="client_ca"}'
        values: '604800x30'
    promql_expr_test:
      - expr: count by (certificate) (ALERTS{alertname="SteadfastCertificateExpires", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{certificate="client_ca"}', value: 1 }]

  - name: a certificate lasts a day
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="bad"}'
        values: '1x70'
      - series: 'steadfast_ready{job="steadfast", instance="good"}'
        values: '1x70'
      - series: 'tls_certificate_start_timestamp_seconds{job="steadfast", instance="bad"}'
        values: '-75600x30'
      - series: 'tls_certificate_expiry_timestamp_seconds{job="steadfast", instance="bad"}'
        values: '10800x30'
      - series: 'tls_certificate_start_timestamp_seconds{job="steadfast", instance="good"}'
        values: '-57600x30'
      - series: 'tls_certificate_expiry_timestamp_seconds{job="steadfast", instance="good"}'
        values: '28800x30'
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SteadfastCertificateExpires", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]

  - name: workflows stay stuck
    interval: 1m
    input_series:
      - series: 'steadfast_workflows_stuck{namespace="bad", workflowType="Order", problem="ActivityFails"}'
        values: '3x20 stale'
      - series: 'steadfast_workflows_stuck{namespace="deployment", workflowType="Order", problem="NoWorker"}'
        values: '0x10 40x5 0x10'
      - series: 'steadfast_workflows_stuck{namespace="own-alert", workflowType="Order", problem="Nondeterminism"}'
        values: '1x30'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastWorkflowsStuck", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastWorkflowsStuck", alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastWorkflowsStuck", alertstate="firing"})
        eval_time: 22m
        exp_samples: []
    alert_rule_test:
      - alertname: SteadfastWorkflowsStuck
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, namespace: bad, workflowType: Order, problem: ActivityFails }
            exp_annotations:
              summary: Order workflows are stuck in bad
              description: >-
                Workflows that do not progress by themselves: 3. Their problem is ActivityFails. The overview page of the web
                UI says why, and so does `steadfast why`.
              runbook_url: http://localhost:8233/runbooks/stuck-workflow

  - name: one workflow fails, also as the first value of a series and just after a restart
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="a"}'
        values: '1x70'
      - series: 'steadfast_ready{job="steadfast", instance="b"}'
        values: '1x70'
      - series: 'process_start_time_seconds{job="steadfast", instance="a"}'
        values: '-9000x70'
      - series: 'process_start_time_seconds{job="steadfast", instance="b"}'
        values: '-9000x29 1790x40'
      - series: 'workflow_failed{job="steadfast", instance="a", namespace="bad", workflowType="Order"}'
        values: '0x29 1x40'
      - series: 'workflow_timeout{job="steadfast", instance="a", namespace="bad", workflowType="Order"}'
        values: '0x70'
      - series: 'workflow_failed{job="steadfast", instance="a", namespace="bad-timeout", workflowType="Order"}'
        values: '0x70'
      - series: 'workflow_timeout{job="steadfast", instance="a", namespace="bad-timeout", workflowType="Order"}'
        values: '0x29 1x40'
      - series: 'workflow_failed{job="steadfast", instance="a", namespace="bad-first", workflowType="Order"}'
        values: '_x30 1x40'
      - series: 'workflow_timeout{job="steadfast", instance="a", namespace="bad-first", workflowType="Order"}'
        values: '_x30 0x40'
      - series: 'workflow_failed{job="steadfast", instance="b", namespace="bad-restart", workflowType="Order"}'
        values: '1x70'
      - series: 'workflow_timeout{job="steadfast", instance="b", namespace="bad-restart", workflowType="Order"}'
        values: '0x70'
      - series: 'workflow_failed{job="steadfast", instance="a", namespace="long-ago", workflowType="Order"}'
        values: '4x70'
      - series: 'workflow_timeout{job="steadfast", instance="a", namespace="long-ago", workflowType="Order"}'
        values: '2x70'
      - series: 'workflow_failed{job="steadfast", instance="a", namespace="missed-scrape", workflowType="Order"}'
        values: '4x14 stale 4x55'
      - series: 'workflow_timeout{job="steadfast", instance="a", namespace="missed-scrape", workflowType="Order"}'
        values: '0x14 stale 0x55'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastWorkflowsFailed", alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastWorkflowsFailed", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }, { labels: '{namespace="bad-timeout"}', value: 1 }, { labels: '{namespace="bad-first"}', value: 1 }, { labels: '{namespace="bad-restart"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastWorkflowsFailed", alertstate="firing"})
        eval_time: 50m
        exp_samples: []

  - name: a worker reports non-determinism once
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="a"}'
        values: '1x70'
      - series: 'failed_workflow_tasks{job="steadfast", instance="a", namespace="bad-first", workflowType="Order", failure="NonDeterministicError"}'
        values: '_x30 1x40'
      - series: 'failed_workflow_tasks{job="steadfast", instance="a", namespace="bad-stuck", workflowType="Order", failure="NonDeterministicError"}'
        values: '0x29 1x40'
      - series: 'steadfast_workflows_stuck{namespace="bad-stuck", workflowType="Order", problem="Nondeterminism"}'
        values: '_x30 1x40'
      - series: 'failed_workflow_tasks{job="steadfast", instance="a", namespace="other-cause", workflowType="Order", failure="WorkflowWorkerUnhandledFailure"}'
        values: '0+1x70'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastNonDeterminism", alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastNonDeterminism", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{namespace="bad-first"}', value: 1 }, { labels: '{namespace="bad-stuck"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastNonDeterminism", alertstate="firing"})
        eval_time: 60m
        exp_samples: [{ labels: '{namespace="bad-stuck"}', value: 1 }]

  - name: old events stay old when Prometheus first scrapes a server, and after a gap
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="steadfast", instance="a"}'
        values: '1x29 stale _x6 1x40'
      - series: 'process_start_time_seconds{job="steadfast", instance="a"}'
        values: '-9000x29 stale _x6 -9000x40'
      - series: 'workflow_failed{job="steadfast", instance="a", namespace="n", workflowType="Order"}'
        values: '1x29 stale _x6 1x40'
      - series: 'workflow_timeout{job="steadfast", instance="a", namespace="n", workflowType="Order"}'
        values: '1x29 stale _x6 1x40'
      - series: 'failed_workflow_tasks{job="steadfast", instance="a", namespace="n", workflowType="Order", failure="NonDeterministicError"}'
        values: '1x29 stale _x6 1x40'
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[70m]))
        eval_time: 70m
        exp_samples: []

  - name: activities fail or time out
    interval: 1m
    input_series:
      - series: 'activity_task_fail{namespace="bad", activityType="Charge", operation="Failed"}'
        values: '0+1x30'
      - series: 'activity_task_timeout{namespace="bad", activityType="Charge", operation="Timeout"}'
        values: '0x30'
      - series: 'activity_success{namespace="bad", activityType="Charge", operation="Completed"}'
        values: '0x30'
      - series: 'activity_task_fail{namespace="bad-timeouts", activityType="Charge", operation="Failed"}'
        values: '0x30'
      - series: 'activity_task_timeout{namespace="bad-timeouts", activityType="Charge", operation="Timeout"}'
        values: '0+40x30'
      - series: 'activity_success{namespace="bad-timeouts", activityType="Charge", operation="Completed"}'
        values: '0+100x30'
      - series: 'activity_task_fail{namespace="few-of-many", activityType="Charge", operation="Failed"}'
        values: '0+10x30'
      - series: 'activity_task_timeout{namespace="few-of-many", activityType="Charge", operation="Timeout"}'
        values: '0x30'
      - series: 'activity_success{namespace="few-of-many", activityType="Charge", operation="Completed"}'
        values: '0+100x30'
      - series: 'activity_task_fail{namespace="once", activityType="Charge", operation="Failed"}'
        values: '0x10 2x20'
      - series: 'activity_task_timeout{namespace="once", activityType="Charge", operation="Timeout"}'
        values: '0x30'
      - series: 'activity_success{namespace="once", activityType="Charge", operation="Completed"}'
        values: '0x30'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastActivitiesFailing", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastActivitiesFailing", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }, { labels: '{namespace="bad-timeouts"}', value: 1 }]

  - name: a backlog gets old
    interval: 1m
    input_series:
      - series: 'approximate_backlog_age_seconds{namespace="bad", taskqueue="orders", task_type="Activity"}'
        values: '0+60x15 0x5'
      - series: 'approximate_backlog_age_seconds{namespace="busy", taskqueue="orders", task_type="Activity"}'
        values: '200x20'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastBacklogOld", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastBacklogOld", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastBacklogOld", alertstate="firing"})
        eval_time: 18m
        exp_samples: []

  - name: jobs wait or fail
    interval: 1m
    input_series:
      - series: 'steadfast_jobs_waiting_seconds{namespace="bad", queue="mail"}'
        values: '0+60x30'
      - series: 'steadfast_jobs_waiting_seconds{namespace="busy", queue="mail"}'
        values: '200x30'
      - series: 'steadfast_jobs_ended_total{namespace="bad", queue="sms", state="failed"}'
        values: '0+5x30'
      - series: 'steadfast_jobs_ended_total{namespace="once", queue="sms", state="failed"}'
        values: '0x10 1x20'
      - series: 'steadfast_jobs_ended_total{namespace="few-of-many", queue="sms", state="failed"}'
        values: '0+5x30'
      - series: 'steadfast_jobs_ended_total{namespace="few-of-many", queue="sms", state="completed"}'
        values: '0+100x30'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastJobsWait", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastJobsFail", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastJobsWait", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastJobsFail", alertstate="firing"})
        eval_time: 19m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }]

  - name: jobs and functions have problems, and limits are none
    interval: 1m
    input_series:
      - series: 'steadfast_job_problems{namespace="flow", queue="mail", problem="DeadFlow", level="warning"}'
        values: '1x20'
      - series: 'steadfast_job_problems{namespace="broken", queue="mail", problem="JobsFailed", level="error"}'
        values: '30x20'
      - series: 'steadfast_job_problems{namespace="idle", queue="mail", problem="NoJobWorker", level="warning"}'
        values: '1x20'
      - series: 'steadfast_job_problems{namespace="limit", queue="mail", problem="GroupLimit", level="info"}'
        values: '9x20'
      - series: 'steadfast_function_problems{namespace="stuck", function="sync", problem="FunctionFails", level="warning"}'
        values: '2x20'
      - series: 'steadfast_function_problems{namespace="failed", function="sync", problem="FunctionFails", level="error"}'
        values: '_x10 2x10'
      - series: 'steadfast_function_problems{namespace="limit", function="sync", problem="ConcurrencyLimit", level="info"}'
        values: '9x20'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastJobsStuck", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastJobsStuck", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{namespace="flow"}', value: 1 }, { labels: '{namespace="broken"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastFunctionsStuck", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastFunctionsStuck", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{namespace="stuck"}', value: 1 }]
      - expr: count by (namespace) (ALERTS{alertname="SteadfastFunctionsFailed", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastFunctionsFailed", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{namespace="failed"}', value: 1 }]

  - name: tasks wait, and no worker is there
    interval: 1m
    input_series:
      - series: 'steadfast_task_queue_tasks_without_worker{namespace="bad", taskqueue="orders", task_type="Activity"}'
        values: '2x10'
      - series: 'steadfast_task_queue_tasks_without_worker{namespace="served", taskqueue="orders", task_type="Activity"}'
        values: '0x10'
      - series: 'steadfast_task_queue_tasks_without_worker{namespace="deployment", taskqueue="orders", task_type="Activity"}'
        values: '0x4 500x2 0x4'
    promql_expr_test:
      - expr: count by (namespace) (ALERTS{alertname="SteadfastNoWorker", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (namespace) (ALERTS{alertname="SteadfastNoWorker", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{namespace="bad"}', value: 1 }]

  - name: a schedule is overdue, fails after a restart, and then succeeds
    interval: 1m
    input_series:
      - series: 'steadfast_recurring_problems{namespace="n", kind="schedule", id="_other_", state="failing"}'
        values: '0x70'
      - series: 'steadfast_recurring_problems{namespace="n", kind="schedule", id="backup", state="overdue"}'
        values: '_x10 1x9 stale'
      - series: 'steadfast_recurring_problems{namespace="n", kind="schedule", id="backup", state="failing"}'
        values: '_x22 1x38 stale'
    promql_expr_test:
      - expr: count by (id) (ALERTS{alertname="SteadfastRecurringWorkFails", alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (id) (ALERTS{alertname="SteadfastRecurringWorkFails", alertstate="firing"})
        eval_time: 21m
        exp_samples: [{ labels: '{id="backup"}', value: 1 }]
      - expr: count by (id) (ALERTS{alertname="SteadfastRecurringWorkFails", alertstate="firing"})
        eval_time: 23m
        exp_samples: [{ labels: '{id="backup"}', value: 1 }]
      - expr: count by (id) (ALERTS{alertname="SteadfastRecurringWorkFails", alertstate="firing"})
        eval_time: 60m
        exp_samples: [{ labels: '{id="backup"}', value: 1 }]
      - expr: count by (id) (ALERTS{alertname="SteadfastRecurringWorkFails", alertstate="firing"})
        eval_time: 67m
        exp_samples: []

  - name: a node is fenced
    interval: 1m
    input_series:
      - series: 'steadfast_cluster_fences_total{job="bad", instance="a"}'
        values: '0x4 1x20'
      - series: 'steadfast_cluster_fences_total{job="good", instance="b"}'
        values: '0x25'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastNodeFenced", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastNodeFenced", alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastNodeFenced", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a node stays unreachable, and another one is replaced
    interval: 1m
    input_series:
      - series: 'steadfast_cluster_nodes_unreachable{job="bad", instance="a"}'
        values: '0x4 1x10 0x10'
      - series: 'steadfast_cluster_nodes_unreachable{job="good", instance="b"}'
        values: '0x5 1 0x19'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastNodeUnreachable", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastNodeUnreachable", alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastNodeUnreachable", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: nobody takes shards
    interval: 1m
    input_series:
      - series: 'steadfast_cluster_shards_without_owner{job="bad", instance="a"}'
        values: '0x4 21x10 0x10'
      - series: 'steadfast_cluster_shards_without_owner{job="good", instance="b"}'
        values: '0x5 21 0x19'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastShardsWithoutOwner", alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastShardsWithoutOwner", alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastShardsWithoutOwner", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: an old primary goes on after a promotion
    interval: 1m
    input_series:
      - series: 'steadfast_database_two_primaries{job="bad", instance="a"}'
        values: '0x4 1x10 0x10'
      - series: 'steadfast_database_two_primaries{job="good", instance="b"}'
        values: '0x6 1 0x18'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastTwoPrimaries", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastTwoPrimaries", alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastTwoPrimaries", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a Cassandra host is away for longer than a restart
    interval: 1m
    input_series:
      - series: 'steadfast_database_hosts_down{job="bad", instance="a"}'
        values: '0x4 1x10 0x10'
      - series: 'steadfast_database_hosts_down{job="good", instance="b"}'
        values: '0x7 1x3 0x14'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastDatabaseHostDown", alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastDatabaseHostDown", alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastDatabaseHostDown", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a Cassandra host comes back with a periodic commit log
    interval: 1m
    input_series:
      - series: 'steadfast_database_hosts_unsafe{job="bad", instance="a"}'
        values: '0x4 1x10 0x10'
      - series: 'steadfast_database_hosts_unsafe{job="good", instance="b"}'
        values: '0x26'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastDatabaseHostUnsafe", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastDatabaseHostUnsafe", alertstate="firing"})
        eval_time: 7m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastDatabaseHostUnsafe", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: checkpoints fail for longer than a short outage
    interval: 1m
    input_series:
      - series: 'steadfast_cassandra_checkpoints_failed_total{job="bad", instance="a"}'
        values: '0x4 1+1x15 16x15'
      - series: 'steadfast_cassandra_checkpoints_failed_total{job="good", instance="b"}'
        values: '0x11 20 40x22'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastCheckpointsFailing", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastCheckpointsFailing", alertstate="firing"})
        eval_time: 16m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastCheckpointsFailing", alertstate="firing"})
        eval_time: 30m
        exp_samples: []

  - name: a standby is away for longer than a restart
    interval: 1m
    input_series:
      - series: 'steadfast_database_standbys_missing{job="bad", instance="a"}'
        values: '0x4 1x10 0x10'
      - series: 'steadfast_database_standbys_missing{job="good", instance="b"}'
        values: '0x6 1 1 0x17'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastStandbyMissing", alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastStandbyMissing", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastStandbyMissing", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: a standby stays behind
    interval: 1m
    input_series:
      - series: 'steadfast_database_standby_lag_seconds{job="bad", instance="a"}'
        values: '0x4 90x10 0x10'
      - series: 'steadfast_database_standby_lag_seconds{job="good", instance="b"}'
        values: '1x9 90 90 1x14'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastStandbyLagging", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastStandbyLagging", alertstate="firing"})
        eval_time: 11m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastStandbyLagging", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: the nodes of the second site wait, and then the first site is lost
    interval: 1m
    input_series:
      - series: 'steadfast_ready{job="bad", instance="east"}'
        values: '1x9 stale'
      - series: 'steadfast_ready{job="bad", instance="west"}'
        values: '0x14 1x9'
      - series: 'steadfast_site_waiting{job="bad", instance="west"}'
        values: '1x14 stale'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastNotReady", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastNoSiteWorks", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastNoSiteWorks", alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastNoSiteWorks", alertstate="firing"})
        eval_time: 17m
        exp_samples: []

  - name: the other site lags, is away, and comes back as a primary
    interval: 1m
    input_series:
      - series: 'steadfast_site_lag_seconds{job="bad", instance="a"}'
        values: '0x4 60+60x34'
      - series: 'steadfast_site_other_reachable{job="bad", instance="a"}'
        values: '1x9 0x9 1x19'
      - series: 'steadfast_site_other_standby{job="bad", instance="a"}'
        values: '1x9 0x29'
      - series: 'steadfast_site_lag_seconds{job="good", instance="b"}'
        values: '0x5 90 0x32'
      - series: 'steadfast_site_other_reachable{job="good", instance="b"}'
        values: '1x11 0 1x26'
      - series: 'steadfast_site_other_standby{job="good", instance="b"}'
        values: '1x11 0 1x26'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteLagging", alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteLagging", alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteLagging", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteUnreachable", alertstate="firing"})
        eval_time: 11m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteUnreachable", alertstate="firing"})
        eval_time: 13m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteUnreachable", alertstate="firing"})
        eval_time: 21m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteNotFollowing", alertstate="firing"})
        eval_time: 25m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteNotFollowing", alertstate="firing"})
        eval_time: 31m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]

  - name: the guard runs out, but not on an idle node with a short one
    interval: 1m
    input_series:
      - series: 'steadfast_site_guard_seconds{job="bad", instance="a"}'
        values: '600x10'
      - series: 'steadfast_site_guard_left_seconds{job="bad", instance="a"}'
        values: '600-60x10'
      - series: 'steadfast_site_lag_seconds{job="bad", instance="a"}'
        values: '0+60x10'
      - series: 'steadfast_site_guard_seconds{job="good", instance="b"}'
        values: '10x10'
      - series: 'steadfast_site_guard_left_seconds{job="good", instance="b"}'
        values: '4x10'
      - series: 'steadfast_site_lag_seconds{job="good", instance="b"}'
        values: '0x10'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteGuardRunsOut", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastSiteGuardRunsOut", alertstate="firing"})
        eval_time: 6m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]

  - name: a database grows until its disk is full
    interval: 1m
    input_series:
      - series: 'steadfast_disk_full_in_seconds{job="bad", instance="a"}'
        values: '86400x40'
      - series: 'steadfast_disk_full_in_seconds{job="good", instance="b"}'
        values: '999999x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastDiskFillsUp", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastDiskFillsUp", alertstate="firing"})
        eval_time: 35m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]

  - name: a bucket fails
    interval: 1m
    input_series:
      - series: 'steadfast_cold_bucket_up{job="bad", instance="a"}'
        values: '0x40'
      - series: 'steadfast_cold_bucket_up{job="good", instance="b"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastBucketFails", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastBucketFails", alertstate="firing"})
        eval_time: 35m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]

  - name: a pack is missing
    interval: 1m
    input_series:
      - series: 'steadfast_cold_packs_unreadable{job="bad", instance="a"}'
        values: '2x40'
      - series: 'steadfast_cold_packs_unreadable{job="good", instance="b"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastPackUnreadable", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastPackUnreadable", alertstate="firing"})
        eval_time: 35m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }]

  - name: the mover has stalled
    interval: 1m
    input_series:
      - series: 'steadfast_cold_mover_stalled_seconds{job="bad", instance="a"}'
        values: '1000x40'
      - series: 'steadfast_cold_mover_stalled_seconds{job="good", instance="b"}'
        values: '10x40'
      - series: 'steadfast_cold_mover_behind_seconds{job="catches-up", instance="c"}'
        values: '900000-600x40'
      - series: 'steadfast_cold_mover_behind_seconds{job="bad-slow", instance="d"}'
        values: '30000+10x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SteadfastMoverBehind", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="SteadfastMoverBehind", alertstate="firing"})
        eval_time: 35m
        exp_samples: [{ labels: '{job="bad"}', value: 1 }, { labels: '{job="bad-slow"}', value: 1 }]
