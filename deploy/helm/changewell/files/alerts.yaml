# Prometheus alert rules for Changewell. See "Set up alerts" in docs/operating/health-and-metrics.md.
#
# Each selector matches the scrape jobs with "changewell" in their name. For its PrometheusRule, the Helm chart replaces
# this matcher with the job and the namespace of the release.
groups:
  - name: changewell-availability
    rules:
      - alert: ChangewellNoNodeUp
        expr: absent(up{job=~".*changewell.*"} == 1)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus reaches no Changewell node
          description: Check that the nodes run, and check the job name and the credentials in the scrape configuration.

      - alert: ChangewellNodeDown
        expr: up{job=~".*changewell.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}
          description: Check that the node runs. If a majority of the voters stops, the cluster rejects writes.

      - alert: ChangewellNodeNotReady
        expr: changewell_ready{job=~".*changewell.*"} == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is not ready'
          description: GET /readyz on this node returns the reason.

      - alert: ChangewellNoLeader
        expr: changewell_raft_has_leader{job=~".*changewell.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} has no leader'
          description: The node cannot process writes. Check that a majority of the voters runs and can connect to each other.

      # A rolling restart of three nodes also has no spare voter, but ends sooner.
      - alert: ChangewellNoFaultTolerance
        expr: |
          max by (namespace, job) (changewell_fault_tolerance{job=~".*changewell.*"}) == 0
          and max by (namespace, job) (changewell_voters{job=~".*changewell.*"}) >= 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.job }} tolerates {{ $value }} more failures'
          description: >-
            Writes stop if another voter fails, so restart no working node. Run "changewell status" to find the failed voter.
            Repair it, or remove it with "changewell member remove ID" if another node has replaced it.

      - alert: ChangewellLeaderUnstable
        expr: increase(changewell_raft_leader_changes_total{job=~".*changewell.*"}[15m]) > 10
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} sees frequent leader changes'
          description: Check the network, the disks and the election timeout. See docs/operating/election-times.md.

      - alert: ChangewellPeerUnreachable
        expr: changewell_peer_connected{job=~".*changewell.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} cannot reach the peer {{ $labels.peer }}'
          description: Run "changewell status". Start the peer, or remove it from the cluster.

      - alert: ChangewellPeerBehind
        expr: changewell_raft_entries_behind{job=~".*changewell.*"} > 10000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The peer {{ $labels.peer }} is far behind the leader
          description: Check the disk and the network of the peer.

      - alert: ChangewellUpgradeUnfinished
        expr: |
          max by (namespace, job) (changewell_cluster_version_supported{job=~".*changewell.*"})
          > max by (namespace, job) (changewell_cluster_version{job=~".*changewell.*"})
        for: 1h
        labels:
          severity: info
        annotations:
          summary: The upgrade of {{ $labels.job }} is not complete
          description: '"changewell status" lists the remaining members. See docs/operating/upgrades.md.'

  - name: changewell-resources
    rules:
      - alert: ChangewellDiskAlmostFull
        expr: |
          changewell_disk_free_bytes{job=~".*changewell.*"}
          < 3 * changewell_disk_free_min_bytes{job=~".*changewell.*"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is almost full
          description: Enlarge the disk, or trim the history. See docs/operating/disk-full.md.

      - alert: ChangewellDiskFull
        expr: |
          changewell_disk_free_bytes{job=~".*changewell.*"}
          < changewell_disk_free_min_bytes{job=~".*changewell.*"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: The node rejects writes. See docs/operating/disk-full.md.

      - alert: ChangewellDiskSlow
        expr: histogram_quantile(0.99, rate(changewell_log_sync_seconds_bucket{job=~".*changewell.*"}[5m])) > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The disk of {{ $labels.instance }} is slow
          description: Writes to the Raft log take more than 100 ms. Run "changewell slow", and check the disk.

      - alert: ChangewellEventLoopDelayed
        expr: nodejs_eventloop_lag_p99_seconds{job=~".*changewell.*"} > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} does not have enough CPU time'
          description: Raise the CPU limit of the node, or reduce the load.

      - alert: ChangewellClockWrong
        expr: changewell_clock_fault{job=~".*changewell.*"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} reports a wrong clock'
          description: GET /health on this node returns the reason. See docs/operating/troubleshooting.md.

  - name: changewell-requests
    rules:
      - alert: ChangewellRequestsFailing
        expr: |
          sum without (method, route, status) (rate(changewell_http_requests_total{job=~".*changewell.*", route!="/readyz", status=~"5..", status!="507"}[5m]))
          / sum without (method, route, status) (rate(changewell_http_requests_total{job=~".*changewell.*", route!~"/livez|/readyz|/metrics"}[5m]))
          > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 5 % of the requests to {{ $labels.instance }} fail
          description: Read the log of the node. The alert ignores status 507, which a full quota causes.

      - alert: ChangewellOverloaded
        expr: |
          changewell_writes_pending{job=~".*changewell.*"}
          > 0.8 * changewell_writes_pending_max{job=~".*changewell.*"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is near its limit of pending writes'
          description: Run "changewell slow" to find the cause, or reduce the load.

      - alert: ChangewellQueueStuck
        expr: changewell_queue_oldest_seconds{job=~".*changewell.*"} > 300
        labels:
          severity: warning
        annotations:
          summary: Queued writes on {{ $labels.instance }} wait for more than 5 minutes
          description: Check the leader and the validation hooks. Queued writes expire after CHANGEWELL_QUEUE_SECONDS.

      - alert: ChangewellHookFailing
        expr: rate(changewell_webhook_calls_total{job=~".*changewell.*", result="failed"}[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The validation hook {{ $labels.hook }} fails
          description: Check that the hook runs and responds in time. See docs/operating/webhooks.md.

      - alert: ChangewellStreamsStalled
        expr: increase(changewell_feed_streams_ended_total{job=~".*changewell.*", reason="stalled"}[15m]) > 0
        for: 30m
        labels:
          severity: info
        annotations:
          summary: Clients of {{ $labels.instance }} do not read their streams
          description: The node closes these streams. Check the clients and the proxies in front of the node.

      - alert: ChangewellConsumerStale
        expr: changewell_consumers_lag_seconds{job=~".*changewell.*"} > 300
        labels:
          severity: warning
        annotations:
          summary: A consumer has not applied a change for more than 5 minutes
          description: Run "changewell consumers" to see which program is late, or why it has rejected the change.

      - alert: ChangewellConsumerBroken
        expr: changewell_consumers{job=~".*changewell.*", state=~"failed|rejected|silent"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} consumers are in the state {{ $labels.state }}'
          description: These programs may be down, or run with old values. Run "changewell consumers" to see their names and reasons.

      - alert: ChangewellProgramFailing
        expr: max by (namespace, job, tenant, program) (changewell_failing_instances{job=~".*changewell.*"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} instances of a program in {{ $labels.tenant }} are failing'
          description: The label "program" has its name. Run "changewell consumers" and "changewell history" for this tenant.

      - alert: ChangewellManyProgramsFailing
        expr: max by (namespace, job) (changewell_failing_programs{job=~".*changewell.*"}) > 100
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} programs are failing'
          description: Only 100 of them have an alert of their own. Run "changewell consumers" to see all.

      # All nodes report these metrics, but a node without a leader can have old values.
      - alert: ChangewellRolloutStuck
        expr: |
          max by (namespace, job) (
            changewell_rollout_stalled_seconds{job=~".*changewell.*"} and changewell_raft_has_leader{job=~".*changewell.*"} == 1
          ) > 900
        labels:
          severity: warning
        annotations:
          summary: A rollout has made no progress for more than 15 minutes
          description: Some rings may have other values than the rest. Run "changewell rollouts" to see the reason.

      - alert: ChangewellRolloutAborted
        expr: max by (namespace, job) (changewell_rollouts_recently_aborted{job=~".*changewell.*"}) > 0
        labels:
          severity: warning
        annotations:
          summary: The cluster has aborted a rollout
          description: The change was removed from its rings. Run "changewell rollouts --all" to see the reason.

      - alert: ChangewellFreezeForgotten
        expr: |
          max by (namespace, job) (
            changewell_frozen_tenants{job=~".*changewell.*"} and changewell_raft_has_leader{job=~".*changewell.*"} == 1
          ) > 0
        for: 12h
        labels:
          severity: info
        annotations:
          summary: Tenants have been frozen for more than 12 hours
          description: Their values cannot change. If the incident is over, run "changewell unfreeze TENANT".

  - name: changewell-security
    rules:
      - alert: ChangewellAuthFileRefused
        expr: increase(changewell_auth_reloads_total{job=~".*changewell.*", result="refused"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refused a new {{ $labels.file }} file'
          description: The node still uses the previous file, and cannot restart with the new one. Its log has the reason.

      - alert: ChangewellTlsFileRefused
        expr: increase(changewell_tls_reloads_total{job=~".*changewell.*", result="refused"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} refused new TLS files for {{ $labels.use }}'
          description: The node still uses the previous files. Its log has the reason.

      - alert: ChangewellCertificateExpiring
        expr: changewell_tls_expiry_days{job=~".*changewell.*"} < 14
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The certificate {{ $labels.subject }} on {{ $labels.instance }} expires in less than 14 days
          description: Renew the certificate. See docs/operating/tls.md.
